// Shows when and where data was missing: a row of bars for each hostlist, from the record that `report` reads.

import { fill, make, part, say, sayWithCode } from "./dom.js";
import { drawIncidents } from "./incidents.js";
import { chosen, linkWith } from "./link.js";
import { inUtc, many, moment } from "./words.js";

/** @typedef {import("./incidents.js").Incident} Incident */
/** @typedef {{from_ms: number, until_ms: number, times: Record<string, number>, incidents: number[]}} Bar */
/** @typedef {{hostlist: string, nodes: number, percentages: string[], bars: Bar[], incidents: Incident[]}} Row */
/**
 * @typedef {object} Timeline
 * @property {number} from_ms
 * @property {number} until_ms
 * @property {number} [record_from_ms]
 * @property {Row[]} rows
 * @property {number} omitted_rows
 * @property {Incident[]} incidents
 */

/**
 * The length of each period and the time between two requests for it, in seconds, and the parts of its axis.
 * @type {Record<string, {seconds: number, pause: number, ticks: number}>}
 */
const PERIODS = {
  hour: { seconds: 3_600, pause: 10, ticks: 6 },
  day: { seconds: 86_400, pause: 60, ticks: 6 },
  week: { seconds: 604_800, pause: 300, ticks: 7 },
  month: { seconds: 2_592_000, pause: 600, ticks: 6 },
};
const DEFAULT_PERIOD = "day";
const RETRY_MS = 10_000;

/** The kinds of gaps with their words, in the order of a row's percentages. */
const KINDS = { no_data: "no data", partial: "partial", drained: "drained", not_observed: "not observed" };
/** The height of a gap is logarithmic over this many powers of ten, so that one node of 30,000 shows. */
const DECADES = 5;
const MIN_HEIGHT = 0.12;
/** A finger is wider than a bar, so a click also finds a gap this many bars away. */
const REACH = 2;
/** How many of the largest losses are listed. Drains and unobserved times get one line each. */
const LARGEST = 3;

const section = part(document, "#timeline");
const input = part(section, "input");

/** @type {(path: string) => Promise<Timeline>} */
let ask;
/** @type {Timeline | undefined} */
let shown;
/** The request whose answer is shown or awaited, and when it is due again. */
let request = { path: "", dueAt: 0 };
/**
 * The bar whose incidents are shown. They stay while the bars move on.
 * @type {{hostlist: string, atMs: number} | undefined}
 */
let selected;
/**
 * The period of each bar as text, by its start. All rows have the same, and formatting a time is slow.
 * @type {Map<number, string>}
 */
let periods = new Map();

const period = () => (Object.hasOwn(PERIODS, chosen("period")) ? chosen("period") : DEFAULT_PERIOD);

/**
 * Shows the timeline that the address of the page chooses, and keeps it current. Resolves once it has been painted.
 * @param {(path: string) => Promise<Timeline>} askMaestro
 */
export async function startTimeline(askMaestro) {
  ask = askMaestro;
  setInterval(refresh, 1000);
  await onChoice();
  await new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)));
}

function onChoice() {
  input.value = chosen("rows");
  return refresh();
}

/** @param {string} address */
function go(address) {
  history.pushState(null, "", address);
  onChoice();
}

async function refresh() {
  for (const link of section.querySelectorAll("nav a")) {
    link.href = linkWith({ period: link.dataset.period });
    link.setAttribute("aria-current", link.dataset.period === period());
  }
  const { seconds, pause } = PERIODS[period()];
  // Spaces separate the rows, except within brackets.
  const hostlists = chosen("rows").match(/(?:[^\s[]|\[[^\]]*\]?)+/g) ?? [];
  const path = `timeline?${new URLSearchParams([["since_s", `${seconds}`], ...hostlists.map((list) => ["name", list])])}`;
  const isNew = path !== request.path;
  if (!isNew && (document.hidden || Date.now() < request.dueAt)) return;
  const own = (request = { path, dueAt: Infinity });
  if (isNew) section.setAttribute("aria-busy", "true");
  let error = "";
  const answer = await ask(path).catch((/** @type {Error} */ failure) => void (error = failure.message));
  if (own !== request) return;
  own.dueAt = Date.now() + (answer ? pause * 1000 : RETRY_MS);
  if (isNew) selected = undefined;
  // After an error, the bars of another choice must not stand for this one.
  if (answer || isNew) shown = answer;
  section.removeAttribute("aria-busy");
  sayWithCode(part(section, ".trouble"), error && `${shown ? "The timeline is old" : "There is no timeline"}: ${error}`);
  draw();
}

