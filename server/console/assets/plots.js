// The timeline as one picture: a lane for each member, and plots of requests, latency and errors on the same time axis.

import { h } from "./dom.js";
import { amount, clock, count, latency, stateName, tone } from "./format.js";

export const LEFT = 58, RIGHT = 10;
const MARKERS = 26, LANE = 18, TITLE = 30, AXIS = 24;
const TICKS_S = [10, 15, 30, 60, 120, 300, 600, 900, 1800];

/** The events that get a numbered marker. */
export const marked = (timeline) => timeline.events.filter(({ kind }) => kind === "election" || kind === "membership");

/** Draw `seconds` of a timeline, `width` pixels wide. `chosen` is the index of the point to read out, or null. */
export function picture(timeline, seconds, width, chosen) {
  const { now, first, step, points } = timeline, start = now - seconds, right = width - RIGHT;
  const x = (at) => Math.round(10 * (LEFT + (right - LEFT) * Math.min(1, Math.max(0, (at - start) / seconds)))) / 10;
  const xOf = (index) => x(first + (index + 0.5) * step);
  const point = points[chosen], shapes = [];
  let y = MARKERS;

  const nodes = [...new Set(timeline.changes.flatMap(({ states }) => Object.keys(states)))].sort();
  for (const node of [...nodes, null]) {
    const stateOf = (change) => (node ? change.states[node] : { true: "available", false: "unavailable" }[change.available]);
    shapes.push(h("text.axis", { x: LEFT - 8, y: y + 10, "text-anchor": "end" }, node ?? "Cluster"), lane(timeline, stateOf, x, y));
    y += LANE;
  }

  function plot(title, readout, height, ticks, scale, format, draw) {
    const top = y + TITLE, yOf = (value) => Math.round(10 * (top + height * (1 - scale(value)))) / 10;
    shapes.push(
      h("text.heading", { x: LEFT, y: y + 20 }, title),
      h("g", { transform: `translate(${right} ${y + 20})` }, readout),
      ticks.map((value) => [h("line.grid", { x1: LEFT, x2: right, y1: yOf(value), y2: yOf(value) }),
        h("text.axis", { x: LEFT - 8, y: yOf(value) + 4, "text-anchor": "end" }, format(value))]),
      h("g", draw(yOf)));
    y = top + height + 4;
  }
  const label = (kind, text, offset = 0) => h(`text.readout.${kind}`, { x: -offset, "text-anchor": "end" }, text);
  const curve = (field, yOf) => points.map((each, index) => {
    if (each[field] == null) return "";
    const [before, after] = [index - 1, index + 1].map((other) => points[other]?.[field] != null);
    return `${before ? "L" : "M"}${xOf(index)} ${yOf(each[field])}${before || after ? "" : "m-2 0h4"}`;
  }).join("");

  const most = ceiling(Math.max(...points.map((each) => each.requests_per_s)));
  plot("Requests per second", point && label("first", amount(point.requests_per_s)), 76, [0, most / 2, most], (value) => value / most, amount,
    (yOf) => points.length > 0 && [
      h("path.area", { d: `${curve("requests_per_s", yOf)}V${yOf(0)}H${xOf(0)}z` }),
      h("path.curve.first", { d: curve("requests_per_s", yOf) })]);

  const latencies = points.flatMap((each) => [each.p50_ms, each.p99_ms]).filter(Boolean);
  const low = Math.max(-1, Math.floor(Math.log10(Math.min(1, ...latencies)))), high = Math.ceil(Math.log10(Math.max(10, ...latencies)));
  const decades = Array.from({ length: high - low + 1 }, (_, place) => 10 ** (low + place));
  plot("Latency", [label("first", point ? `median ${latency(point.p50_ms)}` : "median", point ? 96 : 42),
    label("second", point ? `p99 ${latency(point.p99_ms)}` : "p99")], 76, decades,
  (value) => Math.max(0, (Math.log10(value) - low) / (high - low)), latency,
  (yOf) => [h("path.curve.second", { d: curve("p99_ms", yOf) }), h("path.curve.first", { d: curve("p50_ms", yOf) })]);

  const worst = ceiling(Math.max(...points.map((each) => each.failed))), failed = points.reduce((sum, each) => sum + each.failed, 0);
  const bar = Math.max(2, (right - LEFT) * step / seconds - 1);
  plot("Failed requests", label("plain", point ? count(point.failed) : failed ? `${count(failed)} in total` : "none"), 30, [0, worst],
    (value) => value / worst, count, (yOf) => points.map((each, index) => each.failed > 0 && h("rect.bad",
      { x: xOf(index) - bar / 2, width: bar, y: Math.min(yOf(each.failed), yOf(0) - 2), height: Math.max(2, yOf(0) - yOf(each.failed)) })));

  const bottom = y - 4;
  return h("svg", { width, height: y + AXIS - 4, "aria-hidden": true },
    h("g", unrecorded(x(timeline.started_at), bottom)), h("g", markers(timeline, x, bottom)), h("g", shapes),
    h("g", timeAxis(timeline, seconds, x, right, y + 14)), point && cursor(xOf(chosen), clock(first + chosen * step + timeline.unix_offset), right, bottom));
}

