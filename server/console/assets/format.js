// Numbers, sizes and times as text. An unknown value is a dash.

export const NONE = "–";

export const count = (number) => (number == null ? NONE : Math.round(number).toLocaleString("en"));

export const plural = (number, one, many = `${one}s`) => `${count(number)} ${number === 1 ? one : many}`;

/** A number with two significant digits or more, such as 0.42, 7.5 or 1,200. */
export function amount(number) {
  if (number == null) return NONE;
  return number >= 10 ? count(number) : String(Number(number.toPrecision(2)));
}

export function size(bytes) {
  const [unit, name] = [[1e12, "TB"], [1e9, "GB"], [1e6, "MB"], [1e3, "kB"]].find(([each]) => bytes >= each) ?? [1, "B"];
  return `${amount(bytes / unit)} ${name}`;
}

export function latency(ms) {
  if (ms == null) return NONE;
  return ms >= 1000 ? `${amount(ms / 1000)} s` : `${amount(ms)} ms`;
}

const TIME_UNITS = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"]];

/** A duration in its two largest units, such as 2 d 23 h. */
export function duration(seconds) {
  if (seconds < 60) return `${seconds < 10 ? seconds.toFixed(1) : Math.floor(seconds)} s`;
  const [[large, name], [small, smallName]] = TIME_UNITS.slice(TIME_UNITS.findIndex(([each]) => seconds >= each));
  return `${count(Math.floor(seconds / large))} ${name} ${Math.floor((seconds % large) / small)} ${smallName}`;
}

/** The time of day in the browser's zone. */
export function clock(unixS, withSeconds = true) {
  return new Date(unixS * 1000).toLocaleTimeString("en-GB", { timeStyle: withSeconds ? "medium" : "short" });
}

/** The date and time in the browser's zone. */
export const dateTime = (unixS) => `${new Date(unixS * 1000).toLocaleDateString("sv")} ${clock(unixS)}`;

export const sentence = (text) => `${text[0].toUpperCase()}${text.slice(1)}`;

export const stateName = (state) => sentence(state.replaceAll("_", " "));

/** The class that colours a member's state or a problem. */
export function tone(kind) {
  if (kind === "healthy" || kind === "leader") return kind;
  return /^(unreachable|disk_(full|stalled)|storage_(lost|damaged)|quarantined|diverged|data_differs|memory_full|certificate_expired)$/.test(kind) ? "bad" : "warning";
}
