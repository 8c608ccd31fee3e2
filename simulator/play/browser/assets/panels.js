// The panels beside the ring: the logs, the machine's states, the transcript, the lesson, and the actors of one node.

import { $, html, redraw, say, termColour } from "./dom.js";
import { isUp } from "./ring.js";

const COLUMNS_MIN = 4, COLUMNS_MAX = 50;
const SIGNS = { done: "✓ ", missed: "✗ ", refused: "✗ ", playing: "▶ " };
const ACTORS = {
  network: "network", socket_reader: "Socket Reader", election_timer: "Election Timer", consensus: "Consensus",
  log_store: "Log Store", replicator: "Replicators", state_machine: "State Machine",
};

// Text with `commands` in backquotes. It is not for the transcript, whose values may contain backquotes.
const worded = (text) => text.split(/`([^`]*)`/).map((part, at) => (at % 2 ? html("code", {}, part) : part));

export function drawLogs(state) {
  const logs = state.nodes.map(({ name }) => state[`log ${name}`] ?? []);
  // The indexes of a single leader are drawn at the entries. Of several leaders, each has a column.
  const { progress = [] } = state, columns = progress.length > 1 ? progress : [];
  const followers = progress.length === 1 ? progress[0][1] : {}, nexts = Object.values(followers).map(([next]) => next);
  const last = Math.max(columns.length ? 1 : COLUMNS_MIN, ...nexts, ...logs.map((log) => log.at(-1)?.[0] ?? 0));
  const count = Math.min(last, COLUMNS_MAX);
  const indexes = Array.from({ length: count }, (_, at) => last - count + 1 + at);
  const marks = state.nodes.map((node) => (!isUp(node) ? "off" : node.role === "leader" ? "leader" : ""));
  // An index before the first column is marked at the node's name.
  const pointers = (name, isHere) => {
    const [next, match] = followers[name] ?? [];
    return { "data-next": isHere(next) && next, "data-match": isHere(match) && match };
  };
  const cell = (text, attributes) => {
    if (!text) return html("td", attributes);
    const [, mark, term, write] = text.match(/^(.)t(\d+) (.*)$/s), isCommitted = mark === "*";
    const style = `--term: ${termColour(term)}`;
    return html("td", { class: isCommitted ? "entry committed" : "entry", style, ...attributes },
      html("b", {}, `t${term} `), write, isCommitted && " ✓");
  };
  // Until an index is committed, its heading counts the copies of its most common entry.
  const heading = (index) => {
    const texts = logs.flatMap((log) => log.filter(([at]) => at === index).map(([, text]) => text));
    if (!texts.length || texts.some((text) => text.startsWith("*"))) return String(index);
    const [most] = texts.map((text) => texts.filter((each) => each === text)).sort((a, b) => b.length - a.length);
    return [String(index), html("b", {}, `${most[0].split(" ")[1]} on ${most.length} of ${logs.length}`)];
  };
  const kept = ([next, match] = []) => html("td", { class: "kept" },
    next && [html("b", { class: "match" }, `match ${match}`), html("b", { class: "next" }, `next ${next}`)]);
  const isNew = redraw($("table"), [logs, marks, progress], () => html("table", {},
    html("tr", {}, html("th", {}, html("small", {}, "index")), indexes.map((index) => html("th", {}, heading(index))),
      columns.map(([leader]) => html("th", { class: "kept" }, `by ${leader}`))),
    state.nodes.map(({ name }, at) => {
      const log = new Map(logs[at]), sign = { leader: " ★", off: " ✕" }[marks[at]];
      return html("tr", { class: marks[at] }, html("th", pointers(name, (each) => each < indexes[0]), name, sign),
        indexes.map((index) => cell(log.get(index), pointers(name, (each) => each === index))),
        columns.map(([, known]) => kept(known[name])));
    })));
  const keeper = columns.length ? "Each leader" : progress.length && `Leader ${progress[0][0]}`;
  redraw($("progress"), keeper, () => (!keeper ? "Only a leader has nextIndex and matchIndex." : [
    `${keeper} keeps a `, html("b", { class: "match" }, "matchIndex"), " and a ",
    html("b", { class: "next" }, "nextIndex"), " for each follower.",
  ]));
  if (isNew) $("table").scrollLeft = $("table").scrollWidth;
}

// Nodes that have applied the same entries, and have the same state, share a row.
export function drawStates(states) {
  redraw($("copies"), states, () => [...Map.groupBy(states, ([, ...copy]) => JSON.stringify(copy)).values()].map((rows) => {
    const [[, applied, text]] = rows, names = rows.map(([name]) => name).join(", ");
    return [html("dt", {}, names, html("small", {}, text === null ? " down" : ` after entry ${applied}`)),
      text !== null && html("dd", {}, text)];
  }));
}

// Shows the blocks of a reply. Of the last one, only `said` lines have happened yet, unless that is null.
// `growing` are the last of those, with only the nodes that they apply to so far.
export function drawTranscript({ blocks, oldest }, said, growing = []) {
  const panel = $("transcript");
  for (const block of blocks) {
    const id = `block-${block.number}`;
    const lines = block !== blocks.at(-1) || said === null ? block.lines
      : [...block.lines.slice(0, said - growing.length), ...growing];
    const element = $(id) ?? panel.appendChild(html("div", { id, class: block.is_refused && "refused" }));
    const [command, events] = element.children.length ? element.children
      : [element.appendChild(html("p", { class: "command" })), element.appendChild(html("div", {}))];
    const isFirst = !command.textContent, hasCommand = say(command, block.command && `> ${block.command}`);
    const [name] = block.is_refused ? [] : block.command.toLowerCase().split(" ");
    const isHelp = name === "help" || name === "?", format = name === "status" || name === "logs" ? rowOf : lineOf;
    if (redraw(events, lines, () => (isHelp ? helpOf(lines) : lines.map(format))) || (hasCommand && isFirst)) {
      panel.scrollTop = isHelp ? element.offsetTop - panel.offsetTop : panel.scrollHeight;
    }
  }
  while (Number(panel.firstChild.id.split("-")[1]) < oldest) panel.firstChild.remove();
}

// A line of a table, unless it is a sentence below that.
const rowOf = (line) => (/\S {2}/.test(line) ? html("p", { class: "table" }, line) : lineOf(line));

// The help is laid out for a terminal. Here, its columns and sentences are wrapped to fit the panel.
function helpOf(lines) {
  return lines.join("\n").split(/\n(?=[ A-Z])/).map((paragraph) => {
    const [, usage, summary] = paragraph.match(/^ +(.*?) {2,}(.*)$/s) ?? [];
    return usage ? html("p", { class: "help" }, html("code", {}, usage), summary) : html("p", {}, worded(paragraph));
  });
}

function lineOf(line) {
  const [, at, text] = line.match(/^ *(-?\d+\.\d{3}) {2}(.*)$/s) ?? [];
  if (!at) return html("p", { class: "note" }, line);
  const isKey = / became LEADER | DELETED |^BROKEN/.test(text);
  const kind = /`: WRONG REPLY; |^(incorrect|duplicate)/.test(text) ? "wrong" : isKey ? "key" : "";
  return html("p", { class: `event ${kind}` }, html("time", {}, at), html("span", {}, text));
}

