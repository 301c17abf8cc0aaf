// Shows the node table, with its sorting, filters and pages.

import { fill, make, part, say } from "./dom.js";
import { expandHostlist } from "./hostlist.js";
import { chosen, linkWith } from "./link.js";
import { detailsOf, stateOf } from "./nodes.js";
import { duration, figure, many } from "./words.js";

/**
 * @typedef {object} ClusterNode
 * @property {string} name
 * @property {string} host
 * @property {string} tone
 * @property {{is: string, reason?: string}} state
 * @property {number | null} since_ms
 * @property {number | null} newest_age_s
 * @property {string | null} aggregator
 * @property {{since_ms: number | null}} [out_of_service]
 * @property {{since_ms: number | null}} [paused]
 */

const PAGE_SIZE = 100;

/** The order of the State column, with the most severe state first. */
const TONE_ORDER = ["alarm", "warning", "unknown", "drained", "well"];

/** Sorts `node-2` before `node-10`. */
const collator = new Intl.Collator("en", { numeric: true });

/**
 * The sort key of each column. Nodes without a value come last in both directions.
 * @type {Record<string, (node: ClusterNode) => string | number | null>}
 */
const SORT_KEYS = {
  name: (node) => node.name,
  state: (node) => TONE_ORDER.indexOf(node.tone),
  age: (node) => node.newest_age_s,
  aggregator: (node) => node.aggregator,
  details: (node) => detailsOf(node, shown.nowMs) || null,
};

const section = part(document, "#nodes");
const nameFilter = part(section, "input");
const pageSelector = part(section, "select");

/** @type {{list?: string, nodes: ClusterNode[], error: string, nowMs: number}} */
let shown = { nodes: [], error: "", nowMs: 0 };
let sortColumn = "name";
let isDescending = false;
let page = 0;
/** The list that `page` belongs to. */
let pagedList = "";

/**
 * Shows the nodes of a list such as `?down`, or hides the table if there is no list.
 * @param {string | undefined} list
 * @param {ClusterNode[]} nodes
 * @param {string} error Why the nodes could not be loaded, or an empty string.
 * @param {number} nowMs
 */
export function drawTable(list, nodes, error, nowMs) {
  // The page outlasts a look at one node.
  if (list && list !== pagedList) [pagedList, page] = [list, 0];
  // `/nodes` has no filter for paused nodes.
  shown = { list, nodes: list === "?paused" ? nodes.filter((node) => node.paused) : nodes, error, nowMs };
  section.hidden = !list;
  if (nameFilter.value.trim() !== chosen("filter")) nameFilter.value = chosen("filter");
  if (list) redraw();
}

/** Drops the filter by name, and returns to the first page. */
export function resetTable() {
  nameFilter.value = "";
  onFilter();
}

function onFilter() {
  history.replaceState(null, "", linkWith({ filter: nameFilter.value.trim() }));
  showPage(0);
}

/**
 * Gives the focus to the row of a node. Returns whether the table shows it.
 * @param {string} name
 */
export function focusRow(name) {
  const row = [...part(section, "tbody").children].find((row) => row.dataset.key === name);
  if (row) part(row, "a").focus();
  return Boolean(row);
}

function redraw() {
  for (const link of section.querySelectorAll(".filters a")) {
    link.setAttribute("aria-current", link.hash === `#${shown.list}`);
  }
  for (const header of section.querySelectorAll("th")) {
    if (header.dataset.column !== sortColumn) header.removeAttribute("aria-sort");
    else header.setAttribute("aria-sort", isDescending ? "descending" : "ascending");
  }
  const nodes = sorted(matching(shown.nodes, nameFilter.value.trim()));
  drawPager(nodes.length);
  const first = page * PAGE_SIZE;
  const rows = nodes.slice(first, first + PAGE_SIZE);
  say(part(section, ".total"), shown.error || describeRows(first, rows.length, nodes.length));
  fill(part(section, "tbody"), rows, SORT_KEYS.name, () => make("node"), drawRow);
}

/**
 * @param {number} first
 * @param {number} count
 * @param {number} total
 */
function describeRows(first, count, total) {
  if (total === 0) return "No nodes match the filters.";
  if (count === total) return many(total, "node");
  return `${figure(first + 1)}\u2013${figure(first + count)} of ${many(total, "node")}`;
}

/**
 * Returns the nodes whose name or host contains the text, or is in it if the text is a hostlist. An aggregator counts
 * only by its whole name.
 * @param {ClusterNode[]} nodes
 * @param {string} text
 */
function matching(nodes, text) {
  const wanted = text.toLowerCase();
  const listed = new Set(expandHostlist(wanted));
  /** @param {string} name */
  const matches = (name) => name.includes(wanted) || listed.has(name);
  return nodes.filter(({ name, host, aggregator }) =>
    matches(name.toLowerCase()) || matches(host.toLowerCase()) || listed.has(aggregator?.toLowerCase() ?? ""));
}

/** @param {ClusterNode[]} nodes */
function sorted(nodes) {
  const rows = nodes.map((node) => ({ node, key: SORT_KEYS[sortColumn](node) }));
  rows.sort(({ key: a }, { key: b }) => {
    if (a === null || b === null) return Number(a === null) - Number(b === null);
    const order = typeof a === "number" ? a - Number(b) : collator.compare(a, String(b));
    return isDescending ? -order : order;
  });
  return rows.map(({ node }) => node);
}

/** @param {number} total The number of rows on all pages. */
function drawPager(total) {
  const pages = Math.max(1, Math.ceil(total / PAGE_SIZE));
  page = Math.max(0, Math.min(page, pages - 1));
  part(section, ".pager").hidden = pages === 1;
  while (pageSelector.length < pages) pageSelector.add(new Option(`Page ${pageSelector.length + 1}`));
  pageSelector.length = pages;
  if (pageSelector.selectedIndex !== page) pageSelector.selectedIndex = page;
  // A button with the `disabled` attribute would lose the keyboard focus.
  part(section, ".previous").setAttribute("aria-disabled", page === 0);
  part(section, ".next").setAttribute("aria-disabled", page === pages - 1);
}

/**
 * @param {HTMLElement} row
 * @param {ClusterNode} node
 */
function drawRow(row, node) {
  const [name, state, age, aggregator, details] = row.children;
  row.dataset.tone = node.tone;
  say(part(name, "a"), node.name);
  part(name, "a").href = `#${encodeURIComponent(node.name)}`;
  say(part(state, "span"), stateOf(node.tone));
  const sinceMs = (node.out_of_service ?? node).since_ms;
  say(part(state, "small"), sinceMs ? `for ${duration(shown.nowMs - sinceMs)}` : "");
  say(age, node.newest_age_s === null ? "" : duration(node.newest_age_s * 1000));
  say(aggregator, node.aggregator ?? "");
  say(details, detailsOf(node, shown.nowMs));
}

/** @param {number} index */
function showPage(index) {
  page = index;
  redraw();
  part(section, ".rows").scrollTop = 0;
}

for (const header of section.querySelectorAll("th")) {
  part(header, "button").addEventListener("click", () => {
    isDescending = header.dataset.column === sortColumn && !isDescending;
    sortColumn = header.dataset.column;
    showPage(0);
  });
}
nameFilter.addEventListener("input", onFilter);
pageSelector.addEventListener("change", () => showPage(pageSelector.selectedIndex));
part(section, ".previous").addEventListener("click", () => showPage(page - 1));
part(section, ".next").addEventListener("click", () => showPage(page + 1));
