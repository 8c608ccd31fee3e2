// The story of a failure: the numbered events of its report, as a list in the panel and as badges in the diagram.

const BADGE = { radius: 9, gap: 2 };
/** Events that are less than this many seconds apart are shown together while stepping. */
const STORY_BURST_S = 0.02;
const STORY_MARGIN_S = 0.002;

/** Give each event with a time the lines without one that follow it. Return null if there is no event. */
function storyOf(story) {
  const events = [];
  for (const [time, text] of story?.events ?? []) {
    if (time === null) events.at(-1)?.more.push(text);
    else events.push({ time, text, more: [] });
  }
  return events.length ? { ...story, events } : null;
}

/** Add the story's tab, and open the page on all its events. */
function showStory(app) {
  const { headline, events, hint } = app.model.story;
  const item = ({ time, text, more }, place) => element("li", {}, element(
    "button", { type: "button", onclick: () => goToStoryEvent(app, place) },
    element("span", { class: "number" }, String(place + 1)), element("time", {}, time.toFixed(3)),
    element("span", {}, text, ...(more.length ? [element("pre", {}, more.join("\n"))] : [])),
  ));
  addTab("story", "Failure", element("h3", {}, headline), ...(hint ? [element("p", { class: "hint" }, `Hint: ${hint}`)] : []), element("ol", {}, ...events.map(item)));
  showTab("story");
  const times = events.map(({ time }) => time);
  showEvents(app.view, Math.min(...times), Math.max(...times), 0.08);
}

function showEvents(view, from, to, share) {
  const margin = Math.max((to - from) * share, view.model.messages.typical * 4, STORY_MARGIN_S);
  showSpan(view, from - margin, to + margin);
}

/** Select an event, and zoom to it and to the next one or its burst. Return false if there is no such event. */
function goToStoryEvent(app, place) {
  const { events } = app.model.story;
  if (!events[place]) return false;
  let [first, last] = [place, place];
  while (events[first].time - events[first - 1]?.time < STORY_BURST_S) first--;
  while (events[last + 1]?.time - events[last].time < STORY_BURST_S) last++;
  if (first === last) last = Math.min(last + 1, events.length - 1); // what a fault does shows only after it
  if (first === last) first = Math.max(first - 1, 0);
  showEvents(app.view, events[first].time, events[last].time, 0.2);
  app.storyPlace = place;
  pin(app, null);
  showTab("story");
  markCurrent("story", document.querySelectorAll("#panel-story li button")[place]);
  return true;
}

function storyCaption({ events }, place) {
  return place === NONE ? `Step or play through the ${counted(events.length, "event")} of the failure.` : `${place + 1}. ${events[place].text}`;
}

/** Return the lane of the first replica that an event names, or else that of the network. */
function laneOfEvent(model, place) {
  const words = model.story.events[place].text.split(/\W+/);
  const named = words.map((word) => model.lanes.indexOf(word)).find((lane) => lane !== NONE && model.lanes[lane] !== NETWORK);
  return named ?? Math.max(model.lanes.indexOf(NETWORK), 0);
}

/** Choose the badges' places before any other label: in their lanes, in order, and moved sideways until none overlap. */
function placeStory(frame) {
  const { app: { model }, view, drawn } = frame;
  const pitch = 2 * BADGE.radius + BADGE.gap;
  (model.story?.events ?? []).forEach(({ time }, place) => {
    const [at, lane] = [xOf(view, time), laneOfEvent(model, place)];
    if (at >= 0 && at <= frame.width) drawn.story.push({ place, at, x: at, lane, y: laneTop(view, lane) + LANE.events });
  });
  for (let lane = 0; lane < model.lanes.length; lane++) {
    const badges = drawn.story.filter((each) => each.lane === lane);
    badges.forEach((each, i) => { each.x = Math.max(each.x, (badges[i - 1]?.x ?? -BADGE.radius) + pitch); });
    badges.reverse().forEach((each, i) => { each.x = Math.min(each.x, (badges[i - 1]?.x ?? frame.width + BADGE.radius) - pitch); });
  }
  for (const { place, x, y } of drawn.story) reserve(frame, String(place + 1), x - BADGE.radius, y - BADGE.radius, 2 * BADGE.radius, 2 * BADGE.radius);
}

/** Draw each event in view as a numbered badge, with a line to its time on the lane's band. */
function drawStory({ app, pen, view, drawn, targets, height }) {
  const colourAt = (place) => (place === app.storyPlace ? palette.accent : place === app.model.story.events.length - 1 ? palette.trouble : palette.ink);
  pen.lineWidth = 1;
  for (const { place, at, x, y, lane } of drawn.story) {
    pen.fillStyle = palette["accent-soft"];
    if (place === app.storyPlace) pen.fillRect(at - 2, AXIS_HEIGHT, 4, height);
    pen.strokeStyle = colourAt(place);
    strokeLines(pen, [{ x0: at, y0: laneTop(view, lane) + LANE.term, x1: x, y1: y }]);
  }
  pen.font = "650 10.5px system-ui, sans-serif";
  pen.textAlign = "center";
  for (const { place, x, y } of drawn.story) {
    mark(pen, { shape: "dot", colour: colourAt(place) }, x, y, BADGE.radius / 0.85);
    pen.fillStyle = palette.paper;
    pen.fillText(String(place + 1), x, y + 3.8);
    targets.points.push({ x, y, thing: { type: "story", id: place } });
  }
  pen.textAlign = "start";
}
