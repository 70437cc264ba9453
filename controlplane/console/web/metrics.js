// What the charts show. A query gets the range of its rates; `least` keeps noise from filling a chart.

import { bytes, latency, number, percent, selector } from "./format.js";

const metric = (title, format, least, query) => ({ title, format, least, query });
const gauge = (name, labels) => () => `sum(roadstead_${name}${selector(labels)})`;
const cores = (of, labels) => (range) => `sum(rate(roadstead_${of}_cpu_seconds_total${selector(labels)}[${range}]))`;

/** With the ids of `deployments`, each of them has a line of its own. */
export function traffic(labels, deployments) {
  const only = deployments ? `,deployment=~${JSON.stringify(deployments.join("|"))}}` : "}";
  const by = deployments ? "deployment" : "cluster";
  const rate = (name, range, more) => `rate(roadstead_deployment_${name}${selector({ ...labels, ...more }).slice(0, -1)}${only}[${range}])`;
  const requests = (range) => `sum by (${by}) (${rate("requests_total", range)})`;
  const errors = (range) => `sum by (${by}) (${rate("answers_total", range, { code: "5xx" })})`;
  return [
    metric("Requests per second", number, 1, requests),
    metric("Errors", percent, 1, (range) => `100 * ${errors(range)} / ${requests(range)}`),
    metric(
      "Latency, p95",
      latency,
      0.01,
      (range) => `histogram_quantile(0.95, sum by (${by}, le) (${rate("answer_seconds_bucket", range)}))`,
    ),
  ];
}

const utilization = (of, labels) => [
  metric("CPU", percent, 10, gauge(`${of}_cpu_utilization_percent`, labels)),
  metric("Memory", bytes, 2 ** 24, gauge(of === "service" ? "service_memory_bytes" : "task_memory_bytes", labels)),
];

/** The totals of several services. */
export const cpu = (labels) => metric("CPU, in cores", number, 0.1, () => `${gauge("service_cpu_units", labels)()} / 1024`);
export const memory = (labels) => utilization("service", labels)[1];

export const ofService = (labels) => [
  ...traffic(labels),
  ...utilization("service", labels),
  metric("Running tasks", number, 4, gauge("service_running_tasks", labels)),
];

export const ofCluster = (labels) => [
  ...traffic(labels),
  ...utilization("cluster", labels),
  metric("Tasks", number, 4, gauge("cluster_tasks", labels)),
];

export const ofInstance = (labels) => [
  metric("CPU, in cores", number, 1, cores("instance", labels)),
  metric("Memory", bytes, 2 ** 30, gauge("instance_memory_bytes", labels)),
  metric(
    "Disk",
    percent,
    100,
    () => `100 * ${gauge("instance_disk_bytes", labels)()} / ${gauge("instance_disk_capacity_bytes", labels)()}`,
  ),
];

export const ofTask = (labels) => [
  metric("CPU, in cores", number, 0.1, cores("task", labels)),
  metric("Memory", bytes, 2 ** 24, gauge("task_memory_bytes", labels)),
];
