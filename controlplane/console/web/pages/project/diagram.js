// Draws a project from left to right: routes, the services that they lead to, and the volumes that those mount.

import * as actions from "../../actions.js";
import { call } from "../../connection.js";
import { useLoad } from "../../data.js";
import { capital, plural } from "../../format.js";
import { rowButtons } from "../../parts/dialog.js";
import { Badge, findRow } from "../../parts/health.js";
import { Failure } from "../../parts/page.js";
import { siteLink } from "../../parts/projects.js";
import { useList } from "../../parts/resources.js";
import { link } from "../../route.js";
import { html } from "../../view.js";
import { offHostCopy, volumeStatus } from "../manage/volumes.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {Result} from "../../parts/resources.js" */
/** @import {Summary as Volume} from "../manage/volumes.js" */
/** @import {ProjectId, Revision, TabProperties, Workload} from "../project.js" */
/** @typedef {{containerDefinitions: {image: string}[], volumes?: {name: string}[]}} Definition */

const MAX_TASK_MARKS = 12;

/** @type {(action: object, effect: string) => Change} */
const withEffect = (action, effect) => /** @type {Change} */ ({ ...action, effect });

/** @type {(id: ProjectId, workload: Workload) => Record<string, Form>} */
function serviceForms({ cluster, project }, { name: service, desiredCount }) {
  return {
    Restart: {
      change: () =>
        withEffect(
          actions.restart({ cluster, service }, project),
          "The new tasks run the same images, and get the current values of secrets.",
        ),
    },
    Scale: {
      initial: { count: String(desiredCount) },
      fields: (field) => field("count", "Tasks", { type: "number", min: 0 }),
      change: ({ count }) =>
        withEffect(
          actions.scale({ cluster, service }, Number(count)),
          "The next ctl up sets the number from your file again, unless auto scaling manages it.",
        ),
    },
  };
}

/**
 * Returns each service's task definition by the service's name. The earlier ones stay while a release changes the revisions.
 * @type {(services: Workload[]) => Result<Map<string, Definition>>}
 */
function useDefinitions(services) {
  /** @type {(service: Workload) => Promise<[string, Definition]>} */
  const describe = async ({ name, taskDefinition }) => [
    name,
    (await call("ecs:DescribeTaskDefinition", { taskDefinition })).taskDefinition,
  ];
  const refresh = services.map(({ taskDefinition }) => taskDefinition).join();
  return useLoad("definitions", async () => new Map(await Promise.all(services.map(describe))), { refresh });
}

/** @param {string} image */
export const shortImage = (image) => image.replace(/^[^/]+[.:][^/]+\/(.+@)sha256:(\w{12})\w+/, "$1$2");

/** @param {string} url */
const routeNode = (url) =>
  html`<div key=${url} class="node"><small>${url.split(":")[0].toUpperCase()} route</small><b>${siteLink(url)}</b></div>`;

/**
 * After a failed deployment, the tasks that run are not those of the service's revision.
 * @type {(service: Workload, revisions: Revision[], definition?: Definition) => unknown}
 */
function images({ name, taskDefinition }, revisions, definition) {
  const line = (/** @type {string} */ image, suffix = "") => html`<code class="muted" title=${image}>${shortImage(image)}${suffix}</code>`;
  const running = revisions.filter((revision) => revision.name === name && revision.runningCount > 0);
  if (running.length > 0) return running.map((revision) => line(revision.images?.[0] ?? revision.taskDefinition));

  const isStopped = revisions.some((revision) => revision.name === name);
  return line(definition?.containerDefinitions[0].image ?? taskDefinition, isStopped ? " (not running)" : "");
}

/** @type {(id: ProjectId, service: Workload, health: string, images: unknown) => unknown} */
function serviceNode(id, service, health, images) {
  const { name, runningCount, desiredCount } = service;
  // A deployment runs extra tasks.
  const total = Math.max(runningCount, desiredCount);
  const mark = (/** @type {unknown} */ _, /** @type {number} */ index) => html`<i class=${index < runningCount && "running"} />`;
  return html`
    <div class="node service">
      <div class="heading"><b><a href=${link(["service", id.cluster, name])}>${name}</a></b><${Badge} health=${health} /></div>
      ${images}
      <div class="heading">
        <small class="tasks">
          ${Array.from({ length: Math.min(total, MAX_TASK_MARKS) }, mark)} ${runningCount} of ${plural(total, "task")}
        </small>
        ${rowButtons(name, serviceForms(id, service))}
      </div>
    </div>
  `;
}

