// Shows what has happened lately, the newest first.

import { fill, make, part, say, sayLong, sign } from "./dom.js";
import { many, moment } from "./words.js";

const MOST = 12;
const DAY_S = 86_400;

/** For how long back events are asked for: no longer than it takes to have enough of them. */
let since_s = DAY_S;
export const eventsSince_s = () => (onlyWarnings() || showsAll() ? DAY_S : since_s);

const onlyWarnings = () => document.getElementById("only-warnings").checked;
const showsAll = () => document.getElementById("all-events").checked;

/** The lines below an event, as in `maestro_ctrl events`. */
function effects({ moves = [], uncollected, gap, is_loss_unknown }, now_ms) {
  const time = (ms) => moment(ms, now_ms, "medium");
  return [
    ...moves.map(({ from, to, producers }) => `${from} \u2192 ${to}: ${producers.names}`),
    uncollected && `not collected: ${uncollected.names}`,
    gap && `lost: ${is_loss_unknown ? "at least" : "about"} ${many(gap.samples, "sample")} from ${gap.samplers.names}, `
      + `between ${time(gap.from_ms)} and ${time(gap.until_ms)}`,
  ].filter(Boolean).join("\n");
}

/** Shows the newest events; of a `name` only if it is searched for. */
export function drawEvents(events, now_ms, name) {
  const all = events.filter((event) => event.is_warning || event.gap || event.is_loss_unknown || !onlyWarnings()).reverse();
  const newest = showsAll() ? all : all.slice(0, MOST);
  since_s = all.length <= MOST || name ? DAY_S : Math.ceil((now_ms - all[MOST].at_ms) / 1000) + 60;
  document.getElementById("all-events").closest("label").hidden = all.length <= MOST && !showsAll();
  const section = document.getElementById("events");
  section.hidden = false;
  say(part(section, "h2"), name ? `Recent events for ${name}` : "Recent events");
  part(section, "table").hidden = !newest.length;
  say(part(section, "p"), newest.length ? "" : `No ${onlyWarnings() ? "warnings" : "events"} of the last 24 hours are on record.`);
  const key = ({ at_ms, text }) => `${at_ms} ${text}`;
  fill(part(section, "tbody"), newest, key, () => make("event"), (row, event) => {
    row.dataset.code = event.code;
    part(row, ".sign").toggleAttribute("hidden", !event.is_warning && !event.is_resolved);
    sign(row, event.is_critical ? "alarm" : event.is_warning ? "warning" : "well");
    say(part(row, ".code"), event.code);
    part(row, ".resolved").hidden = !event.is_resolved;
    say(part(row, "time"), moment(event.at_ms, now_ms, "medium"));
    sayLong(part(row, ".text"), event.text, 160);
    sayLong(part(row, ".effects"), effects(event, now_ms), 400);
  });
}