function draw() {
  const rows = shown?.rows ?? [];
  section.hidden = Boolean(shown) && rows.length === 0;
  part(section, ".chart").hidden = !shown;
  if (!shown) return;
  const { until_ms, record_from_ms, omitted_rows, incidents } = shown;
  const at = (/** @type {number} */ ms) => moment(ms, until_ms);
  periods = new Map(rows[0]?.bars.map((bar) => [bar.from_ms, `${at(bar.from_ms)} to ${at(bar.until_ms)}`]));
  fill(part(section, ".lanes"), rows, (/** @type {Row} */ row) => row.hostlist, () => make("lane"), drawRow);
  drawAxis(shown);
  const remarks = [
    record_from_ms && `The record begins at ${moment(record_from_ms, until_ms)}, and the percentages count from there.`,
    omitted_rows && `${many(omitted_rows, "row")} with fewer gaps ${omitted_rows === 1 ? "is" : "are"} not shown.`,
  ];
  say(part(section, ".remarks"), remarks.filter(Boolean).join(" "));
  /** @type {(kinds: string[], most: number) => Incident[]} */
  const largest = (kinds, most) => incidents.filter(({ kind }) => kinds.includes(kind)).slice(0, most);
  const listed = [...largest(["no_data", "partial"], LARGEST), ...largest(["drained"], 1), ...largest(["not_observed"], 1)];
  part(section, ".largest").hidden = listed.length === 0;
  drawIncidents(part(section, ".largest ul"), listed, until_ms);
}

/** @param {Timeline} timeline */
function drawAxis({ from_ms, until_ms }) {
  const { seconds, ticks } = PERIODS[period()];
  const stepMs = (seconds / ticks) * 1000;
  const isByDay = seconds > PERIODS.day.seconds;
  /** @type {Intl.DateTimeFormatOptions} */
  const format = isByDay ? { day: "numeric", month: "short" } : { timeStyle: "short" };
  const times = Array.from({ length: ticks }, (_, tick) => (Math.ceil(from_ms / stepMs) + tick) * stepMs);
  part(section, ".axis").replaceChildren(...times.filter((ms) => ms < until_ms).map((ms) => {
    const label = document.createElement("span");
    label.textContent = inUtc(ms, format);
    const share = (ms - from_ms) / (until_ms - from_ms);
    label.style.left = `${100 * share}%`;
    // There is no room for its text.
    if (share > 0.88) label.textContent = "";
    return label;
  }));
}

/**
 * @param {HTMLElement} lane
 * @param {Row} row
 */
function drawRow(lane, row) {
  const [complete, ...gaps] = row.percentages;
  say(part(lane, "h3"), row.hostlist);
  part(lane, "h3").title = `${row.hostlist} (${many(row.nodes, "node")})`;
  const others = Object.values(KINDS).map((word, index) => `${gaps[index]}\u00a0${word}`);
  say(part(lane, ".complete"), complete === "-" ? "no record" : `${complete} without a known gap`);
  say(part(lane, ".shares"), others.filter((_, index) => !["0.00%", "-"].includes(gaps[index])).join(", "));
  const bars = part(lane, ".bars");
  bars.setAttribute("aria-label", `Gaps of ${row.hostlist}. The arrow keys move between them`);
  const atMs = selected?.hostlist === row.hostlist ? selected.atMs : NaN;
  const current = row.bars.find(({ from_ms, until_ms }) => from_ms <= atMs && atMs < until_ms);
  // Each row is one stop for the Tab key.
  const stop = current?.incidents.length ? current : row.bars.find(({ incidents }) => incidents.length);
  /** @type {(button: HTMLButtonElement, entry: [number, Bar]) => void} */
  const update = (button, [, bar]) => {
    drawBar(button, bar);
    button.tabIndex = bar === stop ? 0 : -1;
    button.setAttribute("aria-pressed", `${bar === current}`);
  };
  fill(bars, [...row.bars.entries()], (/** @type {[number, Bar]} */ [index]) => index, () => make("bar"), update);
  part(lane, ".detail").hidden = !current;
  if (!current) return;
  say(part(lane, ".detail p"), describeBar(current));
  drawIncidents(part(lane, ".detail ul"), current.incidents.map((index) => row.incidents[index]), shown?.until_ms ?? 0);
}

