// Text formatting of times, titles and one-line record summaries.

/** The record kind of a printed line, and the actor name used for a third-party replica as a whole. */
const PRINTS = "prints";
const THIRD_PARTY = "replica";
/** The lane for records that belong to no single replica. */
const NETWORK = "net";

/** Format a time in seconds, with enough decimals to resolve `step`. */
function timeText(seconds, step = 1e-6) {
  const digits = Math.min(6, Math.max(0, -Math.floor(Math.log10(step) + 1e-9)));
  return `${seconds.toFixed(digits)} s`;
}

function durationText(seconds) {
  if (seconds < 1e-3) return `${Math.round(seconds * 1e6)} µs`;
  return seconds < 1 ? `${(seconds * 1e3).toFixed(seconds < 0.01 ? 2 : 1)} ms` : `${seconds.toFixed(3)} s`;
}

function rangeText(low, high) {
  return low === high ? String(low) : `${low}–${high}`;
}

function counted(count, what) {
  return `${count.toLocaleString("en")} ${what}${count === 1 ? "" : "s"}`;
}

/** Return record `i` as stored in the trail, without its checksum. Datagram payloads are parsed if they are JSON. */
function recordAt({ text, offsets }, i) {
  const record = JSON.parse(text.slice(offsets[i], offsets[i + 1] - 1));
  if (record.record === "event") {
    const { fields, ...rest } = record;
    return { ...rest, ...fields };
  }
  if (record.type === "Datagrams" && Array.isArray(record.message?.payloads)) {
    record.message.payloads = record.message.payloads.map(parsedIfJson);
  }
  return record;
}

function parsedIfJson(payload) {
  try {
    return typeof payload === "string" ? JSON.parse(payload) : payload;
  } catch {
    return payload;
  }
}

/** Return the record that represents an item: a message's send, a request's arrival or a band's first record. */
function recordOf({ messages, requests, bands }, { type, id }) {
  switch (type) {
    case "message": return messages.send[id] === NONE ? messages.receive[id] : messages.send[id];
    case "request": return requests[id].came === NONE ? requests[id].answered : requests[id].came;
    case "band": return bands[id].first;
    default: return id;
  }
}

/** Return the location of a record as FILE:LINE. */
function placeOf({ files, records }, i) {
  return `${files[records.file[i]]}:${records.line[i]}`;
}

function messageLabel({ records, messages }, m, kind) {
  const i = messages.send[m] === NONE ? messages.receive[m] : messages.send[m];
  if (!records.high[i]) return kind;
  if (kind === "install_snapshot" || kind === "snapshot_reply") return `${kind} up to ${records.high[i]}`;
  return kind === "append" || kind === "append_accepted" ? `${kind} ${rangeText(records.low[i], records.high[i])}` : kind;
}

/** Return the outcome of a request that has a reply: its result, or else what became of it. */
function outcomeText({ answers }, { answer, detail }) {
  const kind = answers[answer];
  if (kind === "redirect") return "a redirect";
  if (kind === "refused" || kind === "error" || kind === "fail") return detail ? `${kind}: ${detail}` : kind;
  return detail || "ok";
}

/** Return a request with its outcome, if it has one; empty if the trail does not quote the request. */
function requestLine(model, request) {
  return request.asked && request.answered !== NONE ? `${request.asked} → ${outcomeText(model, request)}` : request.asked;
}

function replySentence(model, request) {
  const [node, asked] = [model.lanes[request.lane], `\`${request.asked}\``];
  return model.answers[request.answer] === "refused" ? `${node} refused ${asked}: ${request.detail}` : `${node} answered ${asked} with ${outcomeText(model, request)}`;
}

