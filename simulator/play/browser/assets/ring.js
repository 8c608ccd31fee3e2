// The picture of the cluster: its nodes in a ring, the client in the middle, and the messages between them.

import { $, redraw, say, short, svg, termColour } from "./dom.js";

const RADIUS = 62, TIMER_RADIUS = 69, WIDE = 272, HIGH = 232, LANE = 13;
const LABELS = {
  PreVote: () => "pre-vote?",
  PreVoteReply: (fields) => (fields.granted ? "would ✓" : "no ✗"),
  RequestVote: () => "vote?",
  VoteReply: (fields) => (fields.granted ? "vote ✓" : "no ✗"),
  AppendEntries: (fields) => (fields.entries?.length ? `entry ${fields.prev_log_index + 1}` : "♥"),
  AppendAccepted: (fields, flight) => (flight.isQuiet ? "✓" : `has ${fields.match_index} ✓`),
  AppendRejected: () => "rejected ✗",
};

export const isUp = (node) => node.state === "up";

const scaleOf = (nodes) => Math.max(1, nodes.length / 6);

function placesOf(nodes) {
  const places = { client: [0, 0] }, scale = scaleOf(nodes);
  nodes.forEach(({ name }, at) => {
    const angle = (2 * Math.PI * at) / nodes.length;
    places[name] = [scale * WIDE * Math.sin(angle), -scale * HIGH * Math.cos(angle)];
  });
  return places;
}

export function drawRing(film, selected, hasMachine) {
  const { nodes, cut, client, timers = {} } = film.state, places = placesOf(nodes);
  redraw($("links"), [nodes.length, cut], () => {
    const lowest = Math.max(...Object.values(places).map(([, y]) => y));
    const [left, top] = [scaleOf(nodes) * WIDE + 88, scaleOf(nodes) * HIGH + 96];
    $("ring").setAttribute("viewBox", `${-left} ${-top} ${2 * left} ${top + lowest + 100}`);
    const fence = island(cut.map((name) => places[name]));
    return [fence.slice(0, -1), links(nodes, cut, places), fence.at(-1)];
  });
  redraw($("nodes"), [nodes, client, selected], () => [
    clientShape(client, selected === "client", hasMachine),
    nodes.map((node) => nodeShape(node, places[node.name], selected === node.name)),
  ]);
  for (const { name } of nodes) {
    const timer = timers[name], left = timer ? Math.max(0, timer.due - film.now) : 0;
    $(`timer-${name}`).setAttribute("stroke-dasharray", `${timer ? Math.min(1, left / timer.full) : 0} 1`);
    say($(`left-${name}`), timer ? `${timer.retries ? "retry " : ""}${left.toFixed(1)} s` : "");
  }
  const flying = film.flying().filter(({ src, dst }) => src !== dst);
  redraw($("flights"), [film.now, selected, flying.map((each) => each.id + each.fate)], () =>
    flying.map((each, at) => {
      const ahead = flying.slice(0, at).filter(({ src, dst }) => src === each.src && dst === each.dst).length;
      return flightShape(each, film.now, places, film.isReal ? 0 : ahead, selected === each.id);
    }));
  say($("headline"), headline(nodes, cut, film.isReal));
}

function links(nodes, cut, places) {
  return nodes.flatMap((one, at) => nodes.slice(0, at)
    .filter((other) => cut.includes(one.name) === cut.includes(other.name))
    .map((other) => svg("path", { class: "link", d: `M${places[one.name]}L${places[other.name]}` })));
}

// A fence around the nodes that were cut off: a disc for each of its nodes, and bridges between them.
function island(points) {
  if (!points.length) return [];
  const [[x, y]] = points, discs = points.map((point) => `M${point}h0`).join("");
  const bridges = `M${points.join("L")}`;
  // The label goes on a bridge that is clear of the client, or else beside the first node.
  const middles = points.slice(1)
    .map((to, at) => ({ x: (points[at][0] + to[0]) / 2, y: (points[at][1] + to[1]) / 2 + 6 }));
  const label = middles.find((each) => Math.hypot(each.x, each.y) > 110) ?? { x, y: y + (y > 0 ? -92 : 104) };
  const layer = (name, margin) => [[discs, 154], [bridges, 84]]
    .map(([d, width]) => svg("path", { class: name, d, "stroke-width": width + margin }));
  const name = svg("text", { class: "island-name", ...label }, "✂ cut off");
  return [...layer("island edge", 8), ...layer("island", 0), name];
}

