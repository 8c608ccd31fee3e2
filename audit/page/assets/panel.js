// The side panel with its tabs and the pinned record, and the tooltip.

const TEXT_MAX = 1500;

/** Create an element with attributes, event handlers and children. Strings are never parsed as markup. */
function element(tag, attributes = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) made.addEventListener(name.slice(2), value);
    else made.setAttribute(name, value);
  }
  made.append(...children);
  return made;
}

function swatch(colour) {
  const made = element("span", { class: "swatch" });
  made.style.background = colour;
  return made;
}

function tabs() {
  return [...document.querySelectorAll('[role="tab"]')];
}

/** Add a tab with its panel before the summary. */
function addTab(name, title, ...content) {
  const [tab, panel] = [`tab-${name}`, `panel-${name}`];
  document.getElementById("tab-summary").before(element("button", { type: "button", role: "tab", id: tab, "aria-controls": panel, "aria-selected": false, tabindex: -1 }, title));
  document.getElementById("panel-summary").before(element("div", { role: "tabpanel", id: panel, "aria-labelledby": tab, tabindex: 0, hidden: "" }, ...content));
}

/** Show the tab `name`, and no other. */
function showTab(name) {
  for (const tab of tabs()) {
    const isShown = tab.id === `tab-${name}`;
    tab.setAttribute("aria-selected", String(isShown));
    tab.tabIndex = isShown ? 0 : -1;
    document.getElementById(tab.getAttribute("aria-controls")).hidden = !isShown;
  }
}

/** Mark `button`, if there is one, as the current item of the list in the tab `name`. */
function markCurrent(name, button) {
  document.querySelector(`#panel-${name} [aria-current]`)?.removeAttribute("aria-current");
  button?.setAttribute("aria-current", "true");
  button?.scrollIntoView({ block: "nearest" });
}

/** Call `rebuild`. If a button of `parent` had the focus, the new button in its place gets it. */
function keepingFocus(parent, rebuild) {
  const place = [...parent.querySelectorAll("button")].indexOf(document.activeElement);
  rebuild();
  parent.querySelectorAll("button")[place]?.focus({ preventScroll: true });
}

/** Make the tabs respond to clicks and, as in the ARIA tabs pattern, to the arrow keys. */
function handleTabs() {
  for (const tab of tabs()) {
    tab.addEventListener("click", () => showTab(tab.id.slice(4)));
    tab.addEventListener("keydown", (event) => {
      const step = { ArrowRight: 1, ArrowLeft: -1 }[event.key];
      if (!step) return;
      const all = tabs();
      const next = all[(all.indexOf(tab) + step + all.length) % all.length];
      showTab(next.id.slice(4));
      next.focus();
    });
  }
}

/** Build the details of an item: title, times and full record. With `both`, add the receipt or reply record. */
function described(app, thing, { both }) {
  const { model } = app;
  const box = element("div", { class: "record" });
  box.append(element("h3", {}, swatch(colourOf(model, thing)), titleOf(model, thing)));
  for (const fact of factsOf(model, thing)) box.append(element("p", { class: "facts" }, fact));
  const shown = [recordOf(model, thing)];
  const other = otherRecord(model, thing);
  if (both && other !== NONE) shown.push(other);
  for (const i of shown) box.append(pretty(recordAt(model, i), both ? Infinity : TEXT_MAX));
  return box;
}

/** Return the position of a message's receipt or a request's reply, or NONE. */
function otherRecord({ messages, requests }, { type, id }) {
  if (type === "message") return messages.send[id] === NONE ? NONE : messages.receive[id];
  return type === "request" && requests[id].came !== NONE ? requests[id].answered : NONE;
}

function colourOf(model, { type, id }) {
  const { records, kinds, messages, requests, bands, roles, answers } = model;
  switch (type) {
    case "message": return messageColour(kinds[messages.kind[id]]);
    case "request": return answerColour(answers[requests[id].answer]);
    case "band": return roleColour(roles[bands[id].role]);
    default: return records.form[id] === FORM.event ? eventStyle(kinds[records.kind[id]]).colour : palette.actor;
  }
}

const TOKENS = /("(?:\\.|[^"\\])*")(\s*:)?|\b(true|false|null)\b|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?/g;

