// Reads hostlists such as `node-[01-10],login`, in which the API reports sets of names.

/** The most names that maestro accepts in one hostlist. */
const MAX_NAMES = 1_000_000;

/**
 * Splits a hostlist at the commas outside brackets.
 * @param {string} hostlist
 * @returns {string[]}
 */
export const splitHostlist = (hostlist) => hostlist.match(/(?:[^,[\s]|\[[^\]]*\])+/g) ?? [];

/**
 * Returns the names in a hostlist, in the order written. An invalid or oversized part yields no names.
 * @param {string} hostlist
 * @returns {string[]}
 */
export const expandHostlist = (hostlist) => splitHostlist(hostlist).flatMap(expandPart);

/** @param {string} part */
function expandPart(part) {
  let names = [""];
  for (const [index, piece] of part.split(/\[([^\]]*)\]/).entries()) {
    const isInBrackets = index % 2 === 1;
    const suffixes = isInBrackets ? piece.split(",").flatMap(expandRange) : [piece];
    if (names.length * suffixes.length > MAX_NAMES) return [];
    names = names.flatMap((name) => suffixes.map((suffix) => name + suffix));
  }
  return names;
}

/**
 * Expands `08-10` to `08`, `09`, `10`. Numbers can have 18 digits, which is too many for a `number`.
 * @param {string} range
 */
function expandRange(range) {
  const match = /^(\d+)(?:-(\d+))?$/.exec(range.trim());
  if (!match) return [];
  const first = BigInt(match[1]);
  const length = Number(BigInt(match[2] ?? first) - first) + 1;
  if (length > MAX_NAMES) return [];
  return Array.from({ length }, (_, offset) => String(first + BigInt(offset)).padStart(match[1].length, "0"));
}
