// The viewport and the layout of lanes and actor rows. This file draws nothing.

const NAMES_WIDTH = 132;
const AXIS_HEIGHT = 26;
const ROOMY_LANE = { least: 68, requests: 5, band: 22, bandHeight: 16, term: 39, commits: 50, events: 61, rows: 70 };
const COMPACT_LANE = { least: 50, requests: 1, band: 15, bandHeight: 14, term: 30, commits: 37, events: 44, rows: 52 };
/** The heights and offsets within a lane. They are compact if the lanes would not fit otherwise. */
const LANE = { most: 150, row: 24, ...ROOMY_LANE };
const SPAN_LEAST_S = 20e-6;

/** Create the view state for `model`: time range, vertical scroll offset and expanded lanes. */
function newView(model) {
  const view = { model, width: 1, height: 1, from: 0, to: 1, shift: 0, open: new Set(), lanes: [], total: 0 };
  showAll(view);
  if (model.part) showSpan(view, ...model.part);
  return view;
}

/** Return the time range of the run with margins. The right margin is larger, to fit the end labels of trails. */
function bounds({ model }) {
  const margin = Math.max((model.end - model.begin) * 0.02, 1e-4);
  return [model.begin - margin, model.end + margin * 3];
}

function showAll(view) {
  [view.from, view.to] = bounds(view);
}

/** Show `from` to `to`, kept within the run, and no shorter than `SPAN_LEAST_S`. */
function showSpan(view, from, to) {
  const [first, last] = bounds(view);
  const span = Math.min(Math.max(to - from, SPAN_LEAST_S), last - first);
  const middle = (from + to) / 2;
  view.from = Math.min(Math.max(middle - span / 2, first), last - span);
  view.to = view.from + span;
}

/** Zoom by `factor` (above 1 zooms in), keeping the time at pixel `x` fixed. */
function zoomAt(view, x, factor) {
  const fixed = timeAt(view, x);
  const [first, last] = bounds(view);
  const span = Math.min(Math.max((view.to - view.from) / factor, SPAN_LEAST_S), last - first);
  const share = x / view.width;
  showSpan(view, fixed - span * share, fixed + span * (1 - share));
}

function panBy(view, dx, dy) {
  const seconds = (dx / view.width) * (view.to - view.from);
  showSpan(view, view.from - seconds, view.to - seconds);
  view.shift = Math.min(Math.max(view.shift - dy, 0), Math.max(0, view.total - (view.height - AXIS_HEIGHT)));
}

function xOf(view, time) {
  return ((time - view.from) / (view.to - view.from)) * view.width;
}

function timeAt(view, x) {
  return view.from + (x / view.width) * (view.to - view.from);
}

/** Centre the view on `time` if it is out of view or within 5% of an edge. */
function reveal(view, time) {
  const span = view.to - view.from;
  if (time < view.from + span * 0.05 || time > view.to - span * 0.05) showSpan(view, time - span / 2, time + span / 2);
}

/** Scroll vertically until `lane` is fully visible, or as much of it as fits. */
function revealLane(view, lane) {
  const { y, height } = view.lanes[lane];
  const room = view.height - AXIS_HEIGHT;
  if (y + height > view.shift + room) view.shift = y + height - room;
  if (y < view.shift) view.shift = y;
}

/** Lay out the lanes to fill the height, within limits. An expanded lane gets an extra row for each actor. */
function arrange(view, actorsOf) {
  const { lanes } = view.model;
  Object.assign(LANE, view.height - AXIS_HEIGHT < lanes.length * ROOMY_LANE.least ? COMPACT_LANE : ROOMY_LANE);
  const extra = lanes.map((_, lane) => (view.open.has(lane) ? actorsOf(lane).length * LANE.row + 14 : 0));
  const room = view.height - AXIS_HEIGHT - extra.reduce((sum, each) => sum + each, 0);
  const height = Math.min(Math.max(Math.floor(room / Math.max(lanes.length, 1)), LANE.least), LANE.most);
  let y = 0;
  view.lanes = lanes.map((name, lane) => {
    const rows = view.open.has(lane) ? actorsOf(lane) : [];
    const place = { name, y, height: height + extra[lane], rows, pad: Math.round((height - LANE.least) / 2) };
    y += place.height;
    return place;
  });
  view.total = y;
  panBy(view, 0, 0);
}

/** Return the canvas y of the top of a lane's content, which is vertically centred in a tall lane. */
function laneTop(view, lane) {
  return laneEdge(view, lane) + view.lanes[lane].pad;
}

/** Return the canvas y of a lane's upper edge. */
function laneEdge(view, lane) {
  return AXIS_HEIGHT + view.lanes[lane].y - view.shift;
}

/** Return the canvas y of the middle of an actor's row, or null if that row is not shown. */
function actorY(view, lane, actor) {
  const row = view.lanes[lane].rows.indexOf(actor);
  return row < 0 ? null : laneTop(view, lane) + LANE.rows + (row + 0.5) * LANE.row;
}

/** Return the canvas y where an arrow meets `lane`: the actor's row if the lane is expanded, else the band's edge. */
function anchorY(view, lane, other, actor) {
  const row = actor === NONE ? null : actorY(view, lane, actor);
  if (row !== null) return row;
  const band = laneTop(view, lane) + LANE.band;
  return other > lane ? band + LANE.bandHeight + 4 : band;
}
