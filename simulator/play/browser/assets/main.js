// The controls, and the loop that asks the session for the next moments and draws them.
//
// The page has no model of Raft. While it runs, it asks for what it can show in a tenth of a second, so the session is
// hardly ahead of the picture, and a click applies to what is shown. But a command has run to its end when its film
// begins. So a click during that film only shows the end, where the next click will act.

import { clientCard, messageCard, nodeCard } from "./cards.js";
import { $, html, redraw, say } from "./dom.js";
import { Film } from "./film.js";
import { drawActors, drawLesson, drawLogs, drawStates, drawTranscript } from "./panels.js";
import { draft } from "./requests.js";
import { drawRing, isUp } from "./ring.js";

const SPEEDS = [0.25, 0.5, 1, 2, 4];
const TICK_S = 0.08, POLL_MS = 200;

let reply, film;
let isRunning = false; // time passes without a command
let isReplaying = false; // the film is that of a command, not of running
let isFrozen = false; // that film is paused
let hasSkipped = false; // a click has shown the end of that film, instead of acting
let speed = 1, selected = "", flight = null, opened = "";
let queue = Promise.resolve(), unanswered = 0, awaited = "", askedAt = 0, drawnAt = 0;

const page = {
  // Returns whether the command was sent.
  command: (line) => {
    hasSkipped = isInCommand();
    if (hasSkipped) showEnd();
    else send({ command: line, is_click: true });
    return !hasSkipped;
  },
  close: () => { selected = ""; flight = null; hasSkipped = false; },
  open: (name) => { page.close(); opened = name; },
  get isReal() { return reply.real; },
  get forms() { return reply.forms; },
};

function showEnd() {
  if (isInCommand()) film.seek(Infinity);
  draw();
}

function send(request) {
  page.close();
  ask(request);
}

