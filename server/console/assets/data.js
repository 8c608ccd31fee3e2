// The pages of stored data. Each is read once, when it is opened or refreshed, and says how old it is.

import { api, go, h, link, loginLink, openPlace, table, update } from "./dom.js";
import { NONE, clock, count, dateTime, duration, latency, plural, size } from "./format.js";

const PAGE_ROWS = 50, SEARCH_REQUESTS_MAX = 20, DATABASES = 16, OLD_S = 60;
const UNITS = { hash: ["field"], list: ["element"], set: ["member"], zset: ["member"], stream: ["entry", "entries"] };

/** Stored text. It is isolated, so that right-to-left characters cannot reorder what surrounds it. */
export const stored = (text) => h("bdi.stored", text);
export const empty = (text) => h("p.empty", text);
const ttl = (ms) => (ms == null ? NONE : ms < 0 ? h("span.muted", "none") : duration(ms / 1000));
const sizeOf = (row) => (row.size == null ? NONE : row.type === "string" ? size(row.size) : plural(row.size, ...UNITS[row.type]));
const keyLink = (key, db) => (key.id == null ? stored(key.text)
  : h("a", { href: link("value", { db, key: key.id }) }, key.text ? stored(key.text) : "(empty name)"));

/** A cell from the response to `path`. A long one has a button that reads its next part. */
export function cell(content, path, signal) {
  if (typeof content === "string") return stored(content);
  const text = stored(), note = h("span.muted", { role: "status" }), button = h("button", { type: "button" }, "Show more");
  const more = h("p.more", button, note);
  function add(part) {
    text.append(part.text);
    update(note, `${count(part.end)} of ${count(part.size)} bytes`);
    if (part.end >= part.size) button.remove();
    button.onclick = () => {
      button.onclick = null;
      api(`${path}&cell=${part.id}&start=${part.end}`, within(signal)).then(add, (error) => {
        add({ ...part, text: "" });
        note.append(` · ${reasonOf(error)}`);
      });
    };
  }
  add(content);
  return [text, more];
}

/** Keep exact bytes as they are, and escape only what is not percent-encoded yet. */
export const exact = (id) => encodeURIComponent(id.toWellFormed()).replace(/%25([0-9A-F]{2})/g, "%$1");

export function readable(id) {
  try {
    return decodeURIComponent(id);
  } catch {
    return id;
  }
}

/** The parameters with which each page was last shown, by its name and its database. */
const lastShown = new Map();

/** Return a link back to a list, with the search and the page at which the viewer has left it. */
export const backLink = (name, db, text) => h("a", { href: link(name, lastShown.get(`${name} ${Number(db)}`) ?? { db }) }, text);

export const databaseName = (db) => h("span.pill.plain.database", `Database ${Number(db)}`);

/** Put the cursors that have led to a page into its address, so that Back and a reload return to it. */
function keepPlace(cursors) {
  const { name, parameters } = openPlace(), kept = { ...Object.fromEntries(parameters), after: cursors.slice(1).join("_") };
  lastShown.set(`${name} ${Number(kept.db ?? 0)}`, kept);
  if (kept.after !== (parameters.get("after") ?? "")) history.replaceState(null, "", link(name, kept));
}

/**
 * Show a card whose content is loaded page by page. `load(cursor, progress)` returns { content, cursor, note }.
 * Returns the listener for polls, which updates the content's age, and repeats a read that an outage has made fail.
 */
export function pagedCard(page, heading, load, signal) {
  const body = h("div.results"), note = h("span.muted", { role: "status" }), age = h("span.muted");
  const cursors = ["", ...(openPlace().parameters.get("after")?.match(/[a-z\d-]+/g) ?? [])];
  let following = null, readAt = null, isBusy = false, isOutage = false;
  const button = (text, isEnabled, before) => Object.assign(
    h("button", { type: "button", onclick: () => { if (!isBusy && isEnabled()) { before(); show(); } } }, text), { isEnabled });
  const previous = button("Previous", () => cursors.length > 1, () => cursors.pop());
  const next = button("Next", () => following != null, () => cursors.push(following));
  const refresh = button("Refresh", () => true, () => {});

  function showControls() {
    for (const each of [previous, next, refresh]) each.setAttribute("aria-disabled", isBusy || !each.isEnabled());
    previous.hidden = next.hidden = cursors.length === 1 && following == null;
    body.setAttribute("aria-busy", isBusy);
    const seconds = (Date.now() - readAt) / 1000, isOld = readAt != null && seconds >= OLD_S;
    age.className = isOld ? "text warning" : "muted";
    update(age, readAt != null && `Read at ${clock(readAt / 1000)}${isOld ? `, ${duration(seconds)} ago` : ""}`);
  }

  async function show() {
    [isBusy, isOutage] = [true, false];
    keepPlace(cursors);
    update(note, "Loading…");
    showControls();
    try {
      const found = await load(cursors.at(-1), (text) => update(note, text));
      body.replaceChildren(h("div", found.content));
      update(note, [(cursors.length > 1 || found.cursor != null) && `Page ${cursors.length}`, found.note].filter(Boolean).join(" · "));
      [following, readAt] = [found.cursor, Date.now()];
    } catch (error) {
      if (signal.aborted) return;
      body.replaceChildren(failure(error));
      update(note);
      following = readAt = null;
      isOutage = !error.status || error.status === 503;
    }
    isBusy = false;
    showControls();
  }

  page.append(h("section.card", h("div.heading", heading), h("div.controls", note, h("span.spacer"), age, refresh, previous, next), body));
  show();
  return (_overview, isAvailable, hasRecovered) =>
    ((isOutage && isAvailable) || (hasRecovered && readAt == null && !isBusy) ? show() : showControls());
}

