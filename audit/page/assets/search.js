// Search by text, request, log index or term. Matches are highlighted and can be stepped through.

const LISTED_MAX = 400;
const WAIT_MS = 250;
/** Maximum letters of a key or value, and maximum requests, in a line of the results. */
const FOUND_WORD_MAX = 60;
const FOUND_REQUESTS_MAX = 3;
const MACHINE_KINDS = new Set(["command", "query"]);
const WRITES = new Set(["put", "cas", "command"]);

/** Return the positions of the records that match `pattern`, in order and each at most once. */
function recordsWith({ text, offsets }, pattern) {
  const found = [];
  for (let match = pattern.exec(text); match; match = pattern.exec(text)) {
    const i = lineAt(offsets, match.index);
    found.push(i);
    pattern.lastIndex = offsets[i + 1];
  }
  return found;
}

/** Return the number of the line that contains the character offset `position`. */
function lineAt(offsets, position) {
  const after = lowerBound(offsets, position + 1);
  return after - 1;
}

function literal(text) {
  return text.replace(/[.*+?^$|()[\]{}\\/-]/g, "\\$&");
}

/**
 * Return a regex for `wanted` as the panel shows it, in the stored JSON. That has other spaces, and may have escapes,
 * which are doubled in embedded datagrams. No part may match in two ways, or a near match takes exponential time.
 */
