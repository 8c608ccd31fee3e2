// The cards that open at a click on a node, the client or a message. Each of their buttons stands for a command.

import { button, html, row } from "./dom.js";
import { requestRows } from "./requests.js";
import { isUp } from "./ring.js";

const FATES = {
  dropped: "It was dropped.",
  "cut off": "It is lost, because of the partition.",
  "to nobody": "It is lost, because its receiver is down.",
};
const ENVELOPE = ["src", "dst", "type", "clock", "crc", "at", "no_lease"];

const title = (text, page) => html("h2", {}, text, button("Close", "escape", page.close));

export const clientCard = (page) => [title("A request to the leader", page), requestRows("", page)];

// Each button has the same place in the cards of all nodes.
export function nodeCard(name, { nodes, cut }, page) {
  const node = nodes.find((each) => each.name === name), isPaused = node.state === "paused";
  const isLive = isUp(node) || isPaused, canCampaign = (each) => isUp(each) && each.role !== "leader";
  const does = (label, key, line, isPossible = true) =>
    button(label, key, () => page.command(line), { disabled: !isPossible });
  const isCut = cut.includes(name), side = isCut ? cut.filter((each) => each !== name) : [...cut, name];
  const partners = nodes.filter((each) => each !== node && canCampaign(each)).map((each) => each.name);
  return [
    title(`Node ${name}`, page),
    requestRows(name, page, !isLive),
    row(
      does("Kill", "k", `kill ${name}`, isLive),
      does("Restart", "r", `restart ${name} &`),
      isPaused ? does("Resume", "z", `resume ${name} &`) : does("Pause", "z", `pause ${name}`, isUp(node))),
    row(
      does(isCut ? "Reconnect" : "Cut off", "c", side.length ? `partition ${side.join(" ")}` : "heal &",
        side.length < nodes.length),
      !page.isReal && does("Time out", "t", `timeout ${name} &`, canCampaign(node)),
      !page.isReal && button("Actors", "a", () => page.open(name))),
    !page.isReal && canCampaign(node) && partners.length > 0 && html("div", { class: "row partners" },
      html("span", {}, "Time out together with"),
      partners.map((each) => html("button", {
        "data-key": `shift ${Number(each)}`, onclick: () => page.command(`timeout ${name} ${each} &`),
      }, `${each} `, html("kbd", {}, `⇧${Number(each)}`)))),
  ];
}

export function messageCard(flight, page) {
  const isClients = [flight.src, flight.dst].includes("client");
  const obstacle = FATES[flight.fate] ?? (page.isReal ? "In real time, a message has arrived before it is drawn."
    : isClients ? "The client's messages are never lost."
    : !flight.drop && "The last command has already delivered it. Use Step or Run to catch a message.");
  const fields = Object.entries(flight.fields).filter(([name]) => page.isReal || !ENVELOPE.includes(name))
    .map(([name, value]) => `${name}: ${JSON.stringify(value)}`);
  return [
    title(`${flight.class ?? flight.type}, from ${flight.src} to ${flight.dst}`, page),
    html("p", {}, flight.text),
    obstacle ? html("p", {}, obstacle) : row(button("Drop this message", "d", () => page.command(flight.drop))),
    html("pre", {}, fields.join("\n") || flight.json),
  ];
}
