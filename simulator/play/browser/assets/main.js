// The controls, and the loop that asks the session for the next moments and draws them.
//
// The page has no model of Raft. While it runs, it asks for what it can show in a tenth of a second, so the session is
// hardly ahead of the picture, and a click applies to what is shown.

import { clientCard, messageCard, nodeCard } from "./cards.js";
import { $, html, redraw, say } from "./dom.js";
import { Film } from "./film.js";
import { drawActors, drawLesson, drawLogs, drawTranscript, partsOf } from "./panels.js";
import { drawRing } from "./ring.js";

const SPEEDS = [0.25, 0.5, 1, 2, 4];
const TICK_S = 0.08, POLL_MS = 200;

let reply, film, parts = [];
let isRunning = false; // time passes without a command
let isReplaying = false; // the film is that of a command, not of running
let isFrozen = false; // that film is paused
let speed = 1, selected = "", flight = null, opened = "";
let readUpTo = -1; // the position in the lesson at which the reader has gone on to the next text
let queue = Promise.resolve(), nexts = queue, unanswered = 0, awaited = "", askedAt = 0, drawnAt = 0;

const page = {
  command: (line) => { page.close(); ask({ command: line.toWellFormed?.() ?? line }); },
  close: () => { selected = ""; flight = null; },
  open: (name) => { page.close(); opened = name; if (film.isOver) ask({}); },
  get isReal() { return reply.real; },
};

// Sends a request after all earlier ones.
function ask(request) {
  unanswered += 1;
  queue = queue.then(async () => {
    awaited = request.command ?? "";
    const body = JSON.stringify({ ...request, opened, seen: reply?.blocks.at(-1)?.number ?? 0 });
    const headers = { "X-Token": location.hash.slice(1) };
    const response = await fetch("/", { method: "POST", headers, body }).catch(() => null);
    if (!response) return end("The session has ended. Start typed-raft play --browser again.");
    if (response.status === 403) return end("Open the whole address that typed-raft play has printed.");
    if (response.ok) receive(await response.json(), request);
    awaited = "";
    unanswered -= 1;
    askedAt = performance.now();
  });
}

function end(text) {
  say($("ended"), text);
  $("ended").hidden = false;
}

function receive(next, request) {
  if (reply) drawTranscript(reply, null);
  if (next.lesson.name !== reply?.lesson.name || request.lesson !== undefined) {
    parts = partsOf(next.lesson.lines);
    readUpTo = -1;
    isRunning = !parts.length;
  }
  reply = next;
  film = new Film(reply, request.run && !reply.real && film);
  isReplaying = !request.run;
  isFrozen = false;
  flight &&= film.flights.find(({ id }) => id === flight.id) ?? { ...flight, drop: null };
  draw();
}

const isMoving = () => !reply.over && (isRunning || (isReplaying && !film.isOver)) && !isFrozen;

function frame(now) {
  const seconds = Math.min(0.25, (now - drawnAt) / 1000);
  drawnAt = now;
  requestAnimationFrame(frame);
  if (!film) return;
  const isHeld = isFrozen || Boolean(selected);
  if (reply.real) film.advance(seconds);
  else if (!(isReplaying && isHeld)) film.advance(seconds * speed);
  if (!unanswered && isRunning && !isHeld && !reply.real && !reply.over) {
    if (film.endsWithin(isReplaying ? 0 : speed * TICK_S / 2)) ask({ run: film.rate(film.end) * speed * TICK_S });
  } else if (!unanswered && film.isOver && now - askedAt > (reply.real ? POLL_MS / 3 : POLL_MS)) ask({});
  draw();
}

// The part of the lesson to show. Its text stays until the reader goes on, so that it matches the picture.
function shownPart() {
  const { position } = reply.lesson, coming = parts.findIndex(({ commands }) => commands.includes(position));
  const done = parts.findLastIndex(({ commands }) => commands[0] < position);
  return done >= 0 && readUpTo !== position ? done : coming >= 0 ? coming : parts.length - 1;
}

// The label and the action of the lesson's button.
function nextAction() {
  const { lines, position } = reply.lesson, shown = shownPart(), { commands, sequel } = parts[shown];
  if (commands.includes(position)) return ["Next", () => stopWith(lines[position])];
  if (shown < parts.length - 1) return ["Next", () => { readUpTo = position; film.advance(Infinity); }];
  return reply.lessons.includes(sequel) ? ["Next lesson", () => startLesson(sequel)] : ["The end"];
}

function startLesson(name) {
  page.close();
  ask({ lesson: name });
}

