// Numbers and times as people read them.

/** 30000 as `30,000`. */
export const figure = (number) => String(Math.round(number)).replace(/\B(?=(\d{3})+$)/g, ",");

/** `1 producer`, `3 producers`. */
export const many = (number, thing) => `${figure(number)}\u00a0${thing}${number === 1 ? "" : "s"}`;

/** A text of maestro with its numbers as `figure` writes them. Numbers in names stay as they are. */
export const spaced = (text) =>
  text.replace(/(^| )(\d+) (?=[a-z])/g, (_, before, number) => `${before}${figure(number)}\u00a0`);

/** A duration in its largest unit, or its two largest: `40 s`, `2 h 10 min`, `3 days`. */
export function duration(ms) {
  const s = Math.max(0, Math.round(ms / 1000));
  const min = Math.floor(s / 60);
  const h = Math.floor(min / 60);
  if (s < 60) return `${s}\u00a0s`;
  if (min < 60) return `${min}\u00a0min`;
  if (h < 48) return min % 60 && h < 10 ? `${h}\u00a0h ${min % 60}\u00a0min` : `${h}\u00a0h`;
  return `${Math.floor(h / 24)}\u00a0days`;
}

/** Creating a formatter takes far longer than using it, and a timeline has thousands of times. */
const formatters = new Map();

/** Formats a date or a number of milliseconds in UTC, with the options of `Intl.DateTimeFormat`. */
export function inUtc(at, format) {
  const key = JSON.stringify(format);
  if (!formatters.has(key)) formatters.set(key, new Intl.DateTimeFormat("en-GB", { ...format, timeZone: "UTC" }));
  return formatters.get(key).format(at);
}

/** The time of day in UTC, as in the texts of maestro: `07:44:01 UTC`. */
export function clock(at, format = { timeStyle: "medium" }) {
  return `${inUtc(at, format)}\u00a0UTC`;
}

/** The time of day, with the date unless it is the day of `now_ms`. */
export function moment(ms, now_ms, timeStyle = "short") {
  const [at, now] = [new Date(ms), new Date(now_ms)];
  const time = clock(at, { timeStyle });
  if (at.toISOString().slice(0, 10) === now.toISOString().slice(0, 10)) return time;
  return `${inUtc(at, { day: "numeric", month: "short" }).replace(" ", "\u00a0")} ${time}`;
}
