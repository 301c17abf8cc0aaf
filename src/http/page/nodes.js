// The lists of nodes that the address can select, and the text that describes a node.

import { moment } from "./words.js";

const STATES = { well: "up", alarm: "down", warning: "late", drained: "drained", unknown: "unknown" };

const LISTS = ["?all", "?down", "?late", "?drained", "?paused"];

/** What is asked for in the address of the page, such as `?down`; nothing if it is a name. */
export const listed = (searched) => LISTS.find((list) => list === searched);

/** The question to maestro for a list. */
export const question = (list) => (["?all", "?paused"].includes(list) ? "nodes" : `nodes${list}=true`);

/** Returns the state of a node with this tone. */
export const stateOf = (tone) => STATES[tone];

/** Returns the node's problems, and the details of its drain or pause. */
export function detailsOf(node, now_ms) {
  const { out_of_service, paused, state, why, restarts, not_stored } = node;
  return [
    out_of_service && terms("drained", out_of_service, now_ms),
    paused && terms("paused", paused, now_ms),
    state.reason && (out_of_service ? `down: ${state.reason}` : state.reason),
    why,
    restarts && (restarts === 1 ? "restarted once" : `restarted ${restarts} times`),
    not_stored?.length && `not stored: ${not_stored.join(", ")}`,
  ].filter(Boolean).join("\n");
}

function terms(verb, { by, reason, until_ms, until_up }, now_ms) {
  const ends = [until_up && "ldmsd restarts", until_ms && moment(until_ms, now_ms)].filter(Boolean).join(" or ");
  return [verb, by && `by ${by}`, ends && `until ${ends}`, reason && `(reason: ${reason})`].filter(Boolean).join(" ");
}
