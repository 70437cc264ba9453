// A project: its URLs, services, jobs, volumes and previews, its releases, and its variables.

import * as actions from "../actions.js";
import { call } from "../connection.js";
import { useLoad, useStore, writes } from "../data.js";
import { caller, capital, time } from "../format.js";
import { rowButtons } from "../parts/dialog.js";
import { Badge, HEALTHS, Reason, findRow } from "../parts/health.js";
import { Facts, Loaded, Page, Section, Tabs } from "../parts/page.js";
import { badge, externalLink, list, useList, useResource } from "../parts/resources.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { offHostCopy, volumeStatus } from "./manage/volumes.js";
import { History, Progress, ReleaseBadge, isActive } from "./project/releases.js";
import { Variables } from "./project/variables.js";

/** @import {Change, Form} from "../parts/dialog.js" */
/** @import {Overview, PageProperties, Result} from "../parts/resources.js" */
/** @import {Release} from "./project/releases.js" */
/**
 * @typedef {{cluster: string, project: string}} ProjectId
 * @typedef {{name: string, kind: string, status: string, runningCount: number, desiredCount: number, taskDefinition: string, hosts?: string[], urls?: string[]}} Workload
 * @typedef {{name: string, previewOf?: string, expiresAtMs?: number, site?: {host?: string, httpsPort?: number}, resources?: {kind: string, name: string}[]}} ProjectRecord
 * @typedef {{project?: ProjectRecord, workloads: Workload[], secrets: string[], releases: Release[]}} Description
 * @typedef {{id: ProjectId, description: Description, overview: Overview}} TabProperties
 */

const RELOAD_SECONDS = 2;

/** @type {(action: object, effect: string) => Change} */
const withEffect = (action, effect) => /** @type {Change} */ ({ ...action, effect });

