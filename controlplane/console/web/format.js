// Numbers, times, names and commands as people read them. Pure functions.

export const lastPart = (arn) => arn?.split("/").at(-1);
export const shortId = (id) => lastPart(id).slice(0, 8);
export const count = (value) => value.toLocaleString("en");
export const plural = (value, one, many = `${one}s`) => `${count(value)} ${value === 1 ? one : many}`;
export const number = (value) => value.toLocaleString("en", { maximumFractionDigits: value < 1 ? 2 : value < 100 ? 1 : 0 });
export const percent = (value) => `${number(value)} %`;
export const latency = (seconds) => (seconds < 1 ? `${number(seconds * 1000)} ms` : `${number(seconds)} s`);
export function bytes(value) {
  if (value > 0 && value < 2 ** 20) return `${number(value / 2 ** 10)} KiB`;
  return value < 2 ** 30 ? `${number(value / 2 ** 20)} MiB` : `${number(value / 2 ** 30)} GiB`;
}
export const capital = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** The audit name of a caller, reworded as `ctl` does it. */
export const caller = (name) =>
  name.replace(/^user (\d+) of this host(?=$| in the console$)/, (_, uid) => (uid === "0" ? "root (local)" : `uid ${uid} (local)`));

/** The reason for a deployment's state, without ECS's name. */
export const deploymentReason = (reason = "") =>
  reason
    .replace("ECS deployment circuit breaker:", "The circuit breaker tripped:")
    .replace(/ECS deployment (ecs-svc\/\d+ )?/, "The deployment ");

export function duration(seconds) {
  const [size, unit] = [
    [86400, "days"],
    [3600, "h"],
    [60, "min"],
  ].find(([size]) => seconds >= 2 * size) ?? [1, "s"];
  return `${Math.max(0, Math.round(seconds / size))} ${unit}`;
}

/** Local time, with the date unless it is today's. */
export function time(seconds) {
  const date = new Date(seconds * 1000);
  const [day, clock] = new Date(date - date.getTimezoneOffset() * 60000).toISOString().slice(0, 19).split("T");
  return date.toDateString() === new Date().toDateString() ? clock : `${day} ${clock}`;
}

/** Drops the newlines that Enter adds to a value of one line. A value of several lines, such as a key, stays as it is. */
export const withoutFinalNewline = (text = "") => text.replace(/^([^\r\n]*)[\r\n]+$/, "$1");

/** Quotes a word for a POSIX shell. */
export const quote = (word) => (/^[\w@%+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** A template for command lines, which quotes each value: sh`ctl why ${name}`. */
export const sh = (parts, ...values) => String.raw({ raw: parts }, ...values.map((value) => quote(String(value))));

/** A selector of PromQL. Labels without a value are left out, and an array matches any of its names. */
export function selector(labels) {
  const given = Object.entries(labels).filter(([, value]) => value);
  const matcher = (value) => (Array.isArray(value) ? `=~${JSON.stringify(value.join("|"))}` : `=${JSON.stringify(value)}`);
  return `{${given.map(([name, value]) => name + matcher(value))}}`;
}
