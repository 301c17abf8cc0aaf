// Shows the current conditions. Conditions with the same code fold into one line, which expands.

import { groupBy } from "./data.js";
import { fill, make, part, say, sayWithCode, sign } from "./dom.js";
import { expandHostlist, splitHostlist } from "./hostlist.js";
import { duration, figure, many, moment } from "./words.js";

/** @typedef {{count: number, names: string}} Names */
/** @typedef {{code: string, tone: string, what: string, names: Names}} Headline */
/** @typedef {Headline & {key: string, doing: string, aggregator?: string, since_ms?: number | null, is_harmless?: boolean}} Condition */

/** A longer list of names is shortened to about this many characters. */
const NAMES_WIDTH = 32;

/**
 * @param {{matters: Condition[], by_code: Headline[]}} assessment
 * @param {number} nowMs
 */
export function drawConditions({ matters, by_code: summaries }, nowMs) {
  const section = part(document, "#matters");
  section.hidden = matters.length === 0;
  /** @type {Map<string, Condition[]>} */
  const byCode = groupBy(matters, (/** @type {Condition} */ condition) => condition.code);
  /** @param {Headline} summary */
  const template = (summary) => (byCode.get(summary.code)?.length === 1 ? "condition" : "folded-conditions");
  /** @param {Headline} summary */
  const key = (summary) => `${template(summary)} ${summary.code}`;
  /** @param {Headline} summary */
  const create = (summary) => make(template(summary));
  /** @type {(item: HTMLElement, summary: Headline) => void} */
  const update = (item, summary) => {
    const conditions = byCode.get(summary.code) ?? [];
    if (conditions.length === 1) drawCondition(item, { ...conditions[0], names: summary.names }, nowMs);
    else drawFolded(item, summary, conditions, nowMs);
  };
  fill(part(section, "ul"), summaries, key, create, update);
}

/**
 * @param {HTMLElement} item
 * @param {Headline} summary
 * @param {Condition[]} conditions
 * @param {number} nowMs
 */
function drawFolded(item, summary, conditions, nowMs) {
  const isHarmless = conditions.every((condition) => condition.is_harmless);
  drawHeadline(item, summary, isHarmless);
  say(part(item, ".count"), many(conditions.length, "condition"));
  const starts = conditions.map((condition) => condition.since_ms ?? 0);
  say(part(item, ".age"), starts.includes(0) ? "" : `latest ${duration(nowMs - Math.max(...starts))} ago`);

  const affected = new Set(expandHostlist(summary.names.names));
  // Two conditions can have the same key, such as drains that began in the same millisecond.
  /** @type {Map<string, Condition[]>} */
  const byKey = groupBy(conditions, (/** @type {Condition} */ condition) => condition.key);
  /** @param {Condition} condition */
  const key = (condition) => `${condition.key} ${byKey.get(condition.key)?.indexOf(condition)}`;
  /** @type {(child: HTMLElement, condition: Condition) => void} */
  const update = (child, condition) => {
    drawCondition(child, { ...condition, names: namesOf(condition, affected) }, nowMs);
  };
  fill(part(item, "ul"), conditions, key, () => make("condition"), update);
}

/**
 * Returns the daemons of a condition. `names` is empty if `what` begins with the name of the only one.
 * @param {Condition} condition
 * @param {Set<string>} affected The daemons of all conditions with this code.
 * @returns {Names}
 */
function namesOf({ names, what }, affected) {
  const [firstWord] = what.split(" ");
  return names.count === 0 && affected.has(firstWord) ? { count: 1, names: firstWord } : names;
}

/**
 * @param {HTMLElement} item
 * @param {Condition} condition
 * @param {number} nowMs
 */
function drawCondition(item, condition, nowMs) {
  const { names, since_ms: sinceMs } = condition;
  // If an aggregator has the fault, `names` has the nodes that suffer from it.
  const { aggregator, what } = condition;
  const subject = aggregator && what.startsWith(`${aggregator} `) ? { count: 1, names: aggregator } : names;
  drawHeadline(item, { ...condition, names: subject }, Boolean(condition.is_harmless));
  const age = part(item, ".age");
  say(age, sinceMs ? `for ${duration(nowMs - sinceMs)}` : "");
  age.title = sinceMs ? `Since ${moment(sinceMs, nowMs)}` : "";
  sayWithCode(part(item, ".doing"), condition.doing);

  const allNames = part(item, ".all-names");
  allNames.hidden = shorten(names).omitted === 0;
  say(part(allNames, "summary"), `All ${many(names.count, "name")}`);
  drawNames(part(allNames, "p"), allNames.hidden ? [] : splitHostlist(names.names));
}

/**
 * @param {HTMLElement} item
 * @param {Headline} headline
 * @param {boolean} isHarmless
 */
function drawHeadline(item, { code, tone, what, names }, isHarmless) {
  // A check mark beside a problem would be misleading.
  item.dataset.tone = tone === "well" ? "noted" : tone;
  part(item, ".unaffected").hidden = !(tone === "warning" && isHarmless);
  item.dataset.code = code;
  sign(item, item.dataset.tone);
  say(part(item, ".code"), code);

  const { parts, omitted } = shorten(names);
  drawNames(part(item, ".names"), parts);
  say(part(item, ".omitted"), omitted ? `and ${figure(omitted)} more` : "");
  const beginsWithNames = names.count > 0 && what.startsWith(`${names.names} `) && omitted === 0;
  const message = beginsWithNames ? what.slice(names.names.length + 1) : what.replace(/^\d+(?= )/, figure);
  sayWithCode(part(item, ".what"), names.count > 0 && !beginsWithNames ? `\u2013 ${message}` : message);
}

/**
 * Returns the largest parts of a hostlist, so that single nodes cannot hide a rack, and the number of other names.
 * @param {Names} names
 */
function shorten({ count, names }) {
  const all = splitHostlist(names);
  if (names.length <= NAMES_WIDTH) return { parts: all, omitted: 0 };
  const bySize = all.map((text) => ({ text, size: expandHostlist(text).length })).sort((a, b) => b.size - a.size);
  const kept = new Set();
  let width = 0;
  let omitted = count;
  for (const { text, size } of bySize) {
    if (kept.size > 0 && width + text.length > NAMES_WIDTH) break;
    kept.add(text);
    width += text.length + 1;
    omitted -= size;
  }
  return { parts: all.filter((text) => kept.has(text)), omitted };
}

/**
 * Shows a hostlist with one element per part, so that lines break between names and not at a hyphen.
 * @param {HTMLElement} parent
 * @param {string[]} parts
 */
function drawNames(parent, parts) {
  if (parent.textContent === parts.join()) return;
  parent.replaceChildren();
  for (const [index, text] of parts.entries()) {
    const element = parent.appendChild(document.createElement("span"));
    element.textContent = index + 1 < parts.length ? `${text},` : text;
  }
}
