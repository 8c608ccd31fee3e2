// Entry point of the page: loads the data, lays out the lanes, and redraws after each change.

const canvas = document.getElementById("canvas");
const overview = document.getElementById("overview");
const OPEN_MAX = 8;

/** Schedule a redraw for the next animation frame. Repeated calls before that frame have no further effect. */
function redraw(app) {
  if (app.isDue) return;
  app.isDue = true;
  requestAnimationFrame(() => {
    app.isDue = false;
    drawFrame(app);
  });
}

/** The drawing steps, from back to front: arrows pass behind the bands of the lanes that they cross. */
const FRAME_PARTS = [
  placeStory, drawGrid, drawRows, drawEmptyLanes, drawMessages, drawBands, drawRequests, drawEnds, drawEvents, drawActors, drawLabels,
  drawPinned, drawStory, drawAxis,
];

function drawFrame(app) {
  showCaption(app); // first, because it may take room from the diagram
  drawCanvases(app);
  showStatus(app);
  showLogs(app);
}

function drawCanvases(app) {
  const began = performance.now();
  const { pen, width, height } = fitted(canvas);
  if (width !== app.view.width || height !== app.view.height) {
    Object.assign(app.view, { width, height });
    arrangeLanes(app);
  }
  const drawn = { bands: 0, messages: 0, messagesInView: 0, crosses: 0, requests: 0, events: 0, eventsInView: 0, inner: 0, found: 0, notes: [], labels: [], story: [] };
  const frame = { app, view: app.view, pen, width, height, drawn, targets: newTargets(), ends: [], labelled: [] };
  pen.clearRect(0, 0, width, height);
  for (const draw of FRAME_PARTS) draw(frame);
  drawOverview(app, overview);
  Object.assign(app, { targets: frame.targets, drawn, frames: app.frames + 1, frameMs: performance.now() - began });
  document.getElementById("names-list").style.transform = `translateY(${AXIS_HEIGHT - app.view.shift}px)`;
}

/** Mark the pinned moment, and the pinned and hovered items: a message with a wide line, a record with a line across its lane. */
function drawPinned(frame) {
  if (frame.app.pinned) {
    frame.pen.fillStyle = palette["accent-soft"];
    frame.pen.fillRect(xOf(frame.view, momentOf(frame.app).time) - 1, AXIS_HEIGHT, 2, frame.height);
  }
  for (const thing of [frame.app.hover, frame.app.pinned]) {
    if (!thing) continue;
    if (thing.type === "message") drawHalo(frame, segmentOf(frame, thing.id));
    else drawPlace(frame, recordOf(frame.app.model, thing));
  }
}

function drawHalo(frame, segment) {
  if (!segment) return;
  frame.pen.strokeStyle = palette["accent-soft"];
  frame.pen.lineWidth = 8;
  strokeLines(frame.pen, [segment]);
  drawSegments(frame, [segment], { alpha: 1, width: 2.4 });
}

function drawPlace({ pen, view, app }, i) {
  const { records } = app.model;
  const [x, lane] = [xOf(view, records.time[i]), records.lane[i]];
  pen.fillStyle = palette["accent-soft"];
  pen.fillRect(x - 4, laneEdge(view, lane), 8, view.lanes[lane].height);
  pen.fillStyle = palette.accent;
  pen.fillRect(x - 0.5, laneEdge(view, lane), 1, view.lanes[lane].height);
}

function showStatus({ view, model, drawn }) {
  const seen = drawn.messages < drawn.messagesInView
    ? `${drawn.messages.toLocaleString("en")} of ${counted(drawn.messagesInView, "message")} drawn: zoom in for all`
    : counted(drawn.messages, "message");
  const span = `${timeText(view.from, (view.to - view.from) / 100)} to ${timeText(view.to, (view.to - view.from) / 100)} (${durationText(view.to - view.from)})`;
  document.getElementById("status").textContent = `${span} · ${seen} in view · ${counted(model.records.count, "record")} in all`;
}

/** Return the footer's notices about missing messages, the clock in use and shifted records. */
function notices(model) {
  const said = [];
  if (!model.has_messages) said.push("Messages were not recorded (the trail's level is `events`)");
  if (model.is_wall) said.push("time is wall-clock time: the replicas' monotonic clocks are from different machines");
  if (model.moved) said.push(`${counted(model.moved, "record")} shifted later to keep causal order (by ${durationText(model.moved_us_max / 1e6)} at most)`);
  return said.join("; ");
}

function arrangeLanes(app) {
  arrange(app.view, (lane) => actorsIn(app.model, app.hidden, lane));
  showNames(app);
}

