// Shows one square per node, in name order, so that a failed rack stands out.

import { part, say } from "./dom.js";
import { expandHostlist } from "./hostlist.js";
import { stateOf } from "./nodes.js";
import { figure } from "./words.js";

/** @typedef {{tone: string, nodes: {count: number, names: string}}} NodeRange */

/** The area that all squares should fit into, in square pixels. */
const DESKTOP_AREA = 1300 * 260;
const PHONE_AREA = 330 * 400;

const MIN_SIZE_PX = 4;
const MAX_SIZE_PX = 20;

/** The ranges on display, as JSON. Thousands of squares are redrawn only when a range changes. */
let drawn = "";

/** @param {NodeRange[]} ranges */
export function drawGrid(ranges) {
  const json = JSON.stringify(ranges);
  if (json === drawn) return;
  drawn = json;

  const section = part(document, "#glance");
  section.hidden = ranges.length === 0;
  const nodes = ranges.flatMap(({ tone, nodes }) => expandHostlist(nodes.names).map((name) => ({ name, tone })));
  for (const entry of section.querySelectorAll(".legend li")) {
    say(part(entry, "b"), figure(nodes.filter(({ tone }) => tone === entry.dataset.tone).length));
  }

  const squares = part(section, ".squares");
  squares.style.setProperty("--desktop-size", squareSize(DESKTOP_AREA, nodes.length));
  squares.style.setProperty("--phone-size", squareSize(PHONE_AREA, nodes.length));
  let square = squares.firstElementChild;
  for (const { name, tone } of nodes) {
    square ??= squares.appendChild(createSquare());
    if (square.dataset.name !== name || square.dataset.tone !== tone) {
      square.dataset.name = name;
      square.dataset.tone = tone;
      square.href = `#${encodeURIComponent(name)}`;
      square.title = `${name}: ${stateOf(tone)}`;
    }
    square = square.nextElementSibling;
  }
  while (squares.children.length > nodes.length) squares.lastElementChild.remove();
}

/**
 * Outlines the squares of these nodes, and no others.
 * @param {string[]} names
 */
export function selectSquares(names) {
  const selected = new Set(names);
  const squares = part(document, "#glance .squares");
  // Each refresh calls this, and usually nothing is searched for.
  for (const square of selected.size ? squares.children : squares.querySelectorAll(".selected")) {
    square.classList.toggle("selected", selected.has(square.dataset.name));
  }
}

/**
 * Returns a size in whole pixels, because a fraction would make the gaps uneven.
 * @param {number} area
 * @param {number} count
 */
function squareSize(area, count) {
  return `${Math.max(MIN_SIZE_PX, Math.min(MAX_SIZE_PX, Math.floor(Math.sqrt(area / count))))}px`;
}

function createSquare() {
  const square = document.createElement("a");
  // The node table offers the same links to the keyboard, without thousands of tab stops.
  square.tabIndex = -1;
  return square;
}
