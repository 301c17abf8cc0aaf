// Returns the center of a visible element. Until `finishClick` is called, the page gets only mouse events that hit the
// element. That call returns whether it was clicked.
(selector) => {
  const element = document.querySelector(selector);
  if (!element?.checkVisibility()) return null;
  element.scrollIntoView({ block: "center" });

  const listening = new AbortController();
  let isClicked = false;
  const filter = (event) => {
    if (element.contains(event.target)) return void (isClicked = event.type === "click");
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  for (const type of ["mousedown", "mouseup", "click"]) {
    addEventListener(type, filter, { capture: true, signal: listening.signal });
  }
  window.finishClick = () => {
    listening.abort();
    return isClicked;
  };

  const { x, y, width, height } = element.getBoundingClientRect();
  return { x: x + width / 2, y: y + height / 2 };
}
