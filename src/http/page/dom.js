// Changes the page in place, so that focus, opened lists and what a screen reader reads survive a refresh.

/** The first element below `parent` that fits a selector. */
export const part = (parent, selector) => parent.querySelector(selector);

/** A new element as the template with this id has it. */
export const make = (template) => document.getElementById(template).content.firstElementChild.cloneNode(true);

/** Sets a text. Names come from outside: they are never read as HTML. */
export function say(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Sets a text of maestro, in which commands and keys stand between backticks. */
export function sayWithCode(element, text) {
  if (element.dataset.text === text) return;
  element.dataset.text = text;
  element.replaceChildren(...text.split(/`([^`\n]+)`/).map((piece, index) =>
    index % 2 ? Object.assign(document.createElement("code"), { textContent: piece }) : piece));
}

/** Shows one of the shapes of index.html. */
export function sign(parent, shape) {
  const use = part(parent, ".sign use");
  if (use.getAttribute("href") !== `#${shape}`) use.setAttribute("href", `#${shape}`);
}

/**
 * Gives `parent` one child for each item, in their order. A child stays as long as there is an item with its key.
 * `create` makes a child, `update` fills it in.
 */
export function fill(parent, items, key, create, update) {
  const wanted = new Map(items.map((item) => [String(key(item)), item]));
  const present = new Map();
  for (const child of [...parent.children]) {
    if (child.dataset.key === undefined) continue;
    if (wanted.has(child.dataset.key)) present.set(child.dataset.key, child);
    else child.remove();
  }
  let next = [...parent.children].find((child) => child.dataset.key !== undefined) ?? null;
  for (const [name, item] of wanted) {
    const child = present.get(name) ?? create(item);
    child.dataset.key = name;
    if (child === next) next = next.nextElementSibling;
    else parent.insertBefore(child, next);
    update(child, item);
  }
}

/** Shows a text. One of more than `most` characters is cut, and opens with a click. */
export function sayLong(parent, text, most) {
  const isLong = text.length > most;
  fill(parent, text ? [isLong ? "details" : "span"] : [], (tag) => tag, (tag) => {
    const element = document.createElement(tag);
    if (isLong) element.append(document.createElement("summary"), document.createElement("p"));
    part(element, "summary")?.append(document.createElement("span"));
    return element;
  }, (element) => {
    if (!isLong) return sayWithCode(element, text);
    say(part(element, "summary span"), `${text.replaceAll("`", "").slice(0, most - 20)}…`);
    sayWithCode(part(element, "p"), text);
  });
}
