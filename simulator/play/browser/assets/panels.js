// The panels beside the ring: the logs, the transcript, the lesson, and the actors of one node.

import { $, html, redraw, say, termColour } from "./dom.js";
import { isUp } from "./ring.js";

const COLUMNS_MIN = 4, COLUMNS_MAX = 50;
const ACTORS = {
  network: "network", socket_reader: "Socket Reader", election_timer: "Election Timer", consensus: "Consensus",
  log_store: "Log Store", replicator: "Replicators", state_machine: "State Machine",
};

// Text with `commands` in backquotes.
const worded = (text) => text.split(/`([^`]*)`/).map((part, at) => (at % 2 ? html("code", {}, part) : part));

export function drawLogs(state) {
  const logs = state.nodes.map(({ name }) => state[`log ${name}`] ?? []);
  const { leader, followers = {} } = state.progress ?? {}, nexts = Object.values(followers).map(([next]) => next);
  const last = Math.max(COLUMNS_MIN, ...nexts, ...logs.map((log) => log.at(-1)?.[0] ?? 0));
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
    return [`${index}: `, html("b", {}, `${most[0].split(" ")[1]} on ${most.length} of ${logs.length}`)];
  };
  const isNew = redraw($("table"), [logs, marks, followers], () => html("table", {},
    html("tr", {}, html("th", {}, html("small", {}, "index")), indexes.map((index) => html("th", {}, heading(index)))),
    state.nodes.map(({ name }, at) => {
      const log = new Map(logs[at]), sign = { leader: " ★", off: " ✕" }[marks[at]];
      return html("tr", { class: marks[at] }, html("th", pointers(name, (each) => each < indexes[0]), name, sign),
        indexes.map((index) => cell(log.get(index), pointers(name, (each) => each === index))));
    })));
  redraw($("progress"), [leader], () => (!leader ? "Only a leader has nextIndex and matchIndex." : [
    `Leader ${leader} keeps a `, html("b", { class: "match" }, "matchIndex"), " and a ",
    html("b", { class: "next" }, "nextIndex"), " for each follower.",
  ]));
  if (isNew) $("table").scrollLeft = $("table").scrollWidth;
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
    const isFirst = !command.textContent, isTable = /^(status|logs|help|\?)/i.test(block.command) && !block.is_refused;
    const hasCommand = say(command, block.command && `> ${block.command}`);
    if (redraw(events, lines, () => lines.map((line) => lineOf(line, isTable))) || (hasCommand && isFirst)) {
      panel.scrollTop = panel.scrollHeight;
    }
  }
  while (Number(panel.firstChild.id.split("-")[1]) < oldest) panel.firstChild.remove();
}

function lineOf(line, isTable) {
  const [, at, text] = line.match(/^ *(-?\d+\.\d{3}) {2}(.*)$/s) ?? [];
  if (!at) return html("p", { class: isTable ? "table" : "note" }, isTable ? line : worded(line));
  const isKey = / became LEADER | DELETED |^BROKEN/.test(text);
  const kind = /`: WRONG REPLY; |^(incorrect|duplicate)/.test(text) ? "wrong" : isKey ? "key" : "";
  return html("p", { class: `event ${kind}` }, html("time", {}, at), html("span", {}, worded(text)));
}

// Divides a lesson into parts, each with a text and the commands that follow it.
export function partsOf(lines) {
  const parts = [];
  lines.forEach((line, at) => {
    const isText = line.startsWith("#");
    if (line && (!parts.length || (isText && parts.at(-1).commands.length))) parts.push({ text: [], commands: [] });
    if (line && !isText) parts.at(-1).commands.push(at);
    else parts.at(-1)?.text.push(line.replace(/^#\s*/, ""));
  });
  return parts.map(({ text, commands }) => {
    const whole = text.join("\n");
    const [sentence, sequel] = whole.match(/The next lesson is: typed-raft play (\S+)/) ?? [""];
    return { paragraphs: whole.replace(sentence, "").trim().split(/\n{2,}/), commands, sequel };
  });
}

export function drawLesson({ name, lines, position }, parts, shown) {
  const isTitled = /^Lesson \d/.test(parts[0].paragraphs[0]), { paragraphs, commands } = parts[shown];
  const [title, source] = isTitled ? parts[0].paragraphs[0].split(/ \(|\)/) : [name];
  redraw($("title"), [title, shown], () => [title, html("small", {}, `${shown + 1}/${parts.length}`)]);
  const texts = isTitled && !shown ? paragraphs.with(0, source ?? "") : paragraphs;
  redraw($("text"), texts, () => texts.map((each) => html("p", {}, worded(each))));
  redraw($("commands"), [name, shown, position], () => commands.map((at) =>
    html("code", { class: at < position ? "done" : at === position && "offered" }, at < position && "✓ ", lines[at])));
}

// A sequence diagram, with a column for each actor.
export function drawActors(name, deliveries = []) {
  const names = Object.keys(ACTORS);
  const column = (actor) => ((names.indexOf(actor.split("/")[0]) + 0.5) * 100) / names.length;
  say($("opened"), `Inside ${name}: its actors and their messages`);
  redraw($("lifelines"), 0, () => Object.values(ACTORS).map((each) => html("b", {}, each)));
  const isNew = redraw($("deliveries"), deliveries, () => deliveries.map(([sender, receiver, kind, details]) => {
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
