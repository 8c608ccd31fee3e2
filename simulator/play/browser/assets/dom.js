// Small helpers for the document. Text is only ever added as text, never as markup.

export const $ = (id) => document.getElementById(id);

function filled(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) element[name] = value;
    else if (name === "style") element.style.cssText = value;
    else if (value !== false && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...children.flat().filter((child) => child || child === 0));
  return element;
}

export const html = (tag, attributes, ...children) => filled(document.createElement(tag), attributes, children);

export const svg = (tag, attributes, ...children) =>
  filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

const drawnFrom = new WeakMap();

// Replaces the children of an element if their data has changed, so that clicks and selections survive other frames.
export function redraw(element, data, children) {
  const key = JSON.stringify(data);
  if (drawnFrom.get(element) === key) return false;
  drawnFrom.set(element, key);
  element.replaceChildren(...[children()].flat(2).filter(Boolean));
  return true;
}

export const say = (element, text) => redraw(element, text, () => text);

export const short = (text, most) => ([...text].length > most ? `${[...text].slice(0, most - 1).join("")}…` : text);

const TERM_COLOURS = ["#f6cfe6", "#cfe3ff", "#ffe0a3", "#c4ecd0", "#e2d5fb", "#c3eef0"];

export const termColour = (term) => TERM_COLOURS[term % TERM_COLOURS.length] ?? "#eef0f3";

export const row = (...children) => html("div", { class: "row" }, ...children);

export function button(label, key, onclick, attributes = {}) {
  const shown = key === "escape" ? "Esc" : key.toUpperCase();
  return html("button", { "data-key": key, onclick, ...attributes }, `${label} `, html("kbd", {}, shown));
}