function nodeShape(node, [x, y], isSelected) {
  const role = node.role.split(" ")[0], follows = node.role.split(" of ")[1];
  const up = { knows: "no leader", leader: "★ leader" }[role] ?? role;
  const title = { up, paused: "❚❚ paused", starting: "starting" }[node.state] ?? `✕ ${node.state}`;
  const vote = node.vote ? `vote: ${{ [node.name]: "itself", "-": "none" }[node.vote] ?? node.vote}`
    : follows ? `of ${follows}` : node.committed !== "?" && `commit ${short(node.committed, 6)}`;
  const classes = `node ${isUp(node) ? role : "off"} ${isSelected ? "selected" : ""}`;
  return svg("g", { class: classes, transform: `translate(${x} ${y})`, "data-node": node.name, role: "button" },
    svg("circle", { class: "body", r: RADIUS }),
    svg("circle", { class: "timer", id: `timer-${node.name}`, r: TIMER_RADIUS, pathLength: 1 }),
    svg("text", { class: "name", y: -27 }, node.name),
    svg("text", { class: "role", y: -7 }, title.toUpperCase()),
    svg("rect", { x: -38, y: 1, width: 76, height: 22, rx: 6, fill: termColour(node.term) }),
    svg("text", { class: "term", y: 18 }, `term ${short(node.term, 6)}`),
    svg("text", { class: "vote", y: 39 }, vote),
    svg("text", { class: "left", id: `left-${node.name}`, y: y > 0 ? 92 : -79 }));
}

function clientShape(request, isSelected, hasMachine) {
  const [text, outcome, reply] = request ?? [hasMachine ? "send a request" : "put or get", null];
  const [half, letters] = hasMachine ? [130, 29] : [72, 15];
  const result = outcome === "" ? "waiting…" : reply ? reply : outcome?.startsWith('"') ? outcome.replace(/^"" .*/, "no value")
    : outcome?.split(/;| outcome/)[0];
  const classes = `node client ${isSelected ? "selected" : ""} ${outcome?.startsWith("WRONG") ? "wrong" : ""}`;
  return svg("g", { class: classes, "data-node": "client", role: "button" },
    outcome && svg("title", {}, `${text}: ${outcome}`),
    svg("rect", { class: "body", x: -half, y: -32, width: 2 * half, height: 64, rx: 10 }),
    svg("text", { class: "name", y: result ? -13 : -4 }, "client"),
    svg("text", { y: result ? 5 : 15 }, short(request ? text.replace(/^send /, "") : text, letters + 2)),
    svg("text", { class: "outcome", y: 23 }, short(result ?? "", letters)));
}