/** @type {(cluster: string, name: string, volume?: Volume) => unknown} */
const volumeNode = (cluster, name, volume) => html`
  <div key=${name} class="node">
    <div class="heading">
      <b>${volume ? html`<a href=${link(["manage", "volumes", cluster, name])}>${name}</a>` : name}</b>
      ${volume && volumeStatus(volume)}
    </div>
    <small>Volume${volume?.hostName && ` on ${volume.hostName}`}${volume && ` · Off-host copy: ${offHostCopy(volume.protection)}`}</small>
  </div>
`;

/** @type {(cluster: string, job: Workload) => unknown} */
function jobNode(cluster, { kind, name, status }) {
  const address = kind === "schedule" ? link(["manage", "schedules", cluster, name]) : link(["logs"], { cluster, names: name });
  return html`
    <div class="node job">
      <b><a href=${address}>${name}</a></b>
      <small>${kind === "schedule" ? "Scheduled job" : "Release job"} · ${status}</small>
    </div>
  `;
}

/** @type {(key: string, health: string, routes: unknown[], node: unknown, volumes: unknown[]) => unknown} */
const lane = (key, health, routes, node, volumes) => html`
  <li key=${key} class="lane ${health}">
    ${routes.length > 0 && html`<div class="routes">${routes}</div>`}
    ${node}
    ${volumes.length > 0 && html`<div class="volumes">${volumes}</div>`}
  </li>
`;

/** @param {TabProperties} properties */
export function Diagram({ id, description: { project, workloads, revisions }, overview }) {
  const { cluster } = id;
  const services = workloads.filter(({ kind }) => kind === "service");
  const definitions = useDefinitions(services);
  /** @type {Result<Volume[]>} */
  const volumes = useList("ListVolumes", { cluster }, "volumes");
  const findVolume = (/** @type {string} */ name) => volumes.data?.find((volume) => volume.name === name);
  const drawVolume = (/** @type {string} */ name) => volumeNode(cluster, name, findVolume(name));

  // A task definition also lists bind mounts and uploaded files as volumes.
  const own = project?.resources?.filter(({ kind }) => kind === "volume").map(({ name }) => name) ?? [];
  const mounts = (/** @type {Workload} */ service) =>
    (definitions.data?.get(service.name)?.volumes ?? []).map(({ name }) => name).filter((name) => own.includes(name) || findVolume(name));
  const unmounted = own.filter((name) => !services.some((service) => mounts(service).includes(name)));

  // In the order of a request: services with a route first, and those with data last.
  const depth = (/** @type {Workload} */ service) => (service.urls?.length ? 0 : mounts(service).length ? 2 : 1);
  const serviceLanes = services
    .toSorted((a, b) => depth(a) - depth(b))
    .map((service) => {
      const health = findRow(overview, "service", cluster, service.name)?.health ?? "idle";
      const node = serviceNode(id, service, health, images(service, revisions, definitions.data?.get(service.name)));
      return lane(service.name, health, service.urls?.map(routeNode) ?? [], node, mounts(service).map(drawVolume));
    });
  const jobLanes = workloads
    .filter(({ kind }) => kind !== "service")
    .map((job) => lane(`${job.kind} ${job.name}`, "idle", [], jobNode(cluster, job), []));

  if (!workloads.length && !own.length) return html`<p class="note idle">No services. Deploy them with <code>ctl up</code>.</p>`;
  if (!definitions.data && !definitions.error) return html`<p class="muted" aria-busy="true">Loading…</p>`;
  return html`
    <section class="card diagram" aria-label="Services">
      <div class="lane legend" aria-hidden="true">${["routes", "services", "volumes"].map((name) => html`<small>${capital(name)}</small>`)}</div>
      <ul>${serviceLanes}${jobLanes}${unmounted.length > 0 && lane("unmounted volumes", "idle", [], null, unmounted.map(drawVolume))}</ul>
      <${Failure} error=${definitions.error ?? (own.length > 0 && volumes.error)} />
    </section>
  `;
}