const reasonOf = ({ status, message }) => (status ? message : "This node does not respond.");

function failure(error) {
  const title = { 401: "Login required", 403: "Not permitted", 404: "Not found" }[error.status] ?? "Cannot read the data";
  return h("div.empty", { role: "alert" }, h("strong", title), h("p", reasonOf(error)), error.status === 401 && loginLink("a"));
}

export const within = (signal) => AbortSignal.any([signal, AbortSignal.timeout(20000)]);

/** Create a page that searches by a prefix, written as it is shown. `render(found, db)` shows the rows. */
export function searchPage(name, title, noun, render, hint = "Prefix") {
  return (page, parameters, signal) => {
    const db = parameters.get("db") ?? "", prefix = parameters.get("prefix") ?? "";
    const input = h("input", { id: "prefix", type: "search", placeholder: hint, "aria-label": hint, value: prefix, spellcheck: false, autocomplete: "off" });
    const select = h("select", { id: "db", "aria-label": "Database", onchange: () => form.requestSubmit() },
      Array.from({ length: DATABASES }, (_, each) => h("option", { value: each || "", selected: each === Number(db) ? "" : null }, `Database ${each}`)));
    const form = h("form", { role: "search", onsubmit: (event) => {
      event.preventDefault();
      go(link(name, { db: select.value, prefix: input.value }));
    } }, input, select, h("button", { id: "search" }, "Search"));

    async function load(start, progress) {
      const found = { rows: [], prefixes: [], cursor: start };
      let reply, requests = 0;
      do {
        reply = await api(`${name}?db=${Number(db)}&prefix=${encodeURIComponent(prefix)}&cursor=${found.cursor}`, within(signal));
        found.rows.push(...reply.rows);
        found.prefixes.push(...reply.prefixes);
        found.cursor = reply.cursor;
        progress(`Searching: ${Math.floor(100 * reply.searched)}%`);
      } while (found.cursor != null && found.rows.length < PAGE_ROWS / 2 && ++requests < SEARCH_REQUESTS_MAX);
      const isPartial = found.cursor != null, estimate = Number((found.rows.length / reply.searched).toPrecision(2));
      const nothing = isPartial ? `No ${noun}s so far. Next continues the search.`
        : `No ${start ? "more " : ""}${noun}s${prefix ? " with this prefix" : " in this database"}${reply.is_restricted ? ", or none that you may read" : ""}.`;
      let note = plural(reply.total ?? found.rows.length, noun);
      if (isPartial && reply.total == null) {
        note = !start && found.rows.length >= PAGE_ROWS / 2
          ? `${count(found.rows.length)} of about ${plural(estimate, noun)}, picked in hash order`
          : `${note} · ${Math.floor(100 * reply.searched)}% searched`;
      }
      return { content: found.rows.length ? render(found, db) : empty(nothing), cursor: found.cursor, note };
    }
    return pagedCard(page, [h("h2", title), form], load, signal);
  };
}

export const keysPage = searchPage("keys", "Keys", "key", ({ rows, prefixes }, db) => {
  const names = new Set(prefixes);
  return [
    names.size > 0 && h("p.prefixes", h("span.muted", "Narrow to"),
      [...names].slice(0, 12).map((prefix) => h("a.button", { href: link("keys", { db, prefix }) }, stored(prefix)))),
    table([["Key", "title wide"], "Type", ["Size", "number"], ["TTL", "number"], ["Value", "preview"]],
      rows.map((row) => [keyLink(row.key, db), row.type ?? NONE, sizeOf(row), ttl(row.ttl_ms), row.preview != null && stored(row.preview)])),
  ];
});