// `ahead` is the number of earlier messages on the same link, beside which this one travels.
function flightShape(flight, now, places, ahead, isSelected) {
  const [[x0, y0], [x1, y1]] = [places[flight.src], places[flight.dst]], length = Math.hypot(x1 - x0, y1 - y0) || 1;
  const [dx, dy] = [(x1 - x0) / length, (y1 - y0) / length], lane = LANE + 24 * Math.min(ahead, 3);
  const at = (distance) => [x0 + dx * distance - dy * lane, y0 + dy * distance + dx * lane];
  const isLost = !["delivered", "under way"].includes(flight.fate), isCut = flight.fate === "cut off";
  const [begin, end] = [RADIUS + 38, length - RADIUS - 22];
  const share = (now - flight.sent) / (flight.arrives - flight.sent);
  const [x, y] = at(begin + (end - begin) * (isCut ? Math.min(share, 0.1) : share));
  const name = LABELS[flight.class]?.(flight.fields, flight) ?? short(flight.outcome ?? flight.type, 16);
  const label = isLost ? `✕ ${flight.fate === "dropped" ? "dropped" : "lost"}` : name, half = 9 + 4.5 * label.length;
  const classes = Object.entries({
    flight: true,
    reply: flight.dst === "client" || /reply|response|accepted|rejected/i.test(flight.type),
    vote: /vote/i.test(flight.type),
    "entry-carrier": /append/i.test(flight.type),
    quiet: flight.isQuiet || flight.fate === "to nobody",
    refusal: name.includes("✗") || ["refused", "error"].includes(flight.outcome),
    lost: isLost,
    unsent: flight.unsent,
    selected: isSelected,
  }).filter(([, applies]) => applies).map(([each]) => each);
  const tip = Math.min(half / Math.abs(dx), 14 / Math.abs(dy)), [tailX, tailY] = at(RADIUS + 8);
  const turned = `translate(${x} ${y}) rotate(${(Math.atan2(dy, dx) * 180) / Math.PI})`;
  return svg("g", { class: classes.join(" "), "data-flight": flight.id },
    !flight.unsent && svg("line", { x1: tailX, y1: tailY, x2: x, y2: y }),
    !isLost && !flight.unsent && svg("path", { d: `M${tip + 3} -5l11 5l-11 5z`, transform: turned }),
    svg("rect", { x: x - half, y: y - 12, width: 2 * half, height: 24, rx: 12 }),
    svg("text", { x, y: y + 5 }, label));
}

// One sentence about the whole cluster, which no node could know.
function headline(nodes, cut, isReal) {
  const running = nodes.filter(isUp), needed = Math.floor(nodes.length / 2) + 1;
  const reachedBy = (node) => running.filter(({ name }) => cut.includes(name) === cut.includes(node.name));
  const reach = (node) => reachedBy(node).length;
  const inRole = (role) => running.filter((node) => node.role === role).sort((a, b) => b.term - a.term);
  const said = inRole("leader").map((node, _, [latest]) => {
    const { name, term } = node, reached = reach(node);
    if (reached < needed) return `${name} still acts as leader, but reaches ${reached} of ${nodes.length} nodes.`;
    return term !== latest.term ? `${name} has not yet learned that term ${term} is over.`
      : `${name} is the leader${term === "?" ? "" : ` of term ${term}`}.`;
  });
  const candidates = inRole("candidate").filter((node, _, [first]) => node.term === first.term);
  const isDecided = inRole("leader").some(({ term }) => Number(term) >= Number(candidates[0]?.term));
  if (candidates.length && !isDecided && said.length && candidates.every((each) => reach(each) < needed)) {
    said.push(`${candidates[0].name} campaigns in term ${candidates[0].term}, but reaches no majority.`);
  } else if (candidates.length && !isDecided) {
    const term = candidates[0].term, voters = nodes.filter((node) => node.term === term && node.vote !== "-");
    const votes = candidates.map(({ name }) => voters.filter((node) => node.vote === name).length);
    const open = (candidate) => reachedBy(candidate).filter((node) => !voters.includes(node)).length;
    const isSplit = candidates.length > 1 && candidates.every((each, at) => votes[at] + open(each) < needed);
    const tally = candidates.map(({ name }, at) => `${votes[at]} for ${name}`).join(", ");
    said.push(isSplit ? `Split vote in term ${term}: nobody can get ${needed} votes.`
      : `Election in term ${term}: the winner needs ${needed} votes.`, `Votes cast: ${tally}.`);
  } else if (!running.some((node) => reach(node) >= needed)) {
    said.push(`No majority: ${needed} nodes must be running and connected.`);
  } else if (!inRole("leader").some((node) => reach(node) >= needed)) {
    const asking = inRole("pre-candidate").filter((node) => reach(node) >= needed).map(({ name }) => name);
    const none = `${said.length ? "The majority has no" : "No"} leader`;
    const terms = running.map(({ term }) => Number(term)).filter((term) => term >= 0);
    const highest = terms.length ? ` The highest term is ${Math.max(...terms)}.` : "";
    said.push(asking.length ? `Pre-vote: could ${asking.join(" or ")} win an election?`
      : isReal ? `No node${said.length ? " of the majority" : ""} says that it leads.${highest}`
      : `${none} until a timer runs out.`);
  }
  return said.slice(-2).join("\n");
}
