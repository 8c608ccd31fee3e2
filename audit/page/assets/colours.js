// Colours by kind. They come from CSS variables, so that only the style sheet handles light and dark mode.

const MESSAGE_COLOURS = {
  append: "append", "append (empty)": "heartbeat", append_accepted: "accepted", append_rejected: "rejected",
  pre_vote: "pre-vote", pre_vote_reply: "pre-vote", request_vote: "vote", vote_reply: "vote-reply",
  leader_lost: "pre-vote", stepped_down: "pre-vote",
  leader_check: "check", timeout_now: "vote", install_snapshot: "snapshot", snapshot_reply: "accepted", hello: "hello",
};
const EVENT_STYLES = {
  "entry.committed": ["diamond", "commit"], "state.replaced": ["diamond", "snapshot"],
  "role.changed": ["triangle", "notable"], "term.advanced": ["triangle", "plain"],
  "vote.granted": ["ring", "vote"], "vote.refused": ["ring", "vote-reply"], "pre_vote.answered": ["ring", "pre-vote"],
  "request.held": ["dot", "redirect"], "request.answered": ["dot", "ok"], "request.repeated": ["dot", "redirect"],
  "node.started": ["dot", "plain"], "node.stopped": ["dot", "plain"], opened: ["dot", "plain"],
  "log.conflicted": ["square", "notable"], "log.truncated": ["square", "notable"],
  "append.rejected": ["square", "rejected"], "follower.demoted": ["square", "check"],
  "snapshot.saved": ["square", "snapshot"], "snapshot.installed": ["square", "snapshot"],
  "snapshot.sent": ["ring", "snapshot"], "snapshot.resent": ["ring", "snapshot"],
  "snapshot.refused": ["square", "rejected"], "write.repeated": ["dot", "redirect"],
  "run.noted": ["triangle", "notable"], "requests.began": ["triangle", "plain"], "process.ended": ["square", "notable"],
};
const ERROR_EVENTS = /^(node\.failed|machine\.failed|answer\.|datagram\.|message\.impossible|trail\.)/;

let palette = {};

/** Read the palette from the CSS variables. Called again whenever the colour scheme changes. */
function readPalette() {
  const style = getComputedStyle(document.documentElement);
  const names = [...new Set([
    ...Object.values(MESSAGE_COLOURS), ...Object.values(EVENT_STYLES).map(([, colour]) => colour),
    "paper", "sheet", "line", "grid", "ink", "soft", "faint", "accent", "accent-soft", "on-role", "unknown", "open", "fail",
    "lost", "trouble", "actor", "port", "follower", "pre_candidate", "candidate", "leader", "learner", "removed", "raised",
  ])];
  palette = Object.fromEntries(names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]));
}

function messageColour(kind) {
  return MESSAGE_COLOURS[kind] ? palette[MESSAGE_COLOURS[kind]] : hashedColour(kind);
}

/** Return a colour for a third-party message kind, derived from a hash of its name. */
function hashedColour(kind) {
  let hash = 7;
  for (const letter of kind) hash = (hash * 31 + letter.codePointAt(0)) % 9973;
  return `hsl(${(hash * 47) % 360} 55% 52%)`;
}

/** Return the shape and colour of an event's mark. */
function eventStyle(kind) {
  const [shape, colour] = EVENT_STYLES[kind] ?? (ERROR_EVENTS.test(kind) ? ["sign", "trouble"] : ["dot", "plain"]);
  return { shape, colour: palette[colour] };
}

function roleColour(role) {
  return palette[role] ?? palette.follower;
}

function answerColour(answer) {
  if (answer === "duplicate" || answer === "wrong" || answer === "error") return palette.trouble;
  if (answer === "refused") return palette.vote;
  return palette[answer] ?? palette.open;
}

/** Return the colour of a term. Consecutive terms get clearly different hues, which eventually repeat. */
function termColour(term) {
  return term === 0 ? palette.faint : `hsl(${(term * 137 + 200) % 360} 62% 55%)`;
}
