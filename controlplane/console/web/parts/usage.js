// The measured CPU, memory and disk usage of hosts.

import { call } from "../connection.js";
import { useLoad } from "../data.js";
import { bytes, plural, selector } from "../format.js";
import { html } from "../view.js";

/** @type {(labels: string) => [string, string, string, (capacity: number) => string][]} */
const resources = (labels) => [
  [
    "CPU",
    `rate(roadstead_instance_cpu_seconds_total${labels}[30s])`,
    `roadstead_instance_cpu_cores${labels}`,
    (cores) => plural(cores, "core"),
  ],
  ["Memory", `roadstead_instance_memory_bytes${labels}`, `roadstead_instance_memory_capacity_bytes${labels}`, bytes],
  ["Disk", `roadstead_instance_disk_bytes${labels}`, `roadstead_instance_disk_capacity_bytes${labels}`, bytes],
];

/** @param {string} query */
async function byHost(query) {
  /** @type {{series: {labels: Record<string, string>, values: number[]}[]}} */
  const { series } = await call("QueryMetrics", { query });
  return new Map(series.map(({ labels, values }) => [labels.container_instance, values.at(-1)]));
}

/**
 * Returns a table column for each resource. With `host`, it loads only that host's samples.
 * @param {string} [host]
 */
export function useUsage(host) {
  const all = resources(host ? selector({ container_instance: host }) : "");
  const load = () => Promise.all(all.map(([, used, capacity]) => Promise.all([byHost(used), byHost(capacity)])));
  /** @type {import("./resources.js").Result<Awaited<ReturnType<typeof load>>>} */
  const { data, error } = useLoad(["usage", host], load, { every: 5 });
  const columns = all.map(([name, , , format], index) => {
    /** @param {{id: string, health: string}} row */
    function cell({ id, health }) {
      if (!data && !error) return html`<span aria-busy="true">…</span>`;
      const [used, capacity] = data?.[index].map((samples) => samples.get(id)) ?? [];
      if (used === undefined || !capacity || health === "down") return html`<span class="muted">No samples</span>`;
      const percent = Math.min(100, Math.round((100 * used) / capacity));
      return html`<label class="usage ${percent >= 90 ? "degraded" : "changing"}">${percent} % of ${format(capacity)}<progress max="100" value=${percent} /></label>`;
    }
    return [`${name} used`, cell];
  });
  return { columns: Object.fromEntries(columns), error };
}