/** The smallest round number from 2 on that is at least `value`. */
function ceiling(value) {
  const unit = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return Math.max(2, unit * (value > 10 ? [1, 1.2, 1.6, 2, 3, 4, 5, 6, 8, 10] : [2, 4, 6, 8, 10]).find((factor) => factor * unit >= value));
}

function lane({ changes, now }, stateOf, x, y) {
  const starts = changes.filter((change, place) => !place || stateOf(change) !== stateOf(changes[place - 1]));
  const spans = starts.map((change, place) => ({ state: stateOf(change), from: x(change.at), to: x(starts[place + 1]?.at ?? now) }));
  const tones = { available: "available", unavailable: "bad", healthy: "follower" };
  const isUsual = ({ state }) => ["available", "healthy", "leader"].includes(state);
  return h("g", spans.filter(({ state }) => state).sort((one, other) => isUsual(other) - isUsual(one)).map(({ state, from, to }) => {
    const kind = tones[state] ?? tone(state), name = state === "healthy" ? "Healthy" : stateName(state);
    return h("g", h(`rect.${kind}`, { x: from, y, width: Math.max(2, to - from), height: LANE - 4 }, h("title", name)),
      to - from > 7 * name.length + 10 && h(`text.state.${kind}`, { x: from + 5, y: y + 10.5 }, name));
  }));
}

function unrecorded(until, bottom) {
  if (until <= LEFT) return null;
  return [h("rect.unrecorded", { x: LEFT, y: MARKERS, width: until - LEFT, height: bottom - MARKERS }),
    until - LEFT > 150 && h("text.axis", { x: (LEFT + until) / 2, y: MARKERS + 28, "text-anchor": "middle" }, "Before this node started")];
}

function timeAxis({ now, unix_offset: offset }, seconds, x, right, y) {
  const every = TICKS_S.find((each) => each / seconds * (right - LEFT) >= 80) ?? seconds, labels = [];
  for (let unix = Math.ceil((now + offset - seconds) / every) * every; unix < now + offset; unix += every) {
    const at = x(unix - offset);
    labels.push(h("line.grid", { x1: at, x2: at, y1: y - 18, y2: y - 13 }),
      at < right - 18 && h("text.axis", { x: at, y, "text-anchor": "middle" }, clock(unix, every < 60)));
  }
  return labels;
}

function markers(timeline, x, bottom) {
  let free = Infinity; // the newest marker is placed first; older ones that it would cover keep only their line
  return marked(timeline).map((event, place) => [x(event.at), place + 1]).reverse().map(([at, number]) => {
    const fits = at <= free;
    if (fits) free = at - 18;
    return h("g.marker", h("line", { x1: at, x2: at, y1: 19, y2: bottom }),
      fits && [h("circle", { cx: at, cy: 10, r: 9 }), h("text", { x: at, y: 14, "text-anchor": "middle" }, number)]);
  });
}

function cursor(at, time, right, bottom) {
  const middle = Math.min(at, right - 22);
  return h("g.cursor", h("line", { x1: at, x2: at, y1: MARKERS, y2: bottom + 4 }),
    h("rect", { x: middle - 31, y: bottom + 5, width: 62, height: 18, rx: 4 }),
    h("text", { x: middle, y: bottom + 18, "text-anchor": "middle" }, time));
}
