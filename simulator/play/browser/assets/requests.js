// The part of a card that sends a request: Put and Get, or the requests of the user's machine.

import { button, html, redraw, row } from "./dom.js";

// The request that the cards offer. Enter in one of their fields sends it.
export const draft = { operation: "put", key: "x", value: "1" };
// For a machine: the name of the chosen request, and the text of each field by its name. Requests share these texts.
let chosen = "";
const texts = new Map();

const quoted = (text) => (/^[\w.:-]+$/.test(text) ? text : `'${text.replaceAll("'", `'"'"'`)}'`);
const onEnter = (action) => (event) => { if (event.key === "Enter" && !event.isComposing) action(); };

// A request to the node `to`, or else to the leader.
export const requestRows = (to, page, disabled = false) => (page.forms ? machineRows : mapRows)(to, page, disabled);

// A number as the value counts up, so that the writes differ.
function mapRows(to, page, disabled) {
  const send = (operation) => {
    const words = operation === "put" ? [draft.key, draft.value] : [draft.key];
    draft.operation = operation;
    const isSent = page.command([operation, ...words.map(quoted), to, "&"].filter(Boolean).join(" "));
    if (isSent && operation === "put" && /^\d{1,9}$/.test(draft.value)) draft.value = String(Number(draft.value) + 1);
  };
  const field = (name, key) => html("input", {
    id: name, value: draft[name], maxlength: 150, "aria-label": name, "data-key": key, disabled,
    oninput: (event) => {
      draft[name] = event.target.value;
      if (name === "value") draft.operation = "put";
    },
    onkeydown: onEnter(() => send(draft.operation)),
  });
  return [
    row(html("span", {}, "Key ", html("kbd", {}, "E")), field("key", "e"), html("span", {}, "Value"), field("value")),
    row(button("Put", "p", () => send("put"), { disabled }), button("Get", "g", () => send("get"), { disabled })),
  ];
}

function machineRows(to, page, disabled) {
  const element = html("div", { class: "form" });
  const show = () => {
    const { name, fields } = page.forms.find((each) => each.name === chosen) ?? page.forms[0];
    const send = () => {
      const given = fields.filter((field) => textOf(field) || !field.optional);
      const words = given.map((field) => `${field.name}=${quoted(textOf(field))}`);
      page.command(["send", name, ...words, to, "&"].filter(Boolean).join(" "));
    };
    const tab = (form) => html("button", {
      "aria-pressed": String(form.name === name),
      onclick: ({ target }) => {
        const hadFocus = target === document.activeElement;
        chosen = form.name;
        show();
        if (hadFocus) element.querySelector("[aria-pressed=true]").focus();
      },
    }, form.name);
    redraw(element, name, () => [
      html("div", { class: "row tabs" }, page.forms.map(tab)),
      fields.map((field, at) => html("label", {}, html("span", {}, field.name), control(field, {
        name: field.name, "data-key": !at && "e", disabled, onkeydown: onEnter(send),
        oninput: ({ target }) => texts.set(keyOf(field), target.value),
      }))),
      row(button(`Send ${name}`, "p", send, { class: "primary", disabled })),
    ]);
  };
  show();
  return element;
}

const keyOf = ({ name, type, choices, optional }) => JSON.stringify([name, type, choices, optional]);
const FIRST_TEXTS = { int: "0", float: "0", Decimal: "0", list: "[]", deque: "[]", dict: "{}", Counter: "{}" };

// An optional field that is left empty gets its default.
const textOf = (field) => texts.get(keyOf(field)) ?? (field.optional ? "" : field.choices[0] ?? FIRST_TEXTS[field.type] ?? "");

function control(field, attributes) {
  const { type, choices, optional } = field, text = textOf(field);
  if (!choices.length) return html("input", { value: text, placeholder: optional ? `${type}, optional` : type, ...attributes });
  const option = (value, label) => html("option", { value, selected: value === text }, label);
  return html("select", attributes, optional && option("", "(default)"), choices.map((each) => option(each, each)));
}
