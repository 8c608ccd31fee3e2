// Stepping and playing from event to event. The zoom follows the gaps between the steps.

const PLAY_MS = 700;
/** Milliseconds that playing allows for each character of a key event's caption. */
const READING_MS = 25;
/** Steps that are less than this many typical message latencies apart belong to one burst, such as an election. */
const BURST_FLIGHTS = 20;
const BURST_STEPS_MAX = 15;
const CAPTIONS_TRIED = 10;

/** Return the steps in time order: named events and log changes and, if chosen, messages. Filters apply. */
function stepsOf({ model, hidden }) {
  const { records, kinds } = model;
  const positions = new Set(model.logs.map((change) => change.position).filter((i) => records.form[i] !== FORM.opened));
  for (const { items } of model.eventGroups) {
    if (records.form[items[0]] === FORM.event && !hidden.events.has(kinds[records.kind[items[0]]])) items.forEach((i) => positions.add(i));
  }
  const things = [...positions].map((id) => ({ type: "record", id }));
  if (document.getElementById("step-messages").checked) {
    for (const { items } of shownMessageGroups({ model, hidden }, model.messageGroups)) items.forEach((id) => things.push({ type: "message", id }));
  }
  return things.map((thing) => ({ thing, position: recordOf(model, thing) })).sort((a, b) => inTimeOrder(records, a.position, b.position));
}

function stepsThroughAll() {
  return ["step-all", "step-messages"].some((id) => document.getElementById(id).checked);
}

/** Pin the next or previous step, counted from the pinned item or the edge of the view. Return false at the end. */
function step(app, direction) {
  const { model, view, pinned } = app;
  if (!stepsThroughAll() && model.story) return goToStoryEvent(app, app.storyPlace + direction);
  if (!stepsThroughAll() && app.keyEvents.length) return stepToKeyEvent(app, direction);
  const steps = (app.steps ??= stepsOf(app));
  let place = steps.findIndex(({ thing }) => thing.type === pinned?.type && thing.id === pinned?.id);
  if (place === NONE) {
    const moment = pinned || direction < 0 ? momentOf(app) : { time: view.from, position: NONE };
    place = steps.findLastIndex(({ position }) => hasHappened(model, position, moment)) + (direction < 0 ? 1 : 0);
  }
  const next = steps[place + direction];
  if (!next) return false;
  showBurst(view, steps, place + direction);
  revealLane(view, model.records.lane[next.position]);
  pin(app, next.thing);
  return true;
}

/** Zoom to the burst of steps around `place`, unless the view already shows that step at a similar scale. */
function showBurst(view, steps, place) {
  const { records, messages } = view.model;
  const timeOf = (at) => records.time[steps[at]?.position];
  const gap = messages.typical * BURST_FLIGHTS;
  let [first, last] = [place, place];
  while (place - first < BURST_STEPS_MAX && timeOf(first) - timeOf(first - 1) < gap) first--;
  while (last - place < BURST_STEPS_MAX && timeOf(last + 1) - timeOf(last) < gap) last++;
  const margin = Math.max((timeOf(last) - timeOf(first)) * 0.15, messages.typical * 3);
  const [from, to] = [timeOf(first) - margin, timeOf(last) + margin];
  const share = (timeOf(place) - view.from) / (view.to - view.from);
  if (share < 0.03 || share > 0.92 || view.to - view.from > (to - from) * 3) showSpan(view, from, to);
}

/** Start or stop playing. It stops by itself after the last step. */
function play(app, isOn) {
  clearTimeout(app.player);
  const goesOn = isOn && step(app, 1);
  const letters = currentKeyEvent(app) ? app.keyEvent.text.length + (app.keyEvent.opens ? app.keyEvent.lesson.length : 0) : 0;
  app.player = goesOn ? setTimeout(() => play(app, true), PLAY_MS + letters * READING_MS) : null;
  document.getElementById("step-play").textContent = app.player ? "Pause" : "Play";
}

function stepByHand(app, direction) {
  play(app, false);
  step(app, direction);
}

/** Describe the key event or the pinned item above the buttons. */
function showCaption(app) {
  const { model, pinned, storyPlace, keyEvents } = app;
  const event = currentKeyEvent(app);
  const unpinned = model.story ? storyCaption(model.story, storyPlace) : "Step or play from the left edge of the view.";
  fitCaption(app);
  setCaption(event ? keyCaption(event) : [pinned ? captionOf(model, pinned) : unpinned]);
  const time = pinned ? timeText(model.records.time[recordOf(model, pinned)]) : "";
  document.getElementById("step-place").textContent = event ? `Key event ${event.place + 1} of ${keyEvents.length}, at ${time}` : time;
}

/** Show a caption. Its box grows to fit and does not shrink again, so that the diagram stays in place from step to step. */
function setCaption(parts) {
  const box = document.getElementById("step-caption");
  box.replaceChildren(...parts);
  box.style.minHeight = `${box.offsetHeight}px`;
}

/** Size the caption's box for the longest key events, if its width has changed. */
function fitCaption(app) {
  const { model, keyEvents } = app, box = document.getElementById("step-caption");
  if (app.captionWidth === box.offsetWidth) return;
  app.captionWidth = box.offsetWidth;
  const length = ({ lesson, causes, text }) => `${lesson}${causes}${text}`.length;
  const longest = (events, measure) => [...events].sort((a, b) => measure(b) - measure(a)).slice(0, CAPTIONS_TRIED);
  const story = model.story?.events.map((_, place) => storyCaption(model.story, place));
  box.style.minHeight = "";
  if (story) longest(story, (text) => text.length).forEach((text) => setCaption([text]));
  else longest(keyEvents, length).map(keyCaption).forEach(setCaption);
}

function captionOf(model, thing) {
  const sentences = thing.type === "record" ? model.captions.get(thing.id) : null;
  if (sentences) return `${model.lanes[model.records.lane[thing.id]]} ${sentences.map(({ text }) => text).join(", ")}`;
  const answered = thing.type === "record" ? requestAnsweredIn(model, thing.id) : null;
  if (answered) return replySentence(model, answered);
  const changes = thing.type === "record" && model.records.form[thing.id] === FORM.took ? model.logs.filter(({ position }) => position === thing.id) : [];
  if (changes.length) return `${model.lanes[model.records.lane[thing.id]]}: ${changes.map(changeText).join(", ")}`;
  if (thing.type !== "record" || model.records.form[thing.id] !== FORM.event) return titleOf(model, thing);
  const { record, at, clock, node, level, actor, event, text, ...fields } = recordAt(model, thing.id);
  const details = Object.entries(fields).filter(([, value]) => value !== null && typeof value !== "object");
  return text ?? `${node}: ${event}  ${details.map(([name, value]) => `${name} ${value}`).join(", ")}`;
}

/** Return the quoted request to which record `i` is the reply, or the event of that reply. */
function requestAnsweredIn(model, i) {
  const mid = isAnswered(model, i) ? midText(recordAt(model, i).mid) : null;
  const isIt = (each) => each.answered === i || (each.answered !== NONE && each.mid === mid && each.lane === model.records.lane[i]);
  return model.requests.find((each) => each.asked && isIt(each));
}

function changeText({ first, last, term }) {
  return last < first ? `truncates its log after ${last}` : `appends ${rangeText(first, last)} of term ${term}`;
}

function handleSteps(app) {
  const on = (id, act) => document.getElementById(id).addEventListener("click", act);
  on("step-before", () => stepByHand(app, -1));
  on("step-after", () => stepByHand(app, 1));
  on("step-play", () => play(app, !app.player));
  on("step-messages", () => { app.steps = null; });
}
