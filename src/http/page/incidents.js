// Lists incidents of the timeline, each with its time, nodes and cause.

import { make, part, say } from "./dom.js";
import { expandHostlist, splitHostlist } from "./hostlist.js";
import { linkWith } from "./link.js";
import { duration, many, moment } from "./words.js";

/**
 * @typedef {object} Incident
 * @property {"no_data" | "partial" | "drained" | "not_observed"} kind
 * @property {number} from_ms
 * @property {number} until_ms
 * @property {string | null} code
 * @property {string} [reason]
 * @property {{count: number, names: string}} nodes
 * @property {number} node_ms
 */

/** The link of an incident with up to this many nodes shows a row for each. */
const MAX_SINGLE_ROWS = 8;
/** How many parts of a hostlist, and how many single nodes, get a link. */
const MAX_LINKS = 3;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/**
 * @param {HTMLElement} list
 * @param {Incident[]} incidents
 * @param {number} nowMs
 */
export function drawIncidents(list, incidents, nowMs) {
  // A link that is replaced loses the focus.
  const drawn = JSON.stringify([incidents, linkWith({})]);
  if (list.dataset.drawn === drawn || (list.contains(document.activeElement) && list.dataset.link === linkWith({}))) return;
  Object.assign(list.dataset, { drawn, link: linkWith({}) });
  list.replaceChildren(...incidents.map((incident) => {
    const item = make("incident");
    const { kind, from_ms, until_ms, code, nodes, node_ms } = incident;
    const isToday = Math.floor(from_ms / DAY_MS) === Math.floor(nowMs / DAY_MS);
    item.dataset.kind = kind;
    say(part(item, "b"), describeCause(incident));
    say(part(item, ".when"), `${isToday ? "today " : ""}${moment(from_ms, nowMs)}, for ${duration(until_ms - from_ms)}`);
    say(part(item, ".cost"), describeCost(node_ms));
    say(part(item, ".code"), kind === "drained" ? "" : (code ?? ""));
    part(item, ".who").append(...describeNodes(nodes));
    return item;
  }));
}

/** @param {number} ms */
function describeCost(ms) {
  if (ms < 60_000) return many(Math.floor(ms / 1_000), "node-second");
  return ms < HOUR_MS ? many(Math.floor(ms / 60_000), "node-minute") : many(Math.round(ms / HOUR_MS), "node-hour");
}

/** @param {Incident} incident */
function describeCause({ kind, code, reason }) {
  if (kind === "drained") return reason ? `Drained: ${reason}` : "Drained";
  if (!code) return "Not observed: no maestro was leading, or its record is lost";
  const effect = { no_data: "No data", partial: "Partial data", not_observed: "Not observed" }[kind];
  return `${effect}: ${code.toLowerCase().replaceAll("_", " ")}`;
}

/**
 * Returns the names as links to their own timelines.
 * @param {{count: number, names: string}} nodes
 * @returns {(string | HTMLElement)[]}
 */
function describeNodes({ count, names }) {
  if (count === 0) return ["all nodes"];
  const parts = splitHostlist(names).slice(0, MAX_LINKS);
  const omitted = count - parts.flatMap(expandHostlist).length;
  const links = parts.flatMap((text, index) => {
    const own = expandHostlist(text);
    // A rack gets a row of its own, and one for each of its first nodes.
    const rows = own.length <= MAX_SINGLE_ROWS ? own : [text, ...own.slice(0, MAX_LINKS)];
    const link = Object.assign(document.createElement("a"), { textContent: text, href: linkWith({ rows: rows.join(" ") }) });
    return index ? [", ", link] : [link];
  });
  return [...links, omitted ? " and others" : "", count > 1 ? ` (${many(count, "node")})` : ""];
}