/** @type {(cluster: string, workload: Workload) => Record<string, Form>} */
function serviceForms(cluster, { name: service, desiredCount }) {
  return {
    Restart: { change: () => withEffect(actions.redeploy({ cluster, service }), "The new tasks get the current values of secrets.") },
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

/** @param {TabProperties} properties */
function Services({ id: { cluster }, description: { workloads }, overview }) {
  const row = (/** @type {Workload} */ { name }) => findRow(overview, "service", cluster, name);
  const table = list({
    result: { data: workloads.filter(({ kind }) => kind === "service") },
    name: ({ name }) => name,
    columns: {
      Service: ({ name }) => html`<a href=${link(["service", cluster, name])}>${name}</a>`,
      Health: (service) => row(service) && html`<${Badge} health=${row(service).health} />`,
      Tasks: ({ runningCount, desiredCount }) => `${runningCount} of ${desiredCount}`,
      Revision: ({ taskDefinition }) => taskDefinition,
      Hosts: ({ hosts }) => hosts?.join(", "),
      Actions: (service) => rowButtons(service.name, serviceForms(cluster, service)),
    },
    below: (service) => row(service)?.reason && html`<${Reason} row=${row(service)} withLog />`,
    empty: "No services.",
  });
  return html`<${Section} title="Services">${table}<//>`;
}

/** @param {TabProperties} properties */
function Jobs({ id: { cluster }, description: { workloads } }) {
  const data = workloads.filter(({ kind }) => kind !== "service");
  const address = (/** @type {Workload} */ { kind, name }) =>
    kind === "schedule" ? link(["manage", "schedules", cluster, name]) : link(["logs"], { cluster, names: name });
  const table = list({
    result: { data },
    name: ({ kind, name }) => `${kind} ${name}`,
    columns: {
      Job: (job) => html`<a href=${address(job)}>${job.name}</a>`,
      Runs: ({ kind }) => (kind === "schedule" ? "On a schedule" : "Before a rollout"),
      Status: ({ status }) => status,
    },
    empty: "",
  });
  return data.length > 0 && html`<${Section} title="Jobs">${table}<//>`;
}

/** @param {TabProperties} properties */
function Volumes({ id: { cluster }, description: { project } }) {
  const own = new Set(project?.resources?.filter(({ kind }) => kind === "volume").map(({ name }) => name));
  /** @type {Result<import("./manage/volumes.js").Summary[]>} */
  const { data, error } = useList("ListVolumes", { cluster }, "volumes");
  const table = list({
    result: { data: data?.filter(({ name }) => own.has(name)), error },
    name: ({ name }) => name,
    columns: {
      Volume: ({ name }) => html`<a href=${link(["manage", "volumes", cluster, name])}>${name}</a>`,
      Status: volumeStatus,
      Host: ({ hostName }) => hostName,
      "Off-host copy": ({ protection }) => offHostCopy(protection),
    },
    empty: "A volume is created when the first task that mounts it starts.",
  });
  return own.size > 0 && html`<${Section} title="Volumes">${table}<//>`;
}

/** @param {TabProperties} properties */
function Previews({ id: { cluster, project } }) {
  /** @type {ProjectRecord[]} */
  const all = useResource("ListProjects", { cluster }).data?.projects ?? [];
  const data = all.filter(({ previewOf }) => previewOf === project);
  const table = list({
    result: { data },
    name: ({ name }) => name,
    columns: {
      Preview: ({ name }) => html`<a href=${link(["project", cluster, name])}>${name}</a>`,
      URL: ({ site }) => site?.host && externalLink(`https://${site.host}${site.httpsPort ? `:${site.httpsPort}` : ""}/`),
      Expires: ({ expiresAtMs }) => (expiresAtMs ? time(expiresAtMs / 1000) : "Never"),
    },
    empty: "",
  });
  return data.length > 0 && html`<${Section} title="Previews">${table}<//>`;
}

/** @param {TabProperties} properties */
function Status(properties) {
  const { id, description } = properties;
  const { project, workloads, releases } = description;
  const [newest] = releases;
  const urls = workloads.flatMap(({ urls }) => urls ?? []);
  const facts = {
    URLs: urls.length > 0 ? urls.map((url) => html`<p>${externalLink(url)}</p>`) : "None",
    "Last release": newest && html`${newest.number}, by ${caller(newest.author)}, ${time(newest.createdAt)}`,
    Result: newest && html`<a href=${link(["project", id.cluster, id.project, "releases"])}><${ReleaseBadge} release=${newest} /></a>`,
    "Preview of": project?.previewOf && html`<a href=${link(["project", id.cluster, project.previewOf])}>${project.previewOf}</a>`,
    Expires: project?.expiresAtMs && time(project.expiresAtMs / 1000),
  };
  return html`
    <div class="card"><${Facts} of=${facts} /></div>
    ${[Services, Jobs, Volumes, Previews].map((View) => html`<${View} ...${properties} />`)}
  `;
}

/** @type {(id: ProjectId) => Promise<Description | null>} */
async function describe({ cluster, project }) {
  const [status, { releases }] = await Promise.all([
    call("GetProject", { cluster, name: project }),
    call("ListReleases", { cluster, project }),
  ]);
  return status.project || status.workloads.length > 0 ? { ...status, releases } : null;
}

/** @param {PageProperties} page */
export function Project({ path: [cluster, project, wanted], overview }) {
  const id = { cluster, project };
  const result = useLoad(id, () => describe(id), { every: RELOAD_SECONDS, refresh: useStore(writes) });
  /** @type {Record<string, (properties: TabProperties) => unknown>} */
  const views = { status: Status, releases: History, variables: Variables };
  const tab = Object.hasOwn(views, wanted) ? wanted : "status";
  const tabs = Object.keys(views).map((name) => [capital(name), link(["project", cluster, project, name]), name === tab]);
  const rows = [...overview.rows.values()].filter((row) => row.project === project && row.cluster === cluster);
  const worst = HEALTHS.find((health) => rows.some((row) => row.health === health));
  /** @param {Description} description */
  const draw = (description) => html`
    ${description.releases.filter(isActive).map((release) => html`<${Progress} id=${id} release=${release} />`)}
    <${views[tab]} key=${tab} id=${id} description=${description} overview=${overview} />
  `;
  return html`
    <${Page} title=${project} above="Project in cluster ${cluster}" badge=${worst && badge(worst, capital(worst))}
      actions=${html`<a href=${link(["logs"], id)}>Search its logs</a>`}>
      <${Reason} row=${findRow(overview, "controlPlane", cluster, `project ${project}`)} />
      <${Tabs} label="Project" tabs=${tabs} />
      <${Loaded} result=${result} missing="The cluster has no such project.">${draw}<//>
    <//>
  `;
}