// Sends a request after all earlier ones.
function ask(request) {
  unanswered += 1;
  queue = queue.then(async () => {
    awaited = request.command ?? "";
    const command = request.command?.toWellFormed?.() ?? request.command;
    const body = JSON.stringify({ ...request, command, starts: reply?.starts, seen: reply?.blocks.at(-1).number });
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
  const isPoll = !Object.keys(request).length, isSame = next.blocks.at(-1).number === reply?.blocks.at(-1).number;
  const isStart = next.starts !== reply?.starts, isOwnStart = request.is_first || request.lesson !== undefined;
  if (isPoll && isSame && !isStart && !film.isOver) return; // nothing has happened at the prompt, so the paused film stays
  if (reply) drawTranscript(reply, null);
  if (isStart) isRunning = !next.lesson && (isOwnStart || isRunning);
  reply = next;
  film = new Film(reply, request.run && !isStart && !reply.real && film);
  isReplaying = !request.run;
  isFrozen = false;
  flight &&= film.flights.find(({ id }) => id === flight.id) ?? { ...flight, drop: null };
  if (request.is_first) resume();
  draw();
}

// The session knows the run and the lesson. Only the tab knows where its film stands, and keeps that over a reload.
window.onpagehide = () => film && storage()?.setItem(location.hash, JSON.stringify({
  isRunning, isReplaying, isFrozen, speed, selected, flight, opened, now: film.now, seen: reply.blocks.at(-1).number,
  starts: reply.starts,
}));

function storage() {
  try {
    return sessionStorage;
  } catch {
    return null; // the browser blocks cookies
  }
}

function resume() {
  const isReturn = performance.getEntriesByType("navigation")[0]?.type !== "navigate";
  const kept = isReturn && JSON.parse(storage()?.getItem(location.hash) ?? null);
  if (kept) ({ speed, opened } = kept);
  if (kept?.starts === reply.starts) ({ isRunning } = kept);
  const isUnchanged = kept?.starts === reply.starts && kept.seen === reply.blocks.at(-1).number;
  if (isUnchanged) ({ isReplaying, isFrozen, selected, flight } = kept);
  film.seek(isUnchanged ? kept.now : Infinity);
}

const isInCommand = () => isReplaying && !film.isOver;
const isMoving = () => !reply.over && (isRunning || isInCommand()) && !isFrozen;

function frame(now) {
  const seconds = Math.min(0.25, (now - drawnAt) / 1000);
  drawnAt = now;
  requestAnimationFrame(frame);
  if (!film) return;
  const isHeld = isFrozen || Boolean(selected) || $("menu").open;
  if (reply.real) film.advance(seconds);
  else if (!(isReplaying && isHeld)) film.advance(seconds * speed);
  if (!unanswered && isRunning && !isHeld && !reply.real && !reply.over) {
    if (film.endsWithin(isReplaying ? 0 : speed * TICK_S / 2)) ask({ run: film.rate(film.end) * speed * TICK_S });
  } else if (!unanswered && (film.isOver || isHeld) && now - askedAt > (reply.real ? POLL_MS / 3 : POLL_MS)) ask({});
  draw();
}

function draw() {
  const { state } = film;
  document.body.classList.toggle("real", reply.real);
  document.body.classList.toggle("opened", Boolean(opened));
  drawRing(film, selected || opened, Boolean(reply.forms));
  drawLogs(state);
  if (state.states) drawStates(state.states);
  drawTranscript(reply, state.said, state.growing);
  const { profile } = state;
  if (profile) redraw($("rules"), profile, () => [html("b", {}, `Rules: ${profile.name}`), profile.rules]);
  if (opened) drawActors(opened, film.delivered(opened));
  if (reply.lesson) drawLesson(reply.lesson, isInCommand() && reply.blocks.at(-1).command);
  say($("next").firstChild, reply.next || "The end");
  $("next").disabled = !reply.next;
  const shown = {
    card: selected, actors: opened, lesson: reply.lesson, intro: !reply.lesson && !reply.forms, heal: state.cut.length,
    strayed: reply.lesson?.strayed, picker: reply.lessons.length, skipped: hasSkipped, states: state.states,
    unsent: !isMoving() && film.flying().some((each) => each.unsent),
  };
  for (const [id, isShown] of Object.entries(shown)) $(id).hidden = !isShown;
  $("card").className = flight ? "message" : "";
  $("card").dataset.operation = draft.operation;
  const node = state.nodes.find(({ name }) => name === selected);
  redraw($("card"), [selected, flight?.drop, node?.state, node?.role === "leader", state.cut], () =>
    (flight ? messageCard(flight, page) : node ? nodeCard(selected, state, page) : selected && clientCard(page)));
  say($("picker").firstChild, reply.chosen ? `Lesson: ${reply.chosen}` : "Lessons");
  redraw($("lessons"), [reply.lessons, reply.chosen], () => ["", ...reply.lessons].map((lesson, at) =>
    html("button", { value: lesson, "aria-current": lesson === reply.chosen, onclick: () => send({ lesson }) },
      lesson ? `${at}. ${lesson}` : "free play")));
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
  hasSkipped = false;
  draw();
}

const stopWith = (request) => { isRunning = false; send(request); };
const changeSpeed = (by) => () => { speed = SPEEDS[SPEEDS.indexOf(speed) + by] ?? speed; };

$("run").onclick = () => {
  const wasMoving = isMoving();
  page.close();
  isRunning = !wasMoving && !(isFrozen && reply.lesson); // in a lesson, only the paused command goes on
  isFrozen = wasMoving && isInCommand();
};
$("step").onclick = () => {
  const node = film.state.nodes.find((each) => each.name === opened && isUp(each))?.name;
  if (!isInCommand()) return stopWith({ command: node ? `step actors until "${node}'s"` : "step" });
  page.close();
  film.step(node); // the session has already run the whole command
  isRunning = false;
  isFrozen = !film.isOver;
};
$("undo").onclick = () => stopWith({ command: "undo" });
$("slower").onclick = changeSpeed(-1);
$("faster").onclick = changeSpeed(1);
$("heal").onclick = () => page.command("heal &");
// The second click of a double click leaves neither a part without commands nor the lesson, as nobody has read them.
$("next").onclick = ({ detail: clicks }) => {
  if (clicks < 2) stopWith({ next: true });
  else queue.then(() => reply.lesson?.commands.length && reply.next === "Next" && stopWith({ next: true }));
};
$("shut").onclick = () => page.open("");
$("picker").onclick = () => {
  $("menu").showModal();
  $("lessons").querySelector("[aria-current]").focus();
};
$("menu").onclick = ({ target }) => { if (target === $("menu")) target.close(); }; // a click beside it
$("menu").onkeydown = ({ key, target }) => {
  ({ ArrowUp: target.previousElementSibling, ArrowDown: target.nextElementSibling })[key]?.focus();
};
$("line").oninput = showEnd; // where the typed command will act
$("prompt").onsubmit = (event) => {
  event.preventDefault();
  send({ command: $("line").value });
  $("line").value = "";
};
$("ring").onpointerdown = ({ target }) => {
  const { node, flight: id } = target.closest("[data-node], [data-flight]")?.dataset ?? {};
  if (film) select(node ?? id ?? "", film.flights.find((each) => each.id === id));
};

document.onkeydown = (event) => {
  const key = { "=": "+" }[event.key] ?? event.key.toLowerCase(), digit = event.code.match(/^Digit(\d)$/)?.[1];
  if (!film || $("menu").open || event.ctrlKey || event.metaKey || event.altKey) return;
  const isTyping = event.target.matches("input, select");
  if (isTyping ? key !== "escape" : key === " " && event.target.matches("button, summary")) return;
  const wanted = event.shiftKey && digit && selected ? `shift ${digit}` : key;
  const control = [...document.querySelectorAll("[data-key]")]
    .find((each) => each.dataset.key === wanted && each.offsetParent);
  const flying = film.flying(), node = /^\d$/.test(key) && film.state.nodes[key];
  if (isTyping) event.target.blur();
  else if (control?.matches("button")) control.click();
  else if (control) {
    control.focus();
    control.select?.();
  } else if (node) select(node.name);
  else if (key === "p" || key === "g") {
    draft.operation = key === "p" ? "put" : "get";
    select("client");
  } else if (key === "escape") page.open("");
  else if (key === "m" && flying.length) {
    const next = flying[(flying.findIndex(({ id }) => id === selected) + 1) % flying.length];
    select(next.id, next);
  } else return;
  event.preventDefault();
};
// Only the keyboard gives a button the focus, so that Space still pauses after a click.
document.onmousedown = (event) => {
  if (!event.target.closest("button, summary")) return;
  event.preventDefault();
  document.activeElement.blur();
};
new ResizeObserver(() => { $("transcript").scrollTop = $("transcript").scrollHeight; }).observe($("transcript"));
window.onhashchange = () => location.reload();

// For tests and pictures: resolves when all requests are answered, and shows the end of the film.
window.viewer = { finish: async () => { await queue; film.seek(Infinity); draw(); } };

ask({ is_first: true });
requestAnimationFrame(frame);