/** Return the one-line title of a message, request, band or record. */
function titleOf(model, thing) {
  const { lanes, kinds, records, messages, requests, bands, roles } = model;
  switch (thing.type) {
    case "message": {
      const m = thing.id;
      return `${messageLabel(model, m, kinds[messages.kind[m]])}   ${lanes[messages.source[m]]} → ${lanes[messages.target[m]]}`;
    }
    case "request": {
      const request = requests[thing.id];
      return `${kinds[request.kind]} ${request.mid} at ${lanes[request.lane]}: ${model.answers[request.answer]}`;
    }
    case "band": {
      const band = bands[thing.id];
      return `${lanes[band.lane]}: ${roles[band.role].replace("_", "-")} in term ${band.term}`;
    }
    default: return `${lanes[records.lane[thing.id]]}: ${shortLine(model, thing.id)}`;
  }
}

/** Return the line of replica output in record `i`. */
function printedText(model, i) {
  return recordAt(model, i).value.text;
}

/** Summarize a record without its replica: kind, term and indexes, then the actor. */
function shortLine(model, i) {
  const { records, kinds, actors } = model;
  if (kinds[records.kind[i]] === PRINTS) return `prints ${printedText(model, i)} · ${actors[records.actor[i]]}`;
  const isSeen = actors[records.actor[i]] === THIRD_PARTY;
  const verb = { [FORM.took]: isSeen ? "receives " : "took ", [FORM.did]: isSeen ? "sends " : "did " }[records.form[i]] ?? "";
  const index = records.high[i] ? ` index ${rangeText(records.low[i], records.high[i])}` : "";
  const term = records.term[i] ? ` term ${records.term[i]}` : "";
  const actor = records.form[i] === FORM.opened ? "" : ` · ${actors[records.actor[i]]}`;
  return `${verb}${kinds[records.kind[i]]}${term}${index}${actor}`;
}

/** Return the detail lines of an item: its times and trail locations. */
function factsOf(model, thing) {
  const { records, messages, requests, bands } = model;
  const at = (i) => `${timeText(records.time[i])} (${placeOf(model, i)})`;
  switch (thing.type) {
    case "message": return messageFacts(model, thing.id, at);
    case "request": {
      const { came, answered } = requests[thing.id];
      const span = came !== NONE && answered !== NONE ? `, after ${durationText(records.time[answered] - records.time[came])}` : "";
      const arrival = came === NONE ? "arrival not recorded" : `arrived ${at(came)}`;
      return [requestLine(model, requests[thing.id]), arrival, answered === NONE ? "not answered" : `answered ${at(answered)}${span}`].filter(Boolean);
    }
    case "band": {
      const { first, last } = bands[thing.id];
      return [`from ${at(first)}`, `for ${durationText(records.time[last] - records.time[first])}`];
    }
    default: return [at(thing.id)];
  }
}

function messageFacts(model, m, at) {
  const { records, messages } = model;
  const { send, receive, fate } = messages;
  const flight = send[m] !== NONE && receive[m] !== NONE ? `, after ${durationText(records.time[receive[m]] - records.time[send[m]])}` : "";
  const end = {
    [FATE.lost]: `lost: ${model.losses[messages.why[m]] || "its receiver has no record of it"}`,
    [FATE.unrecorded]: "not received by the end of the receiver's trail; it may have been in flight",
    [FATE.repeated]: `received again ${receive[m] === NONE ? "" : at(receive[m])}${flight}`,
  }[fate[m]];
  const sent = send[m] === NONE ? "send not recorded" : `sent ${at(send[m])}`;
  return [...snapshotFacts(model, m), sent, end ?? `received ${at(receive[m])}${flight}`];
}

/** Describe which snapshot records a message carries or acknowledges; empty for other messages. */
function snapshotFacts(model, m) {
  const { kinds, messages } = model;
  const kind = kinds[messages.kind[m]];
  if (messages.send[m] === NONE || (kind !== "install_snapshot" && kind !== "snapshot_reply")) return [];
  const { offset, records, done } = recordAt(model, messages.send[m]).value;
  if (kind === "snapshot_reply") return [`has ${counted(offset, "record")} of it`];
  return [`${partText(offset, records.length)} of the snapshot${done ? ", the last" : ""}`];
}

/** Format the range of records in a snapshot chunk that has `count` records and starts after `offset`. */
function partText(offset, count) {
  return count === 0 ? "no records" : `record${count === 1 ? "" : "s"} ${rangeText(offset + 1, offset + count)}`;
}
