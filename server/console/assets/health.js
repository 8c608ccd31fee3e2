// The verdict at the top of every page, the key figures, and the table of members.

import { h, loginLink, table } from "./dom.js";
import { NONE, amount, clock, count, duration, latency, plural, sentence, size, stateName, tone } from "./format.js";

const SYMBOLS = { healthy: "M7 12.5l3.5 3.5 6.5-7.5", warning: "M12 7v6m0 4v.1", bad: "M8 8l8 8m0-8l-8 8", unknown: "M7 12h10" };

/** Return the verdict as { tone, title, rest }. `stale` describes the failure of the latest requests, if they fail. */
export function headline(health, stale) {
  if (stale?.status === 401) return { tone: "unknown", title: "Login required", rest: "this node has not accepted the browser's login" };
  if (stale?.status === 403) return { tone: "unknown", title: "Not permitted", rest: "this node has refused the request" };
  if (stale) return { tone: "unknown", title: "Unknown", rest: `no data from ${health ? `node ${health.node}` : "this node"}` };
  if (!health.available) return { tone: "bad", title: "Unavailable", rest: health.reason };
  if (health.members.some((each) => each.is_diverged)) return { tone: "bad", title: "Available", rest: "but committed writes were lost" };
  const { failure_tolerance: spare, healthy_voters: healthy, voters } = health;
  let rest = spare ? `can lose ${plural(spare, "more node")}` : `cannot lose ${healthy < voters ? "another" : "any"} node`;
  if (2 * healthy <= voters) rest = "but writes may be delayed";
  return { tone: health.problems.length ? "warning" : "healthy", title: "Available", rest };
}

export function verdict(health, stale) {
  const { tone: kind, title, rest } = headline(health, stale);
  const symbol = h("svg.symbol", { viewBox: "0 0 24 24", "aria-hidden": true },
    h("circle", { cx: 12, cy: 12, r: 12 }), h("path", { d: SYMBOLS[kind] }));
  return h(`div.card.verdict.${kind}`, symbol,
    h("div", h("h1", h("strong", title), h("span", ` · ${rest}`)), stale ? staleness(health, stale) : explanation(health)));
}

function explanation(health) {
  const leader = health.leader ? ` Node ${health.leader} is the leader in term ${health.term}.` : "";
  const isCutOff = !health.available && health.members.some(({ state }) => state === "unreachable");
  const voters = `${health.healthy_voters} of ${plural(health.voters, "voter")} healthy; a majority is ${Math.floor(health.voters / 2) + 1}.`;
  const tolerance = health.available && ` The failure tolerance is ${health.failure_tolerance}.`;
  return [
    h("p", voters, tolerance, leader, isCutOff && ` If only node ${health.node} is cut off, the others may still be serving.`),
    health.problems.length > 0 && h("ul.problems", health.problems.map(({ kind, text }) => h(`li.${tone(kind)}`, text))),
  ];
}

function staleness(health, { since, status, message }) {
  const age = health && `The figures are from ${clock(since / 1000)}, ${duration((Date.now() - since) / 1000)} ago. `;
  if (status === 401) return h("p.others", age, loginLink("a.button"));
  if (status === 403) {
    return [h("p", message), h("p.others", age, h("a.button", { href: `login?again${location.hash}` }, "Log in as another user"))];
  }
  const others = (health?.members ?? []).filter((each) => each.node !== health.node && /^https?:\/\//.test(each.console_url));
  return [
    h("p", status ? sentence(message.replace(/\.?$/, ". ")) : "It does not respond, but the cluster may be running. ", age, "Retrying."),
    others.length > 0 && h("p.others", "Open the console of ",
      others.map((each) => h("a.button", { href: each.console_url + location.hash }, `node ${each.node}`,
        each.state === "unreachable" && h("span.text.bad", " (was unreachable)")))),
  ];
}

export function figures({ health, traffic, failed_last_minute: failed }) {
  const usages = health.members.map((each) => each.usage).filter(Boolean);
  const data = health.members.find((each) => each.role === "leader")?.usage ?? usages[0];
  const figure = (name, value, note) => h("div.card", h("dt", name), h("dd", value, note && h("small", note)));
  return [
    health.available ? figure("Requests", amount(traffic.requests_per_s), "per second") : figure("Requests", NONE, "unavailable"),
    health.available
      ? figure("Median latency", latency(traffic.p50_ms), traffic.p99_ms == null ? "no requests" : `p99: ${latency(traffic.p99_ms)}`)
      : figure("Median latency", NONE, "unavailable"),
    figure("Failed requests", h(`span.text.${failed ? "bad" : "fine"}`, count(failed)), "in the last minute"),
    figure("Clients", count(usages.reduce((sum, each) => sum + each.clients, 0)), "connected"),
    figure("Keys", count(data?.keys), data && `using ${size(data.memory_bytes)}`),
    health.archive_age_s != null && figure("Archive", duration(health.archive_age_s), "behind"),
  ];
}

function meter(share, kind, text, note) {
  const bar = h(`svg.meter.${kind}`, { "aria-hidden": true }, h("rect.track", { width: "100%", height: 4, rx: 2 }),
    h("rect", { width: `${Math.min(100, Math.max(1.5, 100 * share)).toFixed(1)}%`, height: 4, rx: 2 }));
  return [text, " ", h("span.muted.whole", note), bar];
}

function role(member) {
  if (member.role === "leader") return h("span.text.leader", "Leader");
  return member.role === "follower" && member.state === "unreachable" ? "Voter" : sentence(member.role);
}

export function members(health) {
  const hasTls = health.members.some((each) => each.usage?.certificate_left_s != null);
  const columns = [["Node", "title"], ["Role", "role"], ["Health", "health"], ["Lag", "number lag"], ["Last contact", "number contact"],
    "Release", ["Memory", "usage"], ["Disk", "usage"]];
  return table(hasTls ? [...columns, "Certificate"] : columns, health.members.map((member) => {
    const { usage, last_contact_ms: contact } = member, isHere = member.node === health.node;
    const toneOf = (resource, anyNode) => {
      const found = health.problems.find(({ kind, node }) => kind.startsWith(resource) && (anyNode || node === member.node));
      return found ? tone(found.kind) : "fine";
    };
    const left = usage?.certificate_left_s;
    const certificate = left == null ? NONE
      : h(`span.text.${toneOf("certificate")}`, left > 0 ? `${duration(left)} left` : "Expired");
    return [
      [h("strong", member.node), " ", h("span.muted", member.address)],
      member.leader_priority ? [role(member), " ", h("span.muted", `priority ${member.leader_priority}`)] : role(member),
      h(`span.pill.${tone(member.state)}`, stateName(member.state)),
      member.lag == null ? "unknown" : count(member.lag),
      isHere ? h("span.muted", "this node") : contact == null ? "never" : contact < 1000 ? "< 1 s ago" : `${duration(contact / 1000)} ago`,
      member.release || NONE,
      usage ? meter(usage.memory_bytes / (usage.memory_max_bytes || Infinity), toneOf("memory", true), size(usage.memory_bytes),
        usage.memory_max_bytes ? `of ${size(usage.memory_max_bytes)}` : "without limit") : NONE,
      usage ? meter(1 - usage.disk_free_bytes / (usage.disk_total_bytes || 1), toneOf("disk"), size(usage.disk_free_bytes),
        `free of ${size(usage.disk_total_bytes)}`) : NONE,
      ...(hasTls ? [certificate] : []),
    ];
  }));
}
