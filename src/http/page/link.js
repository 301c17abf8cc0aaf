// Keeps the user's choices in the query of the page's address, so that a link shows the same view.

/**
 * Returns a choice, or an empty string.
 * @param {string} key
 */
export const chosen = (key) => new URLSearchParams(location.search).get(key) ?? "";

/**
 * Returns the address of the page with other choices. An empty value removes its key.
 * @param {Record<string, string>} choices
 */
export function linkWith(choices) {
  const address = new URL(location.href);
  for (const [key, value] of Object.entries(choices)) {
    if (value) address.searchParams.set(key, value);
    else address.searchParams.delete(key);
  }
  return address.href;
}
