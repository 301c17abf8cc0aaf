// Draws the way of the samples: samplers, the levels of aggregators, stores.

import { countOf, groupBy, missed, total } from "./data.js";
import { fill, make, part, say, sign } from "./dom.js";
import { expandHostlist } from "./hostlist.js";
import { figure, many, spaced } from "./words.js";

/** From this many aggregators on, the first level gets most of the room. */
const MANY = 20;

/** Draws the whole hierarchy; `found` has the names of the aggregators on the way of what is searched for. */
export function drawHierarchy(status, found) {
  drawSamplers(status);
  const levels = [...groupBy(status.groups, ({ level }) => level)];
  const board = document.getElementById("board");
  board.classList.toggle("large", total(levels[0]?.[1] ?? [], ({ aggregators }) => aggregators.length) >= MANY);
  board.style.setProperty("--above", Math.max(1, levels.length - 1));
  const columns = document.getElementById("levels");
  fill(columns, levels, ([level]) => level, () => make("level"), (column, [level, groups]) => {
    say(part(column, "h2"), `Level ${level}`);
    fill(column, groups, ({ name }) => name, () => make("group"), (box, group) => drawGroup(box, group, status, found));
  });
}

function drawSamplers({ samplers: { up, unknown, down }, words }) {
  const element = document.getElementById("samplers");
  element.hidden = !(up.count + unknown.count + down.length);
  say(part(element, ".figure"), spaced(words.samplers));
}

function drawGroup(box, group, status, found) {
  const at_work = group.aggregators.filter((one) => one.state.is === "up" && !one.drained);
  const weights = total(at_work, (one) => one.weight_percent);
  const by_weight = group.aggregators.some((one) => one.load_bytes_per_s !== null);
  const carried = (one) => (by_weight ? (one.load_bytes_per_s ?? 0) : one.producers.count);
  const all = total(group.aggregators, carried);
  const share = (one) => (weights ? (all * one.weight_percent) / weights : 0);
  const told = (load) => (by_weight ? `${amount(load / 1e3)}\u00a0kB/s` : many(load, "producer"));
  const paused = new Set((status.paused ?? []).flatMap(({ daemons }) => expandHostlist(daemons.names)));

  say(part(box, "h3"), group.name);
  const [present, wanted] = [at_work.length, group.aggregators.length];
  const at_work_text = present < wanted ? `, ${present} of ${wanted} aggregators active` : "";
  say(part(box, ".state"), many(group.producers, "producer") + at_work_text);
  fill(part(box, "ul"), group.aggregators, ({ name }) => name, () => make("aggregator"), (tile, one) => {
    const missing = countOf(missed(group).filter(({ aggregator }) => aggregator === one.name));
    const words = status.words.aggregators[one.name];
    const load = told(carried(one));
    const fault = status.assessment.matters.find(({ aggregator, lost }) => aggregator === one.name && lost !== undefined);
    const trouble = missing ? `${many(missing, "producer")} not collected` : fault && "loses data";
    drawAggregator(tile, one, trouble, share(one) ? carried(one) / share(one) : 0, words, load);
    part(tile, ".paused").hidden = !paused.has(one.name) && !paused.has("*");
    // One that is alone has all there is.
    part(tile, ".load").hidden = present < 2 || !all;
    tile.classList.toggle("found", found.has(one.name));
  });
  part(box, ".key").hidden = present < 2 || !all;
  const stores = part(box, ".stores");
  stores.hidden = !group.stores.count;
  say(stores, `Storage policies: ${group.stores.names.replaceAll(",", ", ")}`);
  const derived = group.aggregators.flatMap(({ name, containers = [] }) => containers.map((one) => describeContainer(name, one)));
  fill(part(box, ".containers"), derived, (text) => text, () => document.createElement("p"), say);
}

function describeContainer(aggregator, { schema, nodes, container, plugin, configured_plugin }) {
  const plugins = plugin ? ` (plugin ${plugin}; plugin ${configured_plugin} has the configured container)` : "";
  return `${aggregator} stores ${schema} of ${nodes.names} in container ${container}${plugins}`;
}

/** A figure with one decimal where that matters. */
const amount = (number) => (number < 10 ? String(Math.round(number * 10) / 10) : figure(number));

/** `words` say how the aggregator is, for its tooltip and for screen readers. */
function drawAggregator(tile, one, trouble, of_share, words, load) {
  const { tone, word } = one.drained ? drained(one.drained, one.state) : {
    up: trouble ? { tone: "warning", word: trouble } : { tone: "well", word: load },
    down: { tone: "alarm", word: "down" },
    returning: { tone: "moving", word: "up again" },
    unknown: { tone: "unknown", word: "state unknown" },
  }[one.state.is];
  tile.dataset.tone = tone;
  sign(tile, tone);
  part(tile, "a").href = `#${encodeURIComponent(one.name)}`;
  say(part(tile, "b"), one.name);
  say(part(tile, ".state"), word);
  part(tile, ".load").style.setProperty("--load", Math.min(of_share, 2));
  const { used_bytes, total_bytes } = one.set_memory ?? {};
  const memory = total_bytes ? `, ${Math.floor((100 * used_bytes) / total_bytes)}% of its set memory used` : "";
  const more = `${words}, ${many(one.producers.count, "producer")}, ${Math.round(of_share * 100)}% of its fair share${memory}`;
  say(part(tile, ".more"), more);
  part(tile, "a").title = `${one.name}: ${more}`;
}

function drained({ left }, state) {
  if (state.is === "down") return { tone: "drained", word: "drained, down" };
  return left ? { tone: "moving", word: `${many(left, "producer")} to hand over` } : { tone: "drained", word: "drained" };
}
