// The overview page: key figures, members, and the timeline with its events.

import { api, h, link, update } from "./dom.js";
import { amount, clock, count, latency } from "./format.js";
import { figures, members } from "./health.js";
import { LEFT, RIGHT, marked, picture } from "./plots.js";

const PERIODS = new Map([[60, "1 min"], [300, "5 min"], [900, "15 min"], [3600, "1 hour"]]);
const EVENT_NAMES = { election: "Election", membership: "Membership", problem: "Problem", outage: "Outage", recovery: "Recovery" };

/** Fill `page`, and return the function that shows each new reply of `api/overview`. */
export function overviewPage(page, parameters, signal) {
  const tiles = h("dl.figures"), memberTable = h("div"), periods = h("nav.choices", { "aria-label": "Period" });
  const canvas = h("div.canvas", { tabindex: 0, role: "slider", "aria-valuemin": 0, "aria-label": "Plots. The arrow keys read out values." });
  const events = h("ol.events", { tabindex: 0, "aria-label": "Events, newest first" });
  page.append(tiles,
    h("section.card", { id: "members" }, h("h2", "Members"), memberTable),
    h("div.columns",
      h("section.card", { id: "plots" }, h("div.heading", h("h2", "Activity"), periods), canvas),
      h("section.card", { id: "events" }, h("h2", "Events"), events)));

  const asked = Number(parameters.get("seconds"));
  let seconds = null, timeline = null, shownSeconds = null, chosen = null, loadedAt = -Infinity, loadedFor = "", isLoading = false;

  function draw() {
    if (!timeline) return;
    update(canvas, picture(timeline, shownSeconds, canvas.clientWidth, chosen));
    const index = chosen ?? timeline.points.length - 1, point = timeline.points[index];
    if (!point || (chosen == null && canvas.hasAttribute("aria-valuenow"))) return;
    canvas.setAttribute("aria-valuemax", timeline.points.length - 1);
    canvas.setAttribute("aria-valuenow", index);
    canvas.setAttribute("aria-valuetext", `${clock(timeline.first + index * timeline.step + timeline.unix_offset)}: `
      + `${amount(point.requests_per_s)} requests per second, median ${latency(point.p50_ms)}, ${count(point.failed)} failed`);
  }

  /** Load the timeline once per point, and more often while the cluster's state changes. */
  async function load(health) {
    const state = JSON.stringify([seconds, health.term, health.problems.map(({ kind, node }) => kind + node), health.members.length]);
    const isFresh = state === loadedFor && performance.now() - loadedAt < Math.min(5000, 1000 * timeline.step) - 500;
    if (isFresh || isLoading) return;
    isLoading = true;
    try {
      const period = seconds;
      timeline = await api(`timeline?seconds=${period}`, AbortSignal.timeout(3000));
      [shownSeconds, loadedAt, loadedFor] = [period, performance.now(), state];
    } catch {
      return; // the verdict reports that the node does not respond
    } finally {
      isLoading = false;
    }
    update(events, eventItems(timeline));
    draw();
  }

  const choose = (index) => {
    chosen = index;
    draw();
  };
  canvas.onpointermove = ({ clientX }) => {
    if (!timeline) return;
    const share = (clientX - canvas.getBoundingClientRect().left - LEFT) / (canvas.clientWidth - LEFT - RIGHT);
    const index = Math.floor((timeline.now - shownSeconds * (1 - share) - timeline.first) / timeline.step);
    choose(timeline.points[index] ? index : null);
  };
  canvas.onpointerleave = canvas.onblur = () => choose(null);
  canvas.onkeydown = (event) => {
    const last = (timeline?.points.length ?? 0) - 1, from = chosen ?? last + 1;
    const to = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: last }[event.key];
    if (to === undefined) return;
    event.preventDefault();
    choose(Math.max(0, Math.min(last, to)));
  };
  window.addEventListener("resize", draw, { signal });

  return (overview) => {
    const { health } = overview;
    const uptime = health.members.find(({ node }) => node === health.node)?.usage?.uptime_s ?? Infinity;
    seconds = PERIODS.has(asked) ? asked : [...PERIODS.keys()].find((each) => each > uptime) ?? 3600;
    load(health);
    update(tiles, figures(overview));
    update(memberTable, members(health));
    update(periods, [...PERIODS].map(([each, name]) =>
      h("a", { href: link("overview", { seconds: each }), "aria-current": each === seconds ? "true" : null }, name)));
  };
}

function eventItems(timeline) {
  const numbered = marked(timeline);
  if (!timeline.events.length) return h("li.empty", "No elections, membership changes or problems in this period.");
  return [...timeline.events].sort((one, other) => one.at - other.at).reverse().map((event) => h(`li.${event.kind}`,
    h("span.badge", { "aria-hidden": true }, numbered.indexOf(event) + 1 || ""),
    h("div", h("p.muted", h("time", clock(event.at + timeline.unix_offset)), ` · ${EVENT_NAMES[event.kind]}`), h("p", event.text))));
}