function showNames(app) {
  const list = element("div", { id: "names-list" });
  app.view.lanes.forEach((place, lane) => list.append(laneName(app, place, lane)));
  const names = document.getElementById("names");
  keepingFocus(names, () => names.replaceChildren(element("div", { id: "axis-cover" }, "replicas"), list));
}

function laneName(app, { name, y, height, rows, pad }, lane) {
  const isOpen = app.view.open.has(lane);
  const button = element("button", {
    type: "button", "data-lane": lane, "aria-expanded": isOpen, title: isOpen ? "Close" : "Show actors",
    onclick: () => toggleLane(app, lane),
  }, name);
  button.style.top = `${pad + LANE.band - 5}px`;
  const box = element("div", { class: "lane" }, button);
  Object.assign(box.style, { top: `${y}px`, height: `${height}px` });
  rows.forEach((actor, row) => {
    const label = element("div", { class: "actor" }, app.model.actors[actor]);
    label.style.top = `${pad + LANE.rows + (row + 0.5) * LANE.row - 8}px`;
    box.append(label);
  });
  return box;
}

function toggleLane(app, lane) {
  if (lane >= app.model.lanes.length) return;
  if (!app.view.open.delete(lane)) app.view.open.add(lane);
  arrangeLanes(app);
  redraw(app);
}

/**
 * Return the `window.viewer` API for tests and the browser console, which reports what is loaded, in view and drawn.
 * `locate({ type, id })` returns the page coordinates of an item, or null if it is not drawn.
 */
function hook(app) {
  return {
    describe: () => ({
      records: app.model.records.count, messages: app.model.messages.count, lanes: app.model.lanes, view: [app.view.from, app.view.to],
      end: app.model.end, drawn: app.drawn, frames: app.frames, frameMs: app.frameMs, pinned: app.pinned, hover: app.hover,
      found: app.found && { list: app.found.list, messages: app.found.messages.size, requests: app.found.requests.size },
      storyPlace: app.storyPlace, open: [...app.view.open].map((lane) => app.model.lanes[lane]),
    }),
    messages: (fate) => [...app.model.messages.fate.keys()].filter((m) => app.model.messages.fate[m] === fate),
    record: (i) => recordAt(app.model, i),
    locate: (thing) => located(app, thing),
    show: (from, to) => {
      showSpan(app.view, from, to);
      drawFrame(app);
      return app.frameMs;
    },
  };
}

function located({ targets }, { type, id }) {
  const is = ({ thing }) => thing.type === type && thing.id === id;
  const { left, top } = canvas.getBoundingClientRect();
  const line = targets.lines.findLast(is);
  if (line) return { x: left + (line.x0 + line.x1) / 2, y: top + (line.y0 + line.y1) / 2 };
  const point = targets.points.findLast(is);
  if (point) return { x: left + point.x, y: top + point.y };
  const box = targets.boxes.findLast(is);
  return box ? { x: left + box.x + box.w / 2, y: top + box.y + box.h / 2 } : null;
}

/** Initially expand the lanes of third-party replicas that print output, the only view of their internals. */
function openPrinting({ model, view }) {
  if (!model.actors.includes(THIRD_PARTY) || model.lanes.length > OPEN_MAX) return;
  const { records } = model;
  for (let i = 0; i < records.count; i++) if (model.kinds[records.kind[i]] === PRINTS) view.open.add(records.lane[i]);
}

function start(model) {
  readPalette();
  const app = {
    model, view: newView(model), hidden: defaultFilters(model), found: null, pinned: null, hover: null,
    targets: newTargets(), drawn: {}, frames: 0, frameMs: 0, isDue: false, steps: null, player: null, logsKey: "",
    storyPlace: NONE, keyEvents: keyEventsOf(model), keyEvent: null, shownTexts: null, captionWidth: 0,
  };
  if (model.story) showStory(app);
  else openPrinting(app);
  showKeyEvents(app);
  arrangeLanes(app);
  showFilters(app);
  handleTabs();
  handleSearch(app);
  handlePointer(app, canvas);
  handleOverview(app, overview);
  handleKeys(app);
  handleButtons(app);
  handleSteps(app);
  handleLogs(app);
  handleDivider();
  document.getElementById("tab-legend").addEventListener("click", () => showFilters(app));
  document.getElementById("notice").textContent = notices(model);
  new ResizeObserver(() => {
    drawCanvases(app); // at once, or the browser shows the old pixels stretched to the new size
    redraw(app);
  }).observe(canvas);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
    readPalette();
    showFilters(app);
    app.logsKey = "";
    redraw(app);
  });
  drawFrame(app);
  window.viewer = hook(app);
}

loaded().then(start).catch((error) => {
  document.getElementById("status").textContent = `This page cannot be shown: ${error.message}`;
  throw error;
});