export const locksPage = searchPage("locks", "Locks and elections", "lock", ({ rows }) => {
  const named = ({ value, token }) => (value ? stored(value) : h("span.muted", `token ${token}`));
  return table([["Name", "title wide"], ["Holder", "wide"], ["Fencing token", "number"], ["Lease TTL", "number"], ["Waiters, in order", "wide"]],
    rows.map(({ name, holder, waiters, queued }) => [
      stored(name.text), holder ? named(holder) : h("span.muted", "being handed over"), holder?.token ?? NONE, ttl(holder?.lease_ms),
      waiters.length || queued
        ? h("ol", waiters.map((each) => h("li", named(each))), queued > 0 && h("li.more.muted", `and up to ${count(queued)} more`))
        : h("span.muted", "none"),
    ]));
});

export const streamsPage = searchPage("streams", "Streams", "stream", ({ rows }, db) => table(
  [["Stream", "title wide"], ["Entries", "number"], ["Group", "wide"], ["Consumers", "number"], ["Lag", "number"],
    ["Pending", "number"], "Last delivered"],
  rows.flatMap(({ key, length, groups, groups_omitted: omitted }) => {
    const remark = (text) => [h("span.muted", text), null, null, null, null];
    const lines = (groups ?? []).map((group) => [stored(group.name), count(group.consumers), group.lag == null ? "unknown" : count(group.lag),
      count(group.pending), stored(group.last_delivered)]);
    if (!lines.length || omitted) lines.push(remark(omitted ? `and ${count(omitted)} more` : groups ? "none" : "not permitted"));
    return lines.map((cells, place) => (place ? [null, null, ...cells] : [keyLink(key, db), count(length), ...cells]));
  })));

export function valuePage(page, parameters, signal) {
  const db = parameters.get("db") ?? "", key = parameters.get("key") ?? "", name = stored(readable(key));
  async function load(cursor) {
    const path = `value?db=${Number(db)}&key=${exact(key)}&cursor=${cursor}`;
    const { about, columns, rows, ...found } = await api(path, within(signal));
    update(name, about.key.text);
    const content = about.type === "string" ? h("pre.stored", rows[0][0])
      : table(columns.map((title, place) => [title, place === columns.length - 1 ? "wide rest" : "wide first"]), rows.map((row) => row.map((each) => cell(each, path, signal))));
    const exactly = found.expires_ms > 0 && new Date(found.expires_ms).getTime() ? `, at ${dateTime(found.expires_ms / 1000)}` : "";
    const expiry = about.ttl_ms >= 0 && about.ttl_ms != null && `expires in ${duration(about.ttl_ms / 1000)}${exactly}`;
    return { content, cursor: found.cursor, note: [about.type, sizeOf(about), expiry].filter(Boolean).join(" · ") };
  }
  return pagedCard(page, [h("h2", backLink("keys", db, "Keys"), " / ", name), databaseName(db)], load, signal);
}

export function slowPage(page, _parameters, signal) {
  async function load() {
    const { rows, failures, omitted, has_arguments: hasArguments } = await api("slow", within(signal));
    const when = (unixS) => (Date.now() / 1000 - unixS > 43200 ? dateTime : clock)(unixS);
    const took = (row) => [latency(row.duration_us / 1000), row.method_us != null && h("p.muted", `method: ${latency(row.method_us / 1000)}`)];
    const missing = Object.entries(failures).map(([node, reason]) => h("p.remark.text.warning", `The log of node ${node} is missing. ${reason}`));
    const content = [
      missing,
      Object.entries(omitted).map(([node, { count: number, read_max: most }]) =>
        h("p.remark.muted", `The list is cut: it lacks ${plural(number, "earlier command")} of node ${node}. `,
          most ? `This page reads only ${most}; SLOWLOG GET -1 returns as many as slowlog-max-len keeps.`
            : "Raise slowlog-max-len on that node to keep more.")),
      rows.length === 0 ? empty(`The ${missing.length ? "other" : "slow"} logs are empty. They list commands above slowlog-log-slower-than, by default 100 ms.`)
        : table([["Time", "title"], ["Duration", "number"], ["Command", "wide rest"], "Node", "Client"], rows.map((row) =>
          [when(row.unix_s), took(row), stored(row.words.join(" ")), row.node, h("bdi.muted", row.client)])),
    ];
    return { content, cursor: null, note: `Newest first${hasArguments ? "" : " · arguments need permission to read all keys"}` };
  }
  return pagedCard(page, h("h2", "Slow commands"), load, signal);
}
