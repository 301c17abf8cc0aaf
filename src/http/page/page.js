// Follows a running maestro: asks it for its status every few seconds, and shows what it says.

import { drawConditions } from "./conditions.js";
import { part, say, sayWithCode, sign } from "./dom.js";
import { drawEvents, eventsSince_s } from "./events.js";
import { drawGrid, selectSquares } from "./grid.js";
import { drawHierarchy } from "./hierarchy.js";
import { expandHostlist } from "./hostlist.js";
import { listed, question } from "./nodes.js";
import { drawStories, onTheWay } from "./story.js";
import { drawTable, focusRow, resetTable } from "./table.js";
import { startTimeline } from "./timeline.js";
import { clock, spaced } from "./words.js";

/** The status is requested this often, even while earlier requests are waiting. */
const PAUSE_MS = 3000;
/** Older data is marked. maestro may be restarted without an alarm on the wall. */
const OLD_MS = 9000;
/** The time for a list, a search or the timeline. If a slow answer were given up earlier, none would ever arrive. */
const DETAILS_TIMEOUT_MS = 30_000;
const AGE_CHECK_MS = 500;
/** A search that takes longer says that it waits. */
const SLOW_MS = 1000;
/** The first grid of a large cluster occupies the browser for seconds, so the timeline has this long to appear before it. */
const TIMELINE_LEAD_MS = 3500;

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

/** What maestro said last, and when it was asked by the clock of this page. */
let last;

/** When the page was opened, or a spare last said that it knows nothing. */
let unknownAt = Date.now();

/** Why the latest request for the status has failed. */
let failure = "";

/** When the nodes and events on display were asked for, and when the request under way began, if there is one. */
const details = { at: Date.now(), askedAt: 0 };

const nothingAbout = (name) => ({ name, stories: [], daemons: { count: 0, names: "" }, nodes: [], trouble: "" });

/** What is searched for, and what maestro has told of it. */
let found = nothingAbout("");

/** An answer of maestro that is an error, such as one about an unknown name. */
class Refusal extends Error {}

async function ask(path, timeoutMs = DETAILS_TIMEOUT_MS) {
  const answer = await fetch(path, { cache: "no-store", signal: AbortSignal.timeout(timeoutMs) });
  if (answer.ok) return answer.json();
  const message = (await answer.text()).slice(0, 200) || answer.statusText;
  throw answer.status < 500 ? new Refusal(message) : new Error(message);
}

const isOld = (at) => Date.now() - at > OLD_MS;

async function refresh() {
  const at = Date.now();
  try {
    const status = await ask("status", OLD_MS);
    failure = "";
    // Answers can overtake each other. A time in the future is from before a step of the clock.
    if (last && at < last.at && last.at <= Date.now()) return;
    if (status.words.verdict === "UNKNOWN") {
      unknownAt = at;
      return drawUnknown(status);
    }
    // The details get their time to follow a recovery.
    if (!last || isOld(last.at)) details.at = Date.now();
    last = { status, at };
    drawStatus(status);
  } catch (error) {
    failure = error.name === "TimeoutError" ? "" : error.message;
    return;
  }
  await refreshDetails();
}

/** These take longer in a large cluster, so only one request is under way at a time. */
async function refreshDetails() {
  if (details.askedAt) return;
  const at = (details.askedAt = Date.now());
  try {
    await timelineLead;
    drawGrid(await ask("nodes?alike=true"));
    await find();
    await showEvents();
    details.at = at;
  } catch {
    // `markOldData` says so if this lasts.
  }
  if (details.askedAt === at) details.askedAt = 0;
  markOldData();
}

function markOldData() {
  if (isOld(Math.max(last?.at ?? 0, unknownAt))) {
    // The request under way may never be answered.
    details.askedAt = 0;
    drawSilence();
  }
  const isSilent = document.body.classList.contains("old");
  element("old-details").hidden = !last || !(isSilent || isOld(details.at));
  say(element("old-details"), isSilent && last
    ? `maestro has not reported since ${clock(new Date(last.status.at_ms))}. Everything below is from then.`
    : "The nodes and events below are old, because maestro is slow to list them.");
}

async function showEvents() {
  const names = found.trouble ? found.stories.map(({ daemon }) => daemon).join() : found.name;
  const name = found.stories.length ? `&name=${encodeURIComponent(names)}` : "";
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
  sayWithCode(element("maestros"), words.service.join("\n"));
}