// `playing` is the command whose film is not over. While the reader has strayed, the text is folded away.
export function drawLesson({ title, part, text, exercise, commands, strayed }, playing) {
  const paragraphs = (texts) => texts.map((each) => html("p", {}, worded(each)));
  redraw($("title"), [title, part], () => [title, html("small", {}, part)]);
  redraw($("text"), [text, strayed], () => (!strayed ? paragraphs(text) : text.length > 0 && html("details", {},
    html("summary", {}, "The text for the run without your commands"), paragraphs(text))));
  redraw($("exercise"), exercise, () => paragraphs(exercise));
  const last = commands.findLastIndex(([, mark]) => mark === "done" || mark === "missed");
  const marked = commands.map(([line, mark], at) => [line, at === last && line === playing ? "playing" : mark]);
  redraw($("commands"), marked, () => marked.map(([line, mark]) => html("code", { class: mark }, SIGNS[mark], line)));
}

// A sequence diagram, with a column for each actor.
export function drawActors(name, deliveries) {
  const names = Object.keys(ACTORS);
  const column = (actor) => ((names.indexOf(actor.split("/")[0]) + 0.5) * 100) / names.length;
  say($("opened"), `Inside ${name}: its actors and their messages`);
  redraw($("lifelines"), 0, () => Object.values(ACTORS).map((each) => html("b", {}, each)));
  const isNew = redraw($("deliveries"), deliveries, () => deliveries.map(([, sender, receiver, kind, details]) => {
    const to = column(receiver), from = sender && column(sender) !== to ? column(sender) : to - 5;
    const left = Math.min(from, to), peer = `${sender} ${receiver}`.match(/\/(\w+)/)?.[1];
    const text = `${peer && receiver !== "network" ? `(${peer}) ` : ""}${details}`;
    const extent = `margin-left: ${left}%; width: ${Math.abs(to - from)}%`;
    return html("div", { class: "delivery", title: `${sender || "the runtime"} → ${receiver}: ${kind} ${details}` },
      html("p", { style: `margin-left: ${Math.min(left + 1, 58)}%` }, html("b", {}, kind), ` ${text}`),
      html("div", { class: to < from ? "arrow back" : "arrow", style: extent }));
  }));
  if (isNew) $("deliveries").scrollTop = $("deliveries").scrollHeight;
}
