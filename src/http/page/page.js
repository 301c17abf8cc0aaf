// Follows a running maestro: asks it for its status every few seconds, and shows what it says.

import { drawConditions } from "./conditions.js";
import { part, say, sign } from "./dom.js";
import { drawEvents, eventsSince_s } from "./events.js";
import { drawGrid, selectSquares } from "./grid.js";
import { drawHierarchy } from "./hierarchy.js";
import { listed, question } from "./nodes.js";
import { drawStories, onTheWay } from "./story.js";
import { drawTable } from "./table.js";
import { clock, spaced } from "./words.js";

const PAUSE_MS = 2000;
/** maestro may be restarted without an alarm on the wall. */
const SILENCE_MS = 10_000;

/** The colours of the words with which `maestro_ctrl status` begins. */
const TONES = { OK: "well", WARNING: "warning", CRITICAL: "alarm", UNKNOWN: "unknown" };

const element = (id) => document.getElementById(id);

/** The name in the address of the page, which is what is searched for. */
function searched() {
  try {
    return decodeURIComponent(location.hash.slice(1));
  } catch {
    return "";
  }
}

/** What maestro said last, and when that was by the clock of this page. */
let last;

/** What is searched for, and what maestro has told of it. */
let found = { name: "", stories: [], nodes: [], trouble: "" };

async function ask(path) {
  const answer = await fetch(path, { cache: "no-store", signal: AbortSignal.timeout(20_000) });
  if (!answer.ok) throw new Error((await answer.text()).slice(0, 200) || answer.statusText);
  return answer.json();
}

async function refresh() {
  try {
    const status = await ask("status");
    if (status.words.verdict === "UNKNOWN") return drawUnknown(status);
    last = { status, at: performance.now() };
    drawStatus(status);
    drawGrid(await ask("nodes?alike=true"));
    await find();
    await showEvents();
  } catch (error) {
    if (!last || performance.now() - last.at > SILENCE_MS) drawSilence(error);
  }
}

async function showEvents() {
  const name = found.stories.length ? `&name=${encodeURIComponent(found.name)}` : "";
  const events = await ask(`events?since_s=${eventsSince_s()}${name}`);
  drawEvents(events, last.status.at_ms, name && found.name);
}

function drawSummary(words, assessment, subtitle, now_ms) {
  const { verdict } = words;
  const sentence = spaced(words.sentence);
  document.body.dataset.tone = TONES[verdict];
  sign(part(document, "header"), TONES[verdict]);
  say(element("verdict"), `${verdict}:`);
  say(element("sentence"), sentence);
  say(element("subtitle"), subtitle);
  document.title = `${verdict}: ${sentence}`;
  drawConditions(assessment, now_ms);
}

function drawStatus(status) {
  document.body.classList.remove("old");
  const { assessment, cluster, at_ms, words } = status;
  drawSummary(words, assessment, `${cluster}, ${clock(new Date(at_ms))}`, at_ms);
  document.title += ` – ${cluster}`;
  drawFound(status);
  say(element("maestros"), words.service.join("\n"));
}

/** A spare that cannot reach the working instance knows nothing about the nodes. */
function drawUnknown({ words, assessment, cluster, at_ms }) {
  document.body.classList.add("old");
  drawSummary(words, assessment, cluster, at_ms);
}

function drawSilence(error) {
  const what = `the request to ${location.host} failed (${error.message})`;
  const doing = "Collection continues without maestro, but failover does not. Check maestro and your connection to it.";
  const matter = { code: "", key: "silence", tone: "alarm", what, doing, names: { count: 0, names: "" } };
  const sentence = "maestro is not responding";
  const subtitle = last ? `Showing the last known status, from ${clock(new Date(last.status.at_ms))}` : "";
  document.body.classList.add("old");
  drawSummary({ verdict: "CRITICAL", sentence }, { matters: [matter], by_code: [matter] }, subtitle);
}

function drawFound(status) {
  const list = listed(found.name);
  drawStories(list ? { name: "" } : found);
  drawTable(list, found.nodes, found.trouble, status.at_ms);
  selectSquares(found.stories.map(({ daemon }) => daemon));
  drawHierarchy(status, onTheWay(found.stories));
}

/** Asks for what is searched for. */
async function find() {
  const name = searched();
  const answer = { name, stories: [], nodes: [], trouble: "" };
  try {
    if (listed(name)) answer.nodes = await ask(question(name));
    else if (name) answer.stories = await ask(`story?name=${encodeURIComponent(name)}`);
  } catch (error) {
    answer.trouble = error.message;
  }
  // Another name may have been entered meanwhile.
  if (name !== searched()) return;
  found = answer;
  if (last) drawFound(last.status);
}

async function follow() {
  const began = performance.now();
  await refresh();
  // A large cluster takes longer to tell: it is asked less often.
  setTimeout(follow, PAUSE_MS + 4 * (performance.now() - began));
}

part(document, "form").addEventListener("submit", (event) => {
  event.preventDefault();
  location.hash = encodeURIComponent(element("name").value.trim());
});

addEventListener("hashchange", async () => {
  element("name").value = listed(searched()) ? "" : searched();
  const isFiltering = listed(searched()) && document.activeElement.closest("#nodes");
  await find();
  // What was found may be out of sight, and a screen reader is to read it.
  if (!isFiltering) {
    const target = element(listed(found.name) ? "nodes-title" : found.name ? "found-title" : "name");
    target.focus({ preventScroll: true });
    target.closest("section, header").scrollIntoView({ block: "nearest" });
  }
  if (last) await showEvents();
});

element("only-warnings").addEventListener("change", showEvents);

follow();
