// The key events of a run, as a list in the panel and as steps: failures, faults, elections, and the text of a lesson.

const KEY_EVENTS_MAX = 1000;
/** Seconds after a fault within which a new leader is shown together with it. */
const RECOVERY_S = 5;
const FAILURE_EVENTS = /^(node\.(failed|stuck)|answer\.incorrect|datagram\.incorrect)$/;
const FAILURE_NOTES = /^(BROKEN|incorrect|the run was ended): | died by itself /;
/** The simulator's notes that report no fault. */
const PLAIN_NOTES = /^there (is|are) no | waits until a leader| never happened|healed of|partitions end|^resumed |started again|^all replicas are connected/;
const LEADER_NOTES = /^\S+ leads( in term \d+)?$/;
/** The start of a note that holds the text of a lesson. */
const LESSON_NOTE = "# ";
/** Notes that only say how the simulator brings about the next key event. */
const METHOD_NOTES = /^all other timers/;
/** Seconds within which the same sentence about several nodes is one event. */
const TOGETHER_S = 0.05;
/** Sentences about the same nodes and the same instant are one event, until that has this many letters. */
const JOINED_LETTERS = 100;
const AT_ONCE_S = 1e-6;
const CAUSES_MAX = 2;
/** The most requests of a run whose story has all of them. */
const TOLD_REQUESTS_MAX = 40;

/**
 * Return the key events in time order. Each has the position `id` of its last record, its time, a sort, a text, the
 * sentences that led to it, and the text of the lesson at that point.
 */
function keyEventsOf(model) {
  const { records } = model;
  const found = merged([...namedEvents(model), ...sentenceEvents(model), ...requestEvents(model)], model);
  const events = [];
  let [causes, lesson, opens] = [[], "", false];
  found.forEach((each, at) => {
    if (each.sort === "cause") return void causes.push(each);
    if (each.sort === "lesson") {
      [lesson, opens] = [each.text, true];
      if ((found[at + 1]?.sort ?? "lesson") !== "lesson") return; // else the paragraph is a step of its own
    }
    const last = events.at(-1);
    const id = last && inTimeOrder(records, last.id, each.id) > 0 ? last.id : each.id; // the logs never go back
    const recent = causes.filter(({ time }) => each.time - time < TOGETHER_S);
    const own = recent.filter(({ text, nodes }) => (text.match(/ refused (\S+)/)?.slice(1) ?? nodes).some((node) => each.nodes?.includes(node)));
    causes = recent.filter((cause) => !own.includes(cause));
    const goesOn = !opens && !own.length && each.sort !== "failure" && each.nodes && `${each.nodes}` === `${last?.nodes}` && each.time - last.time < AT_ONCE_S;
    if (goesOn && `${last.causes}${last.text}`.length < JOINED_LETTERS) Object.assign(last, { id, text: `${last.text}. ${each.text}` });
    else {
      const text = each.sort === "lesson" ? "" : each.text;
      events.push({ ...each, id, position: id, text, causes: own.slice(-CAUSES_MAX).map((cause) => cause.text), lesson, opens, place: events.length });
    }
    opens = false;
  });
  return events;
}

/** Sort events by time, and join the same sentence about several nodes unless one of them does something in between. */
function merged(found, { records }) {
  const events = [];
  for (const each of found.sort((a, b) => inTimeOrder(records, a.id, b.id))) {
    const time = records.time[each.id];
    let at = each.node ? events.length - 1 : NONE;
    const isPassed = ({ nodes, time: then }) => nodes && !nodes.includes(each.node) && time - then < TOGETHER_S;
    while (at >= 0 && isPassed(events[at]) && events[at].text !== each.text) at--;
    if (at >= 0 && isPassed(events[at])) Object.assign(events[at], { id: each.id, nodes: [...events[at].nodes, each.node] });
    else events.push({ ...each, time, nodes: each.node && [each.node] });
  }
  const withNodes = ({ nodes, text }) => (nodes ? `${nodes.sort().join(", ")} ${text}` : text);
  return events.map((each) => ({ ...each, text: withNodes(each) }));
}

function sentenceEvents({ captions, kinds, lanes, records }) {
  const sortOf = ({ position, text, weight }) => {
    if (kinds[records.kind[position]] === "machine.failed") return "failure";
    return weight === WEIGHT.cause ? "cause" : text.startsWith("became LEADER") ? "leader" : "plain";
  };
  return [...captions.values()].flat().filter(({ weight }) => weight !== WEIGHT.detail)
    .map((each) => ({ id: each.position, node: lanes[records.lane[each.position]], text: each.text, sort: sortOf(each) }));
}

/** Return the key events that have no sentence: failures, the simulator's notes, and the leaders of other programs. */
function namedEvents(model) {
  return model.eventGroups.flatMap(({ items }) => {
    const kind = model.kinds[model.records.kind[items[0]]];
    if (!["run.noted", "role.changed"].includes(kind) && !FAILURE_EVENTS.test(kind)) return [];
    return [...items].filter((id) => !model.captions.has(id)).map((id) => ({ id, ...namedEventAt(model, id) })).filter(({ sort }) => sort);
  });
}

function namedEventAt(model, id) {
  const { event, node, role, term, text } = recordAt(model, id);
  if (event === "role.changed") return role === "leader" ? { sort: "leader", text: `${node} leads${term ? ` in term ${term}` : ""}` } : null;
  if (event !== "run.noted") return { sort: "failure", text: captionOf(model, { type: "record", id }) };
  if (LEADER_NOTES.test(text)) return null; // it repeats a change of role
  if (METHOD_NOTES.test(text)) return null;
  if (text.startsWith(LESSON_NOTE)) return { sort: "lesson", text: text.slice(LESSON_NOTE.length) };
  return { sort: FAILURE_NOTES.test(text) ? "failure" : PLAIN_NOTES.test(text) ? "plain" : "fault", text };
}

