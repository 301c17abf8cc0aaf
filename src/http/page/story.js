// Shows what is searched for, with the way of its samples to the stores.

import { fill, make, part, say, sayWithCode } from "./dom.js";
import { figure } from "./words.js";

/** maestro stops searching for a part of a name at this many daemons. */
const MOST = 20;

/** The ways of samples, each as a list of steps. */
const routes = (ways) => ways.flatMap((way) => {
  const on = routes(way.on);
  return on.length ? on.map((steps) => [way, ...steps]) : [[way]];
});

/** The aggregators on the ways of these stories. */
export const onTheWay = (stories) =>
  new Set(stories.flatMap(({ daemon, ways }) => [daemon, ...routes(ways).flat().map((way) => way.aggregator)]));

/** Shows the stories that maestro has told of a name; `trouble` says why it has told none. */
export function drawStories({ name, stories, daemons, headline, trouble }) {
  const section = document.getElementById("found");
  section.hidden = !name;
  if (!name) return;
  sayWithCode(part(section, "h2"), title(name, stories, daemons.count, trouble));
  say(part(section, ".summary"), daemons.count > 1 ? headline : "");
  fill(part(section, "ul"), stories, ({ daemon }) => daemon, () => make("story"), (item, story) => {
    drawStory(item, story);
    // The title says it already.
    part(item, "h3").hidden = stories.length === 1 && !trouble;
  });
}

function title(name, stories, count, trouble) {
  const matches = count === MOST ? `The first ${MOST} matches` : "Closest matches";
  if (trouble) return stories.length ? `${matches} (${trouble.trim()})` : trouble;
  if (!stories.length) return `No daemon, producer or host matches ${name}`;
  if (count > stories.length) return `${name} (${stories.length} of ${figure(count)} daemons, the worst first)`;
  return stories.length === 1 ? stories[0].about[0] : name;
}

function drawStory(item, { daemon, state, about, ways }) {
  const [heading, ...more] = about;
  say(part(item, "h3"), heading);
  sayWithCode(part(item, ".about"), more.join("\n"));
  fill(part(item, ".ways"), [...routes(ways).entries()], ([number]) => number, () => make("way"), (list, [, way]) => {
    const steps = [{ text: daemon, broken: state.is === "down" }, ...way.flatMap(inSteps)];
    fill(list, [...steps.entries()], ([number]) => number, () => document.createElement("li"), (element, [, one]) => {
      element.classList.toggle("broken", Boolean(one.broken));
      say(element, one.text);
    });
  });
}

/** The aggregator that a way leads to, and what is stored there. A daemon that is down is marked, not its collector. */
function inSteps({ steps: [aggregator, ...stores], why, on, is_obstructed }) {
  const isDown = on.some((next) => next.why?.is === "daemon_down");
  const broken = isDown || is_obstructed || (why && why.is !== "daemon_down");
  return [{ text: aggregator, broken }, ...stores.map((text) => ({ text }))];
}
