// A project's charts and live logs.

import { cpu, memory, traffic } from "../../metrics.js";
import { Charts } from "../../parts/chart.js";
import { Field } from "../../parts/field.js";
import { Tail, useLog } from "../../parts/log.js";
import { Loaded, Section } from "../../parts/page.js";
import { NOT_MEASURED, useCountsRequests } from "../../parts/traffic.js";
import { link } from "../../route.js";
import { html, useEffect, useMemo, useState } from "../../view.js";

/** @import {Result} from "../../parts/resources.js" */
/** @import {TabProperties} from "../project.js" */
/** @typedef {{lines: {at: number}[], troubles: Record<string, string>, logs?: number, followed?: number}} Log */

const RANGES = [
  [900, "Last 15 minutes"],
  [3600, "Last hour"],
  [86400, "Last day"],
  [604800, "Last week"],
];
/** Each service is a live call, and a tab has a limited number of those. */
const MAX_FOLLOWED_SERVICES = 10;
const LINES_PER_LOG = 30;
const MAX_LINES = 500;

/** @param {TabProperties} properties */
export function Traffic({ id: { cluster }, description: { workloads, releases } }) {
  const [seconds, setSeconds] = useState(RANGES[0][0]);
  const services = workloads.filter(({ kind }) => kind === "service");
  const labels = { cluster, service: services.map(({ name }) => name) };
  const urls = services.flatMap(({ urls }) => urls ?? []);
  const servesHttp = useCountsRequests(cluster, labels.service, urls);
  const range = html`<div class="toolbar filters"><${Field} label="Range" options=${RANGES} value=${seconds} onValue=${setSeconds} /></div>`;
  return (
    services.length > 0 &&
    servesHttp !== undefined &&
    html`
      <${Section} title=${servesHttp ? "Traffic" : "Usage"} actions=${range}>
        <${Charts} metrics=${servesHttp ? traffic(labels) : [cpu(labels), memory(labels)]} seconds=${Number(seconds)} releases=${releases} />
        ${!servesHttp && urls.length > 0 && html`<p class="muted">${NOT_MEASURED}</p>`}
      <//>
    `
  );
}

/**
 * Follows one service's logs for `Logs`, which cannot call a varying number of hooks.
 * @param {{cluster: string, name: string, onResult: (result: Result<Log>) => void}} properties
 */
function Feed({ cluster, name, onResult }) {
  const result = useLog(cluster, name, LINES_PER_LOG);
  useEffect(() => onResult(result), [result.data, result.error]);
  return null;
}

/** @type {(results: Result<Log>[]) => Result<Log>} */
function mergeLogs(results) {
  const logs = results.flatMap(({ data }) => data ?? []);
  if (!logs.length) return { error: results.find(({ error }) => error)?.error };

  const sum = (/** @type {"logs" | "followed"} */ field) => logs.reduce((total, log) => total + (log[field] ?? 0), 0);
  const lines = logs.flatMap((log) => log.lines).sort((a, b) => a.at - b.at);
  const troubles = Object.assign({}, ...logs.map((log) => log.troubles));
  return { data: { lines: lines.slice(-MAX_LINES), troubles, logs: sum("logs"), followed: sum("followed") } };
}

/** @param {TabProperties} properties */
export function Logs({ id, description: { workloads } }) {
  const [selected, setSelected] = useState("");
  const [results, setResults] = useState({});
  const names = workloads.filter(({ kind }) => kind === "service").map(({ name }) => name);
  const followed = names.includes(selected) ? [selected] : names.slice(0, MAX_FOLLOWED_SERVICES);
  const merged = useMemo(() => mergeLogs(followed.map((name) => results[name] ?? {})), [results, followed.join()]);

  /** @param {string} name */
  function feed(name) {
    const onResult = (/** @type {Result<Log>} */ result) => setResults((/** @type {object} */ old) => ({ ...old, [name]: result }));
    return html`<${Feed} key=${name} cluster=${id.cluster} name=${name} onResult=${onResult} />`;
  }

  const all = ["", names.length > MAX_FOLLOWED_SERVICES ? `First ${MAX_FOLLOWED_SERVICES} services` : "All services"];
  const controls = html`
    <a href=${link(["logs"], id)}>Search logs</a>
    <div class="toolbar filters"><${Field} label="Service" options=${[all, ...names]} value=${selected} onValue=${setSelected} /></div>
  `;
  return (
    names.length > 0 &&
    html`
      <${Section} title="Live logs" actions=${controls}>
        ${followed.map(feed)}
        <div class="whole short"><${Loaded} result=${merged}>${(/** @type {Log} */ log) => html`<${Tail} key=${selected} log=${log} />`}<//></div>
      <//>
    `
  );
}