/** Render `value` as highlighted JSON. Strings longer than `most` are truncated and show their full length. */
function pretty(value, most) {
  const cut = (_, each) => (typeof each === "string" && each.length > most ? `${each.slice(0, most)}… (${each.length} characters)` : each);
  const text = JSON.stringify(value, cut, 2);
  const pre = element("pre");
  let end = 0;
  for (const match of text.matchAll(TOKENS)) {
    const kind = match[2] ? "key" : match[1] ? "text" : match[3] ? "word" : "number";
    pre.append(text.slice(end, match.index), element("span", { class: kind }, match[0]));
    end = match.index + match[0].length;
  }
  pre.append(text.slice(end));
  return pre;
}

/** Pin an item: keep its record in the panel and highlight it in the diagram. Null unpins. */
function pin(app, thing) {
  if (thing?.type === "story") return void goToStoryEvent(app, thing.id);
  app.pinned = thing;
  const panel = document.getElementById("panel-record");
  if (thing === null) {
    panel.replaceChildren(element("p", { class: "empty" }, "Click anything in the diagram to pin its record here."));
  } else {
    keepingFocus(panel, () => panel.replaceChildren(navigationButtons(app, thing), described(app, thing, { both: true })));
    showTab("record");
  }
  redraw(app);
}

/** Build the buttons that navigate from an item to the previous, next and causing records. */
function navigationButtons(app, thing) {
  const ways = element("div", { class: "ways" });
  const add = (text, i) => {
    const button = element("button", { type: "button", onclick: () => goTo(app, i) }, text);
    button.disabled = i < 0 || i >= app.model.records.count;
    ways.append(button);
  };
  const i = recordOf(app.model, thing);
  add("‹ Previous (K)", i - 1);
  add("Next (J) ›", i + 1);
  add("Cause (C)", causeOf(app.model, i));
  if (thing.type === "request") addAttempts(app, thing, ways);
  return ways;
}

/** Add a button for each attempt of an operation that was retried after a redirect or failure. */
function addAttempts(app, { id }, ways) {
  const { requests, records, lanes, answers } = app.model;
  const attempts = [...requests.keys()].filter((r) => requests[r].first === requests[id].first);
  if (attempts.length < 2) return;
  attempts.forEach((r, place) => {
    const go = () => {
      reveal(app.view, records.time[recordOf(app.model, { type: "request", id: r })]);
      revealLane(app.view, requests[r].lane);
      pin(app, { type: "request", id: r });
    };
    const text = `${place + 1}: ${lanes[requests[r].lane]}, ${answers[requests[r].answer]}`;
    const button = element("button", { type: "button", class: "attempt", onclick: go }, text);
    button.disabled = r === id;
    ways.append(button);
  });
}

/** Return the cause of record `i`: the delivery that produced it, or the send of the message that it received. */
function causeOf({ records, messages }, i) {
  if (records.cause[i] !== NONE) return records.cause[i];
  const m = messages.receive.indexOf(i);
  return m < 0 ? NONE : messages.send[m];
}

/** Pin record `i` and scroll it into view. */
function goTo(app, i) {
  if (i < 0 || i >= app.model.records.count) return;
  reveal(app.view, app.model.records.time[i]);
  revealLane(app.view, app.model.records.lane[i]);
  pin(app, { type: "record", id: i });
}

/** Show the tooltip for an item next to the pointer. Null hides it. */
function showTip(app, thing, x, y) {
  const tip = document.getElementById("tip");
  const isSame = app.hover && thing && app.hover.type === thing.type && app.hover.id === thing.id;
  if (!isSame) {
    app.hover = thing;
    tip.hidden = thing === null;
    if (thing) tip.replaceChildren(described(app, thing, { both: false }));
    redraw(app);
  }
  if (thing) placeTip(tip, x + NAMES_WIDTH, y);
}

/** Position the tooltip next to the pointer, on the side where it fits. */
function placeTip(tip, x, y) {
  const { clientWidth: width, clientHeight: height } = tip.parentElement;
  const left = x + 16 + tip.offsetWidth < width ? x + 16 : Math.max(4, x - 16 - tip.offsetWidth);
  const top = Math.min(y + 14, height - tip.offsetHeight - 6);
  tip.style.left = `${left}px`;
  tip.style.top = `${Math.max(4, top)}px`;
}
