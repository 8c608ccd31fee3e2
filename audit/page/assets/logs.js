// The replicas' logs at one moment, as in Figure 7 of the Raft paper: a box per entry, with its term.

const ENTRY_WIDTH = 30;
const LOG_MARGINS = 330;

/** Return the moment that the logs show: the pinned record or, without one, the right edge of the view. */
function momentOf({ model, view, pinned }) {
  const position = pinned ? recordOf(model, pinned) : Infinity;
  const isFault = pinned && model.lanes[model.records.lane[position]] === NETWORK; // its effects follow in the same instant
  return { position: isFault ? Infinity : position, time: pinned ? model.records.time[position] : Math.min(view.to, model.end) };
}

function hasHappened({ records }, i, { time, position }) {
  return records.time[i] < time || (records.time[i] === time && i <= position);
}

/** Replay the log changes up to `moment`. Each log has runs of entries; `focus` is the index that changed last. */
function logsAt(model, moment) {
  const logs = model.lanes.map(() => ({ runs: [], last: 0, commit: 0 }));
  let focus = 0;
  for (const change of model.logs) {
    if (!hasHappened(model, change.position, moment)) break;
    const log = logs[model.records.lane[change.position]];
    if (change.first !== NONE) {
      while (log.runs.length && log.runs.at(-1).first >= change.first) log.runs.pop();
      if (change.last >= change.first) log.runs.push(change);
      log.last = change.last;
    }
    if (change.commit !== NONE) log.commit = change.commit;
    focus = change.position === moment.position ? Math.max(change.last, change.commit) : 0;
  }
  return { logs, focus: focus || Math.max(...logs.map((log) => Math.max(log.last, log.commit))) };
}

/** Return a replica's role at `moment`, or how its process has ended. */
function roleAt(model, lane, moment) {
  const band = model.bands.findLast((each) => each.lane === lane && hasHappened(model, each.first, moment));
  if (!band) return { text: "", colour: "transparent" };
  const ending = model.endings.find((each) => each.lane === lane && each.last === band.last);
  const isGone = (ending?.how === "killed" || ending?.how === "failed") && hasHappened(model, ending.last, moment);
  const role = model.roles[band.role];
  return isGone ? { text: ending.how, colour: "transparent" } : { text: `${role.replace("_", "-")} · ${band.term}`, colour: roleColour(role) };
}

/** Rebuild the table of logs if its moment or width has changed, or if the slider has chosen a `first` index. */
function showLogs(app, first) {
  const { model } = app;
  const table = document.getElementById("logs");
  if (!model.logs.length || table.hidden) return;
  const moment = momentOf(app);
  const columns = Math.max(Math.floor((table.clientWidth - LOG_MARGINS) / ENTRY_WIDTH), 4);
  const key = `${moment.time} ${moment.position} ${columns}`;
  if (key === app.logsKey && !first) return;
  app.logsKey = key;
  const { logs, focus } = logsAt(model, moment);
  const firstMax = Math.max(Math.max(...logs.map((log) => log.last)) - columns + 1, 1);
  const from = first ?? Math.min(Math.max(focus - columns + 3, 1), firstMax);
  const indexes = Array.from({ length: columns }, (_, column) => from + column);
  const rows = logs.flatMap((log, lane) => (model.lanes[lane] === NETWORK ? [] : [logRow(app, log, lane, indexes, moment)]));
  const every = String(indexes.at(-1)).length > 4 ? 5 : 1;
  const numbers = indexes.map((index) => element("span", { class: "index" }, index % every ? "" : String(index)));
  table.replaceChildren(element("div", { class: "log" }, element("span", { class: "whose" }, `logs at ${timeText(moment.time)}`), ...numbers), ...rows);
  Object.assign(document.getElementById("logs-first"), { max: firstMax, value: from, hidden: firstMax === 1 });
}

function logRow(app, log, lane, indexes, moment) {
  const role = roleAt(app.model, lane, moment);
  const label = element("span", { class: "role" }, role.text);
  label.style.background = role.colour;
  const name = element("span", { class: "whose" }, element("b", {}, app.model.lanes[lane]), label);
  const facts = element("span", { class: "ends" }, `commit ${log.commit}, last ${log.last}`);
  return element("div", { class: "log", "data-log": app.model.lanes[lane] }, name, ...indexes.map((index) => entryBox(app, log, index, moment)), facts);
}

/** Build the box of one entry: filled if committed, outlined if not. A click pins the record that appended it. */
function entryBox(app, log, index, moment) {
  if (index > log.last) return element("span", { class: "index" });
  const found = log.runs.findLast((each) => each.first <= index);
  const run = found && index <= found.last && found.term ? found : null;
  const state = index <= log.commit ? "committed" : "uncommitted";
  const title = `index ${index}, ${run ? `term ${run.term}` : "from a snapshot or before this page begins"}, ${state}`;
  const marks = `${index === log.commit ? " commit" : ""}${run?.position === moment.position ? " new" : ""}`;
  const box = element("button", { type: "button", class: `entry ${state}${marks}`, title, tabindex: -1, onclick: () => run && goTo(app, run.position) }, run ? shortTerm(run.term) : "·");
  box.style.setProperty("--term", termColour(run?.term ?? 0));
  return box;
}

/** Return a term that fits into a box. The store skips terms, so a long one is shown by its last digits. */
function shortTerm(term) {
  return term < 1000 ? String(term) : `…${String(term).slice(-2)}`;
}

function handleLogs(app) {
  const [table, toggle, slider] = ["logs", "logs-toggle", "logs-first"].map((id) => document.getElementById(id));
  table.hidden = toggle.hidden = !app.model.logs.length;
  slider.addEventListener("input", () => showLogs(app, Number(slider.value)));
  toggle.addEventListener("click", () => {
    table.hidden = slider.hidden = !table.hidden;
    toggle.setAttribute("aria-expanded", String(!table.hidden));
    app.logsKey = "";
    redraw(app);
  });
}