function draw() {
  const { state } = film;
  document.body.classList.toggle("real", reply.real);
  document.body.classList.toggle("opened", Boolean(opened));
  drawRing(film, selected || opened);
  drawLogs(state);
  drawTranscript(reply, state.said, state.growing);
  const { profile } = state;
  if (profile) redraw($("rules"), profile, () => [html("b", {}, `Rules: ${profile.name}`), profile.rules]);
  if (opened) drawActors(opened, state.actors);
  if (parts.length) {
    drawLesson(reply.lesson, parts, shownPart());
    const [label, action] = nextAction();
    say($("next").firstChild, label);
    $("next").disabled = !action;
  }
  const shown = {
    card: selected, actors: opened, lesson: parts.length, intro: !parts.length, heal: state.cut.length,
    strayed: reply.lesson.strayed, picker: reply.lessons.length,
    unsent: !isMoving() && film.flying().some((each) => each.unsent),
  };
  for (const [id, isShown] of Object.entries(shown)) $(id).hidden = !isShown;
  $("card").className = flight ? "message" : "";
  const node = state.nodes.find(({ name }) => name === selected);
  redraw($("card"), [selected, flight?.drop, node?.state, node?.role === "leader", state.cut], () =>
    (flight ? messageCard(flight, page) : node ? nodeCard(selected, state, page) : selected && clientCard(page)));
  if (redraw($("lessons"), [reply.lessons, reply.lesson.name], () => ["", ...reply.lessons].map((name, at) =>
    html("option", { value: name }, name ? `${at}. ${name}` : "free play")))) $("lessons").value = reply.lesson.name;
  say($("run").firstChild, isMoving() ? "❚❚ Pause" : "▶ Run");
  say($("speed"), `speed ${speed}×`);
  say($("needed"), String(Math.floor(state.nodes.length / 2) + 1));
  say($("highest"), String(state.nodes.length - 1));
  say($("clock"), `${reply.real ? "real time " : ""}${film.now.toFixed(reply.real ? 1 : 3)} s`);
  const pace = selected || !isMoving() ? "❚❚ time is paused"
    : !isRunning ? "finishing the command" : film.flying().length ? "slow motion" : "";
  say($("pace"), reply.real ? awaited && `${awaited} …` : pace);
  $("undo").disabled = !reply.last;
  $("undo").title = `Take back: ${reply.last}`;
  if (reply.over) end("The run has ended early; the transcript says why. Enter in the terminal shows the checks.");
}

function select(name, message = null) {
  selected = name;
  flight = message;
  draw();
}

const stopWith = (line) => { isRunning = false; page.command(line); };
const changeSpeed = (by) => () => { speed = SPEEDS[SPEEDS.indexOf(speed) + by] ?? speed; };

$("run").onclick = () => {
  const wasMoving = isMoving();
  page.close();
  isRunning = !wasMoving && !(isFrozen && parts.length); // in a lesson, only the paused command goes on
  isFrozen = wasMoving && isReplaying && !film.isOver;
};
$("step").onclick = () => stopWith(opened ? "step actors" : "step");
$("undo").onclick = () => stopWith("undo");
$("slower").onclick = changeSpeed(-1);
$("faster").onclick = changeSpeed(1);
$("heal").onclick = () => page.command("heal &");
$("next").onclick = () => { nexts = nexts.then(() => queue).then(() => nextAction()[1]?.()); };
$("shut").onclick = () => page.open("");
$("lessons").onchange = ({ target }) => { startLesson(target.value); target.blur(); };
$("prompt").onsubmit = (event) => {
  event.preventDefault();
  page.command($("line").value);
  $("line").value = "";
};
$("ring").onpointerdown = ({ target }) => {
  const { node, flight: id } = target.closest("[data-node], [data-flight]")?.dataset ?? {};
  if (film) select(node ?? id ?? "", film.flights.find((each) => each.id === id));
};

document.onkeydown = (event) => {
  const key = { "=": "+" }[event.key] ?? event.key.toLowerCase(), digit = event.code.match(/^Digit(\d)$/)?.[1];
  if (!film || event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target.matches("input, select") && key !== "escape") return;
  const wanted = event.shiftKey && digit && selected ? `shift ${digit}` : key;
  const control = [...document.querySelectorAll("[data-key]")]
    .find((each) => each.dataset.key === wanted && each.offsetParent);
  const flying = film.flying(), node = /^\d$/.test(key) && film.state.nodes[key];
  if (event.target.matches("input, select")) event.target.blur();
  else if (control) control.matches("button") ? control.click() : control.focus();
  else if (node) select(node.name);
  else if (key === "p" || key === "g") select("client");
  else if (key === "escape") page.open("");
  else if (key === "m" && flying.length) {
    const next = flying[(flying.findIndex(({ id }) => id === selected) + 1) % flying.length];
    select(next.id, next);
  } else return;
  event.preventDefault();
};
document.onkeyup = (event) => { if (event.key === " " && event.target.matches("button")) event.preventDefault(); };
new ResizeObserver(() => { $("transcript").scrollTop = $("transcript").scrollHeight; }).observe($("transcript"));
window.onhashchange = () => location.reload();

// For tests and pictures: resolves when all requests are answered, and shows the end of the film.
window.viewer = { finish: async () => { await nexts; await queue; film.advance(Infinity); draw(); } };

ask({});
requestAnimationFrame(frame);
