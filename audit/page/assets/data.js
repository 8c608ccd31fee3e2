// Loading of the page's compressed data blocks: columns of numbers, one long string of records, and a failure's story.

const NONE = -1;
const FORM = { opened: 0, event: 1, took: 2, did: 3 };
const FATE = { received: 0, lost: 1, unrecorded: 2, unsent: 3, repeated: 4 };
const RECORD_COLUMNS = ["time", "form", "lane", "kind", "actor", "cause", "term", "low", "high", "file", "line"];
const MESSAGE_COLUMNS = ["send", "receive", "source", "target", "kind", "fate", "why"];
const BAND_COLUMNS = ["lane", "first", "last", "role", "term"];
const ENDING_COLUMNS = ["lane", "last", "how"];
const REQUEST_COLUMNS = ["lane", "came", "answered", "kind", "answer", "row", "mid", "first", "asked", "detail"];
const LOG_COLUMNS = ["position", "first", "last", "term", "commit"];
const CAPTION_COLUMNS = ["position", "text", "weight"];
const WEIGHT = { detail: 0, cause: 1, key: 2, entry: 3 };

/** Return the decoded text of the element `id`, which holds gzip data in base64. */
async function unpacked(id) {
  const letters = atob(document.getElementById(id).textContent.trim());
  const bytes = new Uint8Array(letters.length);
  for (let i = 0; i < letters.length; i++) bytes[i] = letters.charCodeAt(i);
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  return new Response(stream).text();
}

/** Return an object that maps each name to its column, or to an empty array if the table has no rows. */
function named(names, columns) {
  return Object.fromEntries(names.map((name, i) => [name, columns[i] ?? []]));
}

/** Load the page's model. Times are in seconds since the first request or, if unknown, the first record. */
async function loaded() {
  const [pictured, text, story] = await Promise.all(["data-picture", "data-records", "data-story"].map(unpacked));
  const data = JSON.parse(pictured);
  const records = recordsOf(data.records);
  const model = {
    story: storyOf(JSON.parse(story)), failure: JSON.parse(story)?.headline,
    ...data, records, text, offsets: lineOffsets(text, records.count),
    messages: messagesOf(named(MESSAGE_COLUMNS, data.messages), records),
    bands: rowsOf(BAND_COLUMNS, data.bands),
    endings: rowsOf(ENDING_COLUMNS, data.endings),
    requests: rowsOf(REQUEST_COLUMNS, data.requests),
    logs: rowsOf(LOG_COLUMNS, data.logs).sort((a, b) => inTimeOrder(records, a.position, b.position)),
    captions: captionsOf(data.captions),
    begin: records.time.reduce((first, time) => Math.min(first, time), 0),
    end: records.time.reduce((latest, time) => Math.max(latest, time), 0),
  };
  return { ...model, ...groupsOf(model), heartbeats: heartbeatsOf(model) };
}

/** Return the narrator's sentences by the position of their record. */
function captionsOf(columns) {
  const found = new Map();
  for (const each of rowsOf(CAPTION_COLUMNS, columns)) found.set(each.position, [...(found.get(each.position) ?? []), each]);
  return found;
}

/** Compare the records `i` and `j` by time, and simultaneous ones by causal order. */
function inTimeOrder({ time }, i, j) {
  return time[i] - time[j] || i - j;
}

/** Decode the record columns: time deltas become absolute times, and cause distances become positions. */
function recordsOf(columns) {
  const raw = named(RECORD_COLUMNS, columns);
  const count = raw.time.length;
  const time = new Float64Array(count);
  let microseconds = 0;
  for (let i = 0; i < count; i++) time[i] = (microseconds += raw.time[i]) / 1e6;
  const cause = Int32Array.from(raw.cause, (back, i) => (back ? i - back : NONE));
  const rest = RECORD_COLUMNS.slice(1).map((name) => [name, Int32Array.from(raw[name])]);
  const [term, low, high] = [raw.term, raw.low, raw.high].map((each) => Float64Array.from(each)); // these exceed 32 bits
  return { ...Object.fromEntries(rest), count, time, cause, term, low, high };
}

/** Return the start offset of each line of `text`, followed by the offset just after the last line. */
function lineOffsets(text, count) {
  const offsets = new Uint32Array(count + 1);
  for (let i = 1; i <= count; i++) {
    const end = text.indexOf("\n", offsets[i - 1]);
    offsets[i] = end < 0 ? text.length + 1 : end + 1;
  }
  return offsets;
}

/** Convert columns to row objects. Used for bands, endings, requests and log changes, which are few. */
function rowsOf(names, columns) {
  return (columns[0] ?? []).map((_, i) => Object.fromEntries(names.map((name, c) => [name, columns[c][i]])));
}

/** Add start and end times to the message columns. A message with an unknown end gets the median latency. */
function messagesOf(columns, records) {
  const count = columns.send.length;
  const start = new Float64Array(count);
  const end = new Float64Array(count);
  const typical = typicalFlight(columns, records);
  for (let m = 0; m < count; m++) {
    const { send, receive } = { send: columns.send[m], receive: columns.receive[m] };
    start[m] = send === NONE ? records.time[receive] - typical : records.time[send];
    end[m] = receive === NONE ? start[m] + typical : records.time[receive];
  }
  return { ...columns, count, start, end, typical };
}

/** Return the median time from send to receipt, in seconds. */
function typicalFlight(columns, records) {
  const flights = [];
  for (let m = 0; m < columns.send.length; m++) {
    const known = columns.send[m] !== NONE && columns.receive[m] !== NONE;
    if (known) flights.push(records.time[columns.receive[m]] - records.time[columns.send[m]]);
  }
  return flights.length ? flights.sort((a, b) => a - b)[flights.length >> 1] : 0.001;
}

/** Build the time-sorted drawing groups: messages by pair and kind, events by lane and kind, actors, requests. */
function groupsOf(model) {
  const { records, requests } = model;
  const events = [];
  const inner = [];
  for (let i = 0; i < records.count; i++) {
    if (records.form[i] === FORM.event || records.form[i] === FORM.opened) events.push(i);
    else inner.push(i);
  }
  return {
    messageGroups: messageGroups(model, Array.from(model.messages.send.keys())),
    eventGroups: eventGroups(model, events),
    actorGroups: grouped(inner, (i) => records.lane[i] * 4096 + records.actor[i], (i) => records.time[i], (i) => records.time[i]),
    requestGroups: grouped(
      Array.from(requests.keys()),
      (r) => requests[r].lane * 64 + requests[r].row,
      (r) => requestStart(model, requests[r]), (r) => requestEnd(model, requests[r]),
    ),
  };
}

/** Group the messages `items` by sender, receiver, kind and delivery outcome. */
function messageGroups({ messages }, items) {
  const key = (m) => ((messages.source[m] * 128 + messages.target[m]) * 512 + messages.kind[m]) * 8 + messages.fate[m];
  return grouped(items, key, (m) => messages.start[m], (m) => messages.end[m]);
}

/** Group the event records `items` by lane and kind. */
function eventGroups({ records }, items) {
  return grouped(items, (i) => records.lane[i] * 512 + records.kind[i], (i) => records.time[i], (i) => records.time[i]);
}

/** Return the arrival time of a request, or its reply time if the arrival was not recorded. */
function requestStart({ records }, { came, answered }) {
  return records.time[came === NONE ? answered : came];
}

/** Return the reply time of a request, or the end of the run if it has no reply. */
function requestEnd({ records }, { answered }) {
  return answered === NONE ? records.time[records.count - 1] : records.time[answered];
}