/** @param {Bar} bar */
const totalOf = ({ times }) => Object.values(times).reduce((sum, ms) => sum + ms);

/**
 * @param {HTMLButtonElement} button
 * @param {Bar} bar
 */
function drawBar(button, bar) {
  const total = totalOf(bar);
  const missing = total - bar.times.no_known_gap_ms;
  const height = missing ? Math.max(MIN_HEIGHT, 1 + Math.log10(missing / total) / DECADES) : 0;
  button.classList.toggle("unrecorded", total === 0);
  button.setAttribute("aria-disabled", `${bar.incidents.length === 0}`);
  button.title = describeBar(bar);
  /** @type {(mark: HTMLElement, kind: string) => void} */
  const update = (mark, kind) => {
    mark.dataset.kind = kind;
    mark.style.height = `${(100 * height * bar.times[`${kind}_ms`]) / missing}%`;
  };
  const kinds = Object.keys(KINDS).filter((kind) => bar.times[`${kind}_ms`]);
  fill(button, kinds, String, () => document.createElement("i"), update);
}

/** @param {Bar} bar */
function describeBar(bar) {
  const shares = Object.entries(KINDS).filter(([kind]) => bar.times[`${kind}_ms`]).map(([kind, word]) => {
    const percent = (100 * bar.times[`${kind}_ms`]) / totalOf(bar);
    return `${percent < 0.01 ? "<0.01" : percent.toFixed(2)}% ${word}`;
  });
  const state = shares.join(", ") || (totalOf(bar) ? "no known gap" : "no record");
  return `${periods.get(bar.from_ms)}: ${state}`;
}

/**
 * Selects the first of the bars that has a gap.
 * @param {HTMLElement} button A bar of the row.
 * @param {(own: number, count: number) => number[]} candidates Takes the position of that bar, and the number of bars.
 */
function select(button, candidates) {
  const lane = /** @type {HTMLElement} */ (button.closest("li"));
  const row = shown?.rows.find(({ hostlist }) => hostlist === lane.dataset.key);
  if (!row) return;
  const index = candidates(Number(button.dataset.key), row.bars.length).find((at) => row.bars[at]?.incidents.length);
  if (index === undefined) return;
  const { from_ms, until_ms } = row.bars[index];
  selected = { hostlist: row.hostlist, atMs: (from_ms + until_ms) / 2 };
  part(lane, ".bars").children[index].focus();
  draw();
}

/** @type {(first: number, step: number, count: number) => number[]} */
const series = (first, step, count) => Array.from({ length: count }, (_, index) => first + index * step);

/** @type {Record<string, (own: number, count: number) => number[]>} */
const KEYS = {
  ArrowLeft: (own, count) => series(own - 1, -1, count),
  ArrowRight: (own, count) => series(own + 1, 1, count),
  Home: (_, count) => series(0, 1, count),
  End: (_, count) => series(count - 1, -1, count),
};

section.addEventListener("click", (/** @type {MouseEvent} */ event) => {
  const target = /** @type {HTMLElement} */ (event.target);
  const [bar, link] = [/** @type {HTMLElement | null} */ (target.closest(".bars button")), target.closest("a")];
  if (bar) select(bar, (own) => series(0, 1, REACH + 1).flatMap((distance) => [own - distance, own + distance]));
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  go(link.href);
  // The link is about to vanish.
  if (!link.closest("nav")) part(section, "h2").focus();
});

section.addEventListener("keydown", (/** @type {KeyboardEvent} */ event) => {
  const target = /** @type {HTMLElement} */ (event.target);
  if (event.key === "Escape" && selected) {
    event.stopPropagation();
    const bar = part(section, "[aria-pressed=true]");
    selected = undefined;
    draw();
    bar?.focus();
  } else if (target.matches(".bars button") && Object.hasOwn(KEYS, event.key)) {
    event.preventDefault();
    select(target, KEYS[event.key]);
  }
});

part(section, "form").addEventListener("submit", (/** @type {Event} */ event) => {
  event.preventDefault();
  go(linkWith({ rows: input.value.trim() }));
});
addEventListener("popstate", onChoice);