/** A spare that cannot reach the working instance knows nothing about the nodes. */
function drawUnknown({ words, assessment, cluster, at_ms }) {
  document.body.classList.add("old");
  drawSummary(words, assessment, cluster, at_ms);
}

function drawSilence() {
  const what = failure ? `the request to ${location.host} failed (${failure})` : `${location.host} does not answer`;
  const doing = "Collection continues without maestro, but failover does not. Check maestro and your connection to it.";
  const matter = { code: "", key: "silence", tone: "alarm", what, doing, names: { count: 0, names: "" } };
  const sentence = "maestro is not responding";
  const subtitle = last ? `Showing the last known status, from ${clock(new Date(last.status.at_ms))}` : "";
  document.body.classList.add("old");
  const { matters, by_code } = last?.status.assessment ?? { matters: [], by_code: [] };
  const assessment = { matters: [matter, ...matters], by_code: [matter, ...by_code] };
  drawSummary({ verdict: "CRITICAL", sentence }, assessment, subtitle, last?.status.at_ms);
}

function drawFound(status) {
  const list = listed(found.name);
  drawStories(list ? { name: "" } : found);
  drawTable(list, found.nodes, found.trouble, status.at_ms);
  selectSquares(expandHostlist(found.daemons.names));
  drawHierarchy(status, onTheWay(found.stories));
}

/** Asks for what is searched for. If maestro does not answer, the page keeps what it has. */
async function find() {
  const name = searched();
  const answer = nothingAbout(name);
  const story = async (key) => Object.assign(answer, await ask(`story?summary=true&${key}=${encodeURIComponent(name)}`));
  try {
    if (listed(name)) answer.nodes = await ask(question(name));
    else if (name) await story("name");
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    answer.trouble = error.message;
    await story("search").catch(() => {});
  }
  // Another name may have been entered meanwhile.
  if (name === searched()) show(answer);
}

function show(answer) {
  const before = found.name;
  found = answer;
  element("waiting").hidden = true;
  if (last) drawFound(last.status);
  if (found.name !== before && !(listed(found.name) && focusRow(before))) reveal();
}

/** Keeps the answer about one name from standing under the address of another. */
function markSlowSearch() {
  const name = searched();
  element("waiting").hidden = true;
  setTimeout(() => {
    if (name !== searched() || name === found.name) return;
    if (!name) return show(nothingAbout(""));
    say(element("waiting"), `Waiting for maestro to answer about ${listed(name) ? "the nodes" : name}`);
    element("waiting").hidden = false;
    element("waiting").scrollIntoView({ block: "nearest" });
  }, SLOW_MS);
}

/** What was found may be out of sight, and a screen reader is to read it. */
function reveal() {
  if (listed(found.name) && document.activeElement.closest("#nodes")) return;
  const target = element(listed(found.name) ? "nodes-title" : found.name ? "found-title" : "name");
  target.focus({ preventScroll: true });
  target.closest("section, header").scrollIntoView({ block: "nearest" });
}

function showSearchedName() {
  element("name").value = listed(searched()) ? "" : searched();
}

/** Returns a listener for an action of the user. If maestro does not answer, the next refresh catches up. */
const onAction = (action) => () => last && action().catch(() => {});

part(document, "form").addEventListener("submit", (event) => {
  event.preventDefault();
  location.hash = encodeURIComponent(element("name").value.trim());
});

addEventListener("hashchange", showSearchedName);
addEventListener("hashchange", markSlowSearch);
addEventListener("keydown", ({ key, target }) => {
  // In a field with a text, the key clears that.
  if (key === "Escape" && searched() && !(target.type === "search" && target.value)) location.hash = "";
});
addEventListener("hashchange", onAction(() => find().then(showEvents)));
element("only-warnings").addEventListener("change", onAction(showEvents));
element("all-events").addEventListener("change", onAction(showEvents));
for (const link of document.querySelectorAll("#glance .bar a")) link.addEventListener("click", resetTable);

// A browser slows the timers of a hidden page down.
document.addEventListener("visibilitychange", () => {
  markOldData();
  refresh();
});

showSearchedName();
const timelineLead = Promise.race([startTimeline(ask), new Promise((resolve) => setTimeout(resolve, TIMELINE_LEAD_MS))]);
refresh();
setInterval(refresh, PAUSE_MS);
setInterval(markOldData, AGE_CHECK_MS);
