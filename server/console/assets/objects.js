// The pages of replicated objects: their list, one object with its fields and timers, and the entries of a map.

import { backLink, cell, databaseName, empty, exact, pagedCard, readable, searchPage, stored, within } from "./data.js";
import { api, go, h, link, table, update } from "./dom.js";
import { NONE, count, dateTime, plural } from "./format.js";

const SEARCH_REQUESTS_MAX = 20;

const linked = (page, db, key, content, more = {}) => (key.id == null ? content : h("a", { href: link(page, { db, key: key.id, ...more }) }, content));
const title = (about) => stored(`${about.class_name} ${about.name}`);
const objectsLink = (db) => backLink("objects", db, "Objects");
const when = (unixMs) => (unixMs ? dateTime(unixMs / 1000) : NONE);

export const objectsPage = searchPage("objects", "Objects", "object", ({ rows }, db) => table(
  [["Name", "title wide"], "Class", ["Pending timers", "number"], ["Failed timers", "number"]],
  rows.map((row) => [linked("object", db, row.key, stored(row.name)), stored(row.class_name), count(row.pending),
    row.failed ? h("strong.text.bad", count(row.failed)) : count(row.failed)])), "Start of a name or class");

function timers(name, total, rows, timeTitle, timeOf, shown) {
  const error = (row) => (row.traceback ? h("details", h("summary", shown(row.error)), shown(row.traceback)) : row.error && shown(row.error));
  return rows.length > 0 && [
    h("h3.remark", name, h("span.muted", ` · ${total > rows.length ? `the first ${rows.length} of ` : ""}${count(total)}`)),
    table([[timeTitle, "title"], "Command", ["Arguments", "wide"], ["Failed attempts", "number"], ["Last error", "wide"], ["ID", "wide"]],
      rows.map((row) => [when(timeOf(row)), stored(row.method), shown(row.arguments), count(row.attempts), error(row) || NONE, h("bdi.muted", row.id)])),
  ];
}

export function objectPage(page, parameters, signal) {
  const db = parameters.get("db") ?? "", key = parameters.get("key") ?? "", name = h("span", stored(readable(key)));
  const path = `object?db=${Number(db)}&key=${exact(key)}`, shown = (content) => cell(content, path, signal);
  async function load() {
    const { about, fields, pending, failed, is_partial: isPartial } = await api(path, within(signal));
    update(name, title(about));
    const contents = (row) => (row.key == null ? shown(row.value) : row.size == null ? h("span.muted", "not permitted")
      : linked("entries", db, row.key, plural(row.size, "entry", "entries"), { field: row.name }));
    const content = [
      fields.length ? table([["Field", "title"], "Kind", ["Value", "wide rest"]], fields.map((row) => [stored(row.name), row.kind, contents(row)]))
        : empty("No field is stored."),
      isPartial && h("p.remark.text.warning", "The search for this object's fields was cut short, so it may have more."),
      timers("Failed timers", about.failed, failed, "Was due", (row) => row.due_ms, shown),
      timers("Pending timers", about.pending, pending, "Next attempt", (row) => row.next_ms, shown),
    ];
    const note = about.pending == null ? "Timers: not permitted" : `${plural(about.pending, "pending timer")} · ${count(about.failed)} failed`;
    return { content, cursor: null, note };
  }
  return pagedCard(page, [h("h2", objectsLink(db), " / ", name), databaseName(db)], load, signal);
}

export function entriesPage(page, parameters, signal) {
  const [db, key, field, search] = ["db", "key", "field", "search"].map((each) => parameters.get(each) ?? ""), owner = h("span");
  const input = h("input", { id: "entry", type: "search", placeholder: "Key, or part of it", "aria-label": "Key", value: search, spellcheck: false, autocomplete: "off" });
  const form = h("form", { role: "search", onsubmit: (event) => {
    event.preventDefault();
    go(link("entries", { db, key, field, search: input.value }));
  } }, input, h("button", { id: "search" }, "Search"));

  async function load(start, progress) {
    const rows = [];
    let reply = { cursor: start }, requests = 0, path;
    do {
      path = `entries?db=${Number(db)}&key=${exact(key)}&search=${encodeURIComponent(search)}&cursor=${reply.cursor}`;
      reply = await api(path, within(signal));
      rows.push(...reply.rows);
      progress("Searching…");
    } while (reply.cursor != null && !rows.length && ++requests < SEARCH_REQUESTS_MAX);
    update(owner, linked("object", db, reply.about.key, title(reply.about)));
    const nothing = reply.cursor != null ? "No entries so far. Next continues the search." : `No ${start ? "more " : ""}entries${search ? " with such a key" : ""}.`;
    const content = rows.length ? table([["Key", "wide first"], ["Value", "wide rest"]], rows.map((row) => row.map((each) => cell(each, path, signal)))) : empty(nothing);
    const order = reply.is_sorted ? ", in the order of their keys" : start || reply.cursor != null ? ", picked in hash order" : "";
    return { content, cursor: reply.cursor, note: `${count(rows.length)} of ${plural(reply.size, "entry", "entries")}${order}` };
  }
  return pagedCard(page, [h("h2", objectsLink(db), " / ", owner, " / ", stored(field || readable(key))), databaseName(db), form], load, signal);
}