function storedPattern(wanted) {
  const codes = (letter) => letter.split("").map((unit) => `\\\\{1,2}u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`).join("");
  const part = (token, at, tokens) => {
    if (/^\s/.test(token)) return /[:,[{]/.test(tokens[at - 1]) || /[\]}]/.test(tokens[at + 1]) ? " *" : literal(token);
    const slashes = token.match(/^\\*/)[0].length;
    if (slashes || token === '"') return `\\\\{${slashes},${4 * slashes + 3}}${token.slice(slashes)}`;
    return token < "\x80" ? literal(token) : `(?:${[...new Set([token, codes(token.toLowerCase()), codes(token.toUpperCase())])].join("|")})`;
  };
  return new RegExp(wanted.match(/\s+|\\+"?|./gsu).map(part).join(""), "gi");
}

/** Return the sentences and titles that the page shows, as [record, text, folded text]. A record's best text is its first. */
function shownTexts({ model, keyEvents }) {
  const titles = (type, count) => Array.from({ length: count }, (_, id) => [recordOf(model, { type, id }), titleOf(model, { type, id })]);
  const nearest = ({ time }) => model.records.time.reduce((best, each, i, all) => (Math.abs(each - time) < Math.abs(all[best] - time) ? i : best), 0);
  return [
    ...(model.records.count ? model.story?.events ?? [] : []).map((event) => [nearest(event), [event.text, ...event.more].join(" ")]),
    ...keyEvents.flatMap(({ id, text, causes, opens, lesson }) => [text, ...causes, opens ? lesson : ""].map((each) => [id, each])),
    ...[...model.captions.keys()].map((id) => [id, captionOf(model, { type: "record", id })]),
    ...titles("request", model.requests.length), ...titles("band", model.bands.length),
    ...titles("record", model.records.count), ...titles("message", model.messages.count),
  ].map(([i, text]) => [i, text, folded(text)]);
}

function folded(text) {
  return text.toLowerCase().replace(/\s+/g, " ");
}

/** Return the shown text that contains `wanted`, by the position of its record. */
function textsWith(app, wanted) {
  const part = folded(wanted);
  return new Map((app.shownTexts ??= shownTexts(app)).filter(([, , text]) => text.includes(part)).reverse());
}

/** Return a MID as the requests have it. */
function midText(mid) {
  return typeof mid === "number" ? `#${mid}` : mid;
}

/** Return the requests, log entries and machine's replies of each record, by its position, as the results show them. */
function keyedRecords(model) {
  const isServed = ({ answered, answer }) => answered !== NONE && model.answers[answer] !== "redirect";
  const servedLast = model.requests.filter(({ asked }) => asked).sort((a, b) => isServed(a) - isServed(b));
  const lines = new Map(servedLast.map((request) => [request.mid, requestLine(model, request)]));
  const ofMachine = new Set(servedLast.filter(({ kind }) => MACHINE_KINDS.has(model.kinds[kind])).map(({ mid }) => mid));
  const isItem = ({ key, MID }) => typeof key === "string" || ofMachine.has(midText(MID));
  const itemsIn = (value) => (value === null || typeof value !== "object" ? [] : isItem(value) ? [value] : Object.values(value).flatMap(itemsIn));
  const item = ({ type, key, value, MID }) => {
    const text = lines.get(midText(MID)) ?? [type, key, value].filter((each) => each != null).map((word) => shortened(word, FOUND_WORD_MAX)).join(" ");
    return { key: folded(String(key ?? "")), mid: midText(MID), text, parts: [text, key, value, MID].map((part) => folded(String(part ?? ""))) };
  };
  return recordsWith(model, /"(key|MID)\\*":/g).map((i) => [i, itemsIn(recordAt(model, i)).map(item)]);
}

/**
 * Return the requests, replies and log entries that contain `wanted`, or else those of the `attempts`, by their record,
 * and the records of exactly that key.
 */
function requestsWith(app, wanted, attempts) {
  const part = folded(wanted), isExact = ({ key }) => key === part;
  const matches = ({ mid, parts }) => (attempts.size ? attempts.has(mid) : parts.some((each) => each.includes(part)));
  const found = (app.keyedRecords ??= keyedRecords(app.model))
    .map(([i, items]) => [i, items.filter(matches)])
    .filter(([, items]) => items.length);
  const shown = (items) => [...new Set([...items.filter(isExact), ...items].map(({ text }) => text))].slice(0, FOUND_REQUESTS_MAX);
  return {
    described: new Map(found.map(([i, items]) => [i, shown(items)])),
    ofKey: found.filter(([, items]) => items.some(isExact)).map(([i]) => i),
  };
}

/** Return the MID that `wanted` stands for: itself, or else one that differs only in case. */
function midOf({ requests }, wanted) {
  return (requests.find(({ mid }) => mid === wanted) ?? requests.find(({ mid }) => folded(mid) === folded(wanted)))?.mid ?? wanted;
}

/** Return a regex for a MID field, both in plain records and, with escaped quotes, in embedded datagrams. */
function midPattern(mid) {
  const plain = JSON.stringify(mid);
  const inside = JSON.stringify(plain).slice(1, -1);
  return new RegExp(`"(?:MID|mid)":\\s*${literal(plain)}|\\\\"MID\\\\":\\s*${literal(inside)}`, "g");
}

/** Return the MIDs of all attempts of the operation that `mid` belongs to; each attempt has its own MID. */
function attemptsAt(model, mid) {
  const first = model.requests.find((each) => each.mid === mid)?.first ?? mid;
  return [...new Set([mid, ...model.requests.filter((each) => each.first === first).map((each) => each.mid)])];
}

/** Return the records of all attempts of the operation that `mid` belongs to. */
function recordsOfOperation(model, mid) {
  return [...new Set(attemptsAt(model, mid).flatMap((each) => recordsOfRequest(model, each)))].sort((a, b) => a - b);
}

/** Return the records of request `mid` and, for a write, those about its log entry. */
function recordsOfRequest(model, mid) {
  const named = recordsWith(model, midPattern(mid));
  const answer = model.requests.find((each) => each.mid === mid && each.answered !== NONE && WRITES.has(model.kinds[each.kind]));
  const index = named.map((i) => isAnswered(model, i) && answer ? model.records.high[i] : 0).find((each) => each > 0);
  if (!index) return named;
  const all = new Set([...named, ...recordsAbout(model, index).filter((i) => i >= named[0])]);
  return [...all].sort((a, b) => a - b);
}

function isAnswered({ records, kinds }, i) {
  return kinds[records.kind[i]] === "request.answered";
}

function recordsAbout({ records }, index) {
  return positionsWhere(records.count, (i) => records.low[i] <= index && index <= records.high[i]);
}

function positionsWhere(count, holds) {
  const found = [];
  for (let i = 0; i < count; i++) if (holds(i)) found.push(i);
  return found;
}

/** Return the positions of the matching records. Those in `shown` match by a text that is shown for them. */
function searched(model, what, wanted, shown) {
  switch (what) {
    case "mid": return recordsOfOperation(model, wanted);
    case "index": return recordsAbout(model, Number(wanted) || NaN);
    case "term": return positionsWhere(model.records.count, (i) => model.records.term[i] === Number(wanted));
    default: return [...new Set([...shown, ...recordsWith(model, storedPattern(wanted))])].sort((a, b) => a - b);
  }
}

/** Run a search and return the matching records, messages and requests, grouped for drawing. */
function foundOf(app, what, typed) {
  const { model } = app;
  const wanted = what === "mid" ? midOf(model, typed) : typed;
  const texts = what === "text" ? textsWith(app, wanted) : new Map();
  const attempts = new Set(what === "mid" ? attemptsAt(model, wanted) : []);
  const { described, ofKey } = ["text", "mid"].includes(what) ? requestsWith(app, wanted, attempts) : { described: new Map() };
  const first = what === "text" ? ofKey : [];
  const records = new Set([...first, ...searched(model, what, wanted, [...texts.keys(), ...described.keys()])]), list = [...records];
  const { send, receive } = model.messages;
  const messages = [...send.keys()].filter((m) => records.has(send[m] === NONE ? receive[m] : send[m]));
  const isOne = (each) => (what === "mid" ? attempts.has(each.mid) : records.has(each.came) || records.has(each.answered));
  const requests = [...model.requests.keys()].filter((r) => isOne(model.requests[r]));
  return {
    what, typed, texts, described, ofKey: first.length, list, records, at: NONE, messages: new Set(messages), requests: new Set(requests),
    messageGroups: messageGroups(model, messages),
  };
}

/** Run the search, unless its results are shown already, and list them. For a request, zoom to its whole duration. */
function search(app) {
  const what = document.getElementById("search-what").value;
  const wanted = document.getElementById("search-for").value.trim();
  if (app.found?.what === what && app.found.typed === wanted) return;
  app.found = wanted ? foundOf(app, what, wanted) : null;
  if (app.found?.list.length) {
    const first = app.model.records.time[app.found.list[0]];
    if (what === "mid") showAround(app.view, ...pendingRange(app.model, app.found, first));
    else reveal(app.view, first);
  }
  showFound(app);
  redraw(app);
}

/** Return the time range in which a request was pending at any replica, ignoring later records about its entry. */
function pendingRange(model, { requests }, first) {
  const ends = [...requests].map((r) => model.requests[r]).filter(({ answered }) => answered !== NONE);
  return [first, Math.max(first, ...ends.map((request) => requestEnd(model, request)))];
}

function showAround(view, from, to) {
  const margin = Math.max((to - from) * 0.25, 1e-4);
  showSpan(view, from - margin, to + margin);
}

function showFound(app) {
  const panel = document.getElementById("panel-found");
  const { found, model } = app;
  showPlace(app);
  if (!found) {
    panel.replaceChildren(element("p", { class: "empty" }, "Search results appear here."));
    return;
  }
  const shown = found.list.slice(0, LISTED_MAX);
  const list = element("ol", {}, ...shown.map((i, place) => element("li", {}, foundLine(app, i, place))));
  const rest = found.list.length - shown.length;
  const order = found.ofKey && found.ofKey < found.list.length
    ? `: first the ${found.ofKey.toLocaleString("en")} of this key, then the others, each in causal order.` : ", in causal order.";
  panel.replaceChildren(element("p", {}, `${counted(found.list.length, "record")}${order}`), list);
  if (rest > 0) panel.append(element("p", { class: "empty" }, `… and ${counted(rest, "more record")}: press N to step through all of them.`));
  showTab("found");
}

function foundLine(app, i, place) {
  const { model } = app;
  const [lane, line, requests] = [model.lanes[model.records.lane[i]], app.found.texts.get(i), app.found.described.get(i) ?? []];
  const text = line === undefined || line === titleOf(model, { type: "record", id: i }) ? shortLine(model, i) : line;
  return element("button", { type: "button", id: `found-${place}`, onclick: () => goToFound(app, place, "record") },
    element("span", {}, model.records.time[i].toFixed(6)), element("span", {}, lane),
    element("span", {}, ...requests.map((each) => element("b", {}, each)), text));
}

/** Display the number of matches and the position of the pinned one. */
function showPlace({ found }) {
  const place = found ? `${found.at === NONE ? "" : `${found.at + 1} of `}${found.list.length.toLocaleString("en")}` : "";
  document.getElementById("search-count").textContent = place;
}

/** Pin a match, and show the panel's `tab`. A match in a key event selects that, so that the caption has its text. */
function goToFound(app, place, tab = "found") {
  const count = app.found?.list.length ?? 0;
  if (!count) return;
  app.found.at = (place + count) % count;
  const i = app.found.list[app.found.at], text = app.found.texts.get(i);
  const event = app.keyEvents.find((each) => each.id === i && [each.text, each.lesson, ...each.causes].includes(text));
  goTo(app, i);
  if (event) selectKeyEvent(app, event);
  showTab(tab);
  markCurrent("found", document.getElementById(`found-${app.found.at}`));
  showPlace(app);
}

function handleSearch(app) {
  const field = document.getElementById("search-for");
  let waiting = 0;
  const later = () => {
    clearTimeout(waiting);
    waiting = setTimeout(() => search(app), WAIT_MS);
  };
  field.addEventListener("input", later);
  document.getElementById("search-what").addEventListener("change", () => search(app));
  document.getElementById("search").addEventListener("submit", (event) => {
    event.preventDefault();
    clearTimeout(waiting);
    search(app);
    goToFound(app, (app.found?.at ?? NONE) + 1);
  });
  document.getElementById("search-after").addEventListener("click", () => goToFound(app, (app.found?.at ?? NONE) + 1));
  document.getElementById("search-before").addEventListener("click", () => goToFound(app, (app.found?.at ?? 0) - 1));
}
