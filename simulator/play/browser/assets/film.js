// Plays the frames of one reply. A message takes 2 ms and a timeout 2 s, so time slows down while messages travel.

// Virtual seconds for each real second, at normal speed.
const IDLE = 0.4, HEARTBEATS = 0.005, MESSAGES = 0.002;
// Maximum real seconds for a time without messages, and for the heartbeats and the other messages of one command.
const GAP_MAX_S = 1.5, HEARTBEATS_MAX_S = 4, MESSAGES_MAX_S = 14;
const DELIVERIES_MAX = 40;

function fieldsOf(flight) {
  try {
    return JSON.parse(flight.json);
  } catch {
    return {}; // a very long message is cut off
  }
}

export class Film {
  // The film continues `previous`, if that is given, so that running is smooth.
  constructor({ frames, flights, deliveries, real }, previous) {
    this.frames = frames;
    this.deliveries = deliveries;
    this.flights = flights.map((each) => ({ ...each, fields: fieldsOf(each) }));
    const carriers = this.flights.filter((each) => each.fields.entries?.length);
    for (const each of this.flights) {
      const isAnswered = (carrier) => carrier.dst === each.src && carrier.arrives === each.sent;
      each.isQuiet = each.class === "AppendEntries" ? !carriers.includes(each)
        : each.class === "AppendAccepted" && !carriers.some(isAnswered);
    }
    this.state = {};
    this.now = frames[0].at;
    this.end = frames.at(-1).at;
    this.isReal = real;
    this.spans = this.paced();
    if (previous) {
      Object.assign(this, { now: previous.now, state: previous.state });
      this.frames.unshift(...previous.frames);
      this.spans.unshift(...previous.spans);
    }
    this.advance(0);
  }

  flying(at = this.now) {
    return this.flights.filter((each) => each.sent <= at && at < each.arrives);
  }

  // The latest messages between the actors of a node, each after its time.
  delivered(node) {
    return (this.deliveries[node] ?? []).filter(([at]) => at <= this.now).slice(-DELIVERIES_MAX);
  }

  rate(at = this.now) {
    const flying = this.flying(at);
    return !flying.length ? IDLE : flying.every((each) => each.isQuiet) ? HEARTBEATS : MESSAGES;
  }

  // Divides the film into spans with a constant rate.
  paced() {
    const times = this.flights.flatMap((each) => [each.sent, each.arrives]);
    const ends = [...new Set([...times, this.end])].filter((at) => this.now < at && at <= this.end);
    const spans = ends.sort((a, b) => a - b).map((end, at) => {
      const begin = ends[at - 1] ?? this.now;
      return { end, length: end - begin, rate: this.rate(begin) };
    });
    const total = (rate) => spans.reduce((sum, each) => sum + (each.rate === rate ? each.length / rate : 0), 0);
    const haste = {
      [IDLE]: total(IDLE) / (3 * GAP_MAX_S),
      [HEARTBEATS]: total(HEARTBEATS) / HEARTBEATS_MAX_S,
      [MESSAGES]: total(MESSAGES) / MESSAGES_MAX_S,
    };
    return spans.map(({ end, length, rate }) => ({
      end, rate: Math.max(rate * Math.max(1, haste[rate]), length / GAP_MAX_S),
    }));
  }

  get isOver() {
    return !this.spans.length;
  }

  endsWithin(seconds) {
    return this.spans.reduce((sum, { end, rate }, at) => sum + (end - (this.spans[at - 1]?.end ?? this.now)) / rate, 0)
      <= seconds;
  }

  // Jumps ahead to a time, or to the end.
  seek(at) {
    this.now = Math.max(this.now, Math.min(at, this.end));
    this.spans = this.spans.filter(({ end }) => end > this.now);
    this.advance(0);
  }

  // Jumps to the next arrival of a message, at `node` if that is given, or to the end.
  step(node) {
    const times = node ? this.deliveries[node].map(([at]) => at)
      : this.flights.filter(({ fate }) => fate === "delivered").map(({ arrives }) => arrives);
    this.seek(Math.min(...times.filter((at) => at > this.now)));
  }

  // Plays for some real seconds. Real processes cannot be slowed down, so their time just goes on.
  advance(seconds) {
    if (this.isReal) this.now += seconds;
    while (seconds > 0 && this.spans.length) {
      const { end, rate } = this.spans[0], needed = (end - this.now) / rate;
      this.now = needed > seconds ? this.now + seconds * rate : this.spans.shift().end;
      seconds -= needed;
    }
    while (this.frames.length && this.frames[0].at <= this.now) Object.assign(this.state, this.frames.shift());
  }
}