/** Return the arrivals of the requests of a short run, and their replies. */
function requestEvents(model) {
  if (model.requests.length > TOLD_REQUESTS_MAX) return [];
  return model.requests.flatMap((request) => {
    if (!request.asked) return [];
    const arrival = { id: request.came, sort: "plain", text: `${model.lanes[request.lane]} received \`${request.asked}\` from a client` };
    return request.answered === NONE ? [arrival] : [arrival, { id: commitAfter(model, request.answered), sort: "plain", text: replySentence(model, request) }];
  });
}

/** Return the commit that allowed the reply in record `i`, which a node records only after it has replied; else `i`. */
function commitAfter({ records, kinds }, i) {
  for (let at = i + 1; at < records.count && records.time[at] - records.time[i] < 1e-3; at++) {
    if (records.lane[at] === records.lane[i] && kinds[records.kind[at]] === "entry.committed") return at;
  }
  return i;
}

function shortened(value, most) {
  const letters = [...String(value)];
  return letters.length > most ? `${letters.slice(0, most - 1).join("")}…` : letters.join("");
}

/** List the key events. Without a story or a time range, open the page at its lesson, first failure or first fault. */
function showKeyEvents(app) {
  const { model, view, keyEvents: events } = app;
  if (!events.length) return;
  const first = events.find(({ sort }) => sort === "failure") ?? events.find(({ opens }) => opens) ?? events.find(({ sort }) => sort === "fault");
  const listed = events.filter((each) => each.place < KEY_EVENTS_MAX || each === first);
  const item = (event) => element("li", {}, element(
    "button", { type: "button", id: `event-${event.place}`, class: event.sort, onclick: () => clickKeyEvent(app, event) },
    ...(event.opens ? [element("q", {}, event.lesson)] : []),
    ...(event.text ? [element("time", {}, event.time.toFixed(3)), element("span", {}, event.text)] : []),
  ));
  const rest = events.length - listed.length;
  addTab("events", "Events",
    ...(model.failure && !model.story ? [element("h3", {}, model.failure)] : []), element("ol", {}, ...listed.map(item)),
    element("p", { class: "empty" }, rest ? `${counted(rest, "later event")} not listed.` : "Click an event to see it in the diagram."));
  document.body.classList.toggle("has-lesson", Boolean(events.at(-1).lesson));
  if (model.story) return;
  showTab("events");
  if (!first || model.part) return;
  showSpan(view, ...spanAround(model, events, first));
  selectKeyEvent(app, first);
}

/** Return the key event that is selected, unless another item has been pinned since. */
function currentKeyEvent({ keyEvent, pinned }) {
  return keyEvent && pinned === keyEvent.thing ? keyEvent : null;
}

function keyCaption({ lesson, causes, text }) {
  const sentence = (words) => `${words[0].toUpperCase()}${words.slice(1)}. `;
  return [
    ...(lesson ? [element("span", { class: "lesson" }, lesson)] : []),
    ...causes.map((each) => element("span", { class: "cause" }, sentence(each))), ...(text ? [element("b", {}, sentence(text))] : []),
  ];
}

/** Go to the next or previous key event, counted from the pinned item or the edge of the view. Return false at the end. */
function stepToKeyEvent(app, direction) {
  const { model, view, pinned, keyEvents: events } = app;
  const moment = pinned || direction < 0 ? momentOf(app) : { time: view.from, position: NONE };
  const place = currentKeyEvent(app)?.place ?? events.findLastIndex(({ id }) => hasHappened(model, id, moment)) + (direction < 0 ? 1 : 0);
  const next = events[place + direction];
  if (next) goToKeyEvent(app, next);
  return Boolean(next);
}

/** Return the time range for an event: a fault until the next leader, or else the messages just before and after it. */
function spanAround({ messages }, events, { time, sort }) {
  if (sort !== "fault") {
    const before = Math.max(messages.typical * BURST_FLIGHTS, sort === "failure" ? 0.3 : 0.01);
    return [time - before, time + before / 2];
  }
  const leader = events.find((each) => each.sort === "leader" && each.time > time && each.time < time + RECOVERY_S);
  const span = leader ? Math.max(leader.time - time, messages.typical * BURST_FLIGHTS) : 1;
  return [time - span * 0.2, time + span * 1.25];
}

function goToKeyEvent(app, event) {
  const isInBurst = app.keyEvents.slice(Math.max(event.place - BURST_STEPS_MAX, 0), event.place)
    .some(({ time, nodes }) => nodes && event.time - time < app.model.messages.typical * BURST_FLIGHTS);
  if (event.sort === "failure" || (event.sort === "fault" && !isInBurst)) showSpan(app.view, ...spanAround(app.model, app.keyEvents, event));
  else showBurst(app.view, app.keyEvents, event.place);
  revealLane(app.view, app.model.records.lane[event.id]);
  selectKeyEvent(app, event);
}

function clickKeyEvent(app, event) {
  play(app, false);
  goToKeyEvent(app, event);
  document.getElementById(`event-${event.place}`).focus();
}

function selectKeyEvent(app, event) {
  app.keyEvent = { ...event, thing: { type: "record", id: event.id } };
  pin(app, app.keyEvent.thing);
  showTab("events");
  markCurrent("events", document.getElementById(`event-${event.place}`));
}
