// A project: a diagram of its services with their traffic and logs, its releases, and its variables.

import { call } from "../connection.js";
import { useLoad, useStore, writes } from "../data.js";
import { caller, capital, time } from "../format.js";
import { Badge } from "../parts/health.js";
import { Loaded, Page, Section, Tabs } from "../parts/page.js";
import { Problems } from "../parts/problems.js";
import {
  Commit,
  commitId,
  environmentName,
  productionFirst,
  productionName,
  projectRows,
  siteLink,
  useProjects,
  worstHealth,
} from "../parts/projects.js";
import { failureNote, failureWithLog } from "../parts/release.js";
import { list } from "../parts/resources.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { Logs, Traffic } from "./project/activity.js";
import { Diagram } from "./project/diagram.js";
import { History, Progress, ReleaseBadge, isActive, purpose } from "./project/releases.js";
import { Variables } from "./project/variables.js";

/** @import {ListedProject} from "../parts/projects.js" */
/** @import {Overview, PageProperties, Result} from "../parts/resources.js" */
/** @import {Release} from "./project/releases.js" */
/**
 * @typedef {{cluster: string, project: string}} ProjectId
 * @typedef {{name: string, kind: string, status: string, runningCount: number, desiredCount: number, taskDefinition: string, hosts?: string[], urls?: string[]}} Workload
 * @typedef {{name: string, expiresAtMs?: number, protected?: boolean, resources?: {kind: string, name: string}[]}} ProjectRecord
 * @typedef {{name: string, taskDefinition: string, images?: string[], runningCount: number}} Revision
 * @typedef {{project?: ProjectRecord, workloads: Workload[], releases: Release[], revisions: Revision[]}} Description
 * @typedef {{id: ProjectId, description: Description, overview: Overview, projects: ListedProject[]}} TabProperties
 */

const RELOAD_SECONDS = 2;

/** @param {TabProperties} properties */
function Previews({ id: { project }, projects, overview }) {
  const data = projects.filter(({ previewOf }) => previewOf === project);
  const table = list({
    result: { data },
    name: ({ name }) => name,
    columns: {
      Preview: ({ cluster, name }) => html`<a href=${link(["project", cluster, name])}>${name}</a>`,
      Health: (preview) => html`<${Badge} health=${worstHealth(projectRows(overview, preview))} />`,
      URL: ({ urls }) => urls?.[0] && siteLink(urls[0]),
      Commit: ({ source }) => source && commitId(source),
      Expires: ({ expiresAtMs }) => (expiresAtMs ? time(expiresAtMs / 1000) : "Never"),
    },
    empty: "",
  });
  return data.length > 0 && html`<${Section} title="Previews">${table}<//>`;
}

/** @type {(id: ProjectId, release: Release) => unknown} */
const releaseLine = ({ cluster, project }, release) => html`
  <b><a href=${link(["project", cluster, project, "releases"])}>Release ${release.number}</a></b>
  <${ReleaseBadge} release=${release} />
  ${purpose(release)}
  <${Commit} source=${release.source} />
  <small>${caller(release.author)}, ${time(release.createdAt)}</small>
`;

/** @param {TabProperties} properties */
function LastRelease({ id, description: { releases } }) {
  const [newest] = releases;
  if (!newest || isActive(newest)) return null;

  const failures = [...newest.failures, ...(newest.crashLoop ? [newest.crashLoop] : [])];
  const successful = releases.find(({ status }) => status === "SUCCEEDED");
  return html`
    <section class="card" aria-label="Last release">
      <div class="last-release">${releaseLine(id, newest)}</div>
      ${failures.map((failure, index) => (index ? failureNote(failure) : failureWithLog(id.cluster, failure)))}
    </section>
    ${
      successful &&
      successful !== newest &&
      html`<${Section} title=${newest.status === "ROLLED_BACK" ? "Running now" : "Last successful release"}>
        <div class="last-release">${releaseLine(id, successful)}</div>
      <//>`
    }
  `;
}

/** @param {TabProperties} properties */
const Status = (properties) => [LastRelease, Diagram, Traffic, Logs, Previews].map((View) => html`<${View} ...${properties} />`);

/**
 * Links to the same tab of the project's other environments. A preview is listed only on its own page.
 * @param {{current: ListedProject, projects: ListedProject[], tab: string}} properties
 */
function Environments({ current, projects, tab }) {
  const production = productionName(current, projects);
  const related = projects.filter((other) => other === current || (!other.previewOf && productionName(other, projects) === production));
  const tabs = related
    .sort(productionFirst)
    .map((other) => [environmentName(other), link(["project", other.cluster, other.name, tab]), other === current]);
  return related.length > 1 && html`<div class="switch"><${Tabs} label="Environments" tabs=${tabs} /></div>`;
}

/** @type {(id: ProjectId) => Promise<Description | null>} */
async function describe({ cluster, project }) {
  const [status, { releases }] = await Promise.all([
    call("GetProject", { cluster, name: project }),
    call("ListReleases", { cluster, project }),
  ]);
  if (!status.project && !status.workloads.length) return null;

  const newest = releases[0] && (await call("GetRelease", { cluster, project, number: releases[0].number }));
  return { ...status, releases, revisions: newest?.current ?? [] };
}

/** @param {PageProperties} page */
export function Project({ path: [cluster, project, wanted], overview }) {
  const id = { cluster, project };
  const result = useLoad(id, () => describe(id), { every: RELOAD_SECONDS, refresh: useStore(writes) });
  /** @type {Record<string, (properties: TabProperties) => unknown>} */
  const views = { status: Status, releases: History, variables: Variables };
  const tab = Object.hasOwn(views, wanted) ? wanted : "status";
  const tabs = Object.keys(views).map((name) => [capital(name), link(["project", cluster, project, name]), name === tab]);
  const rows = projectRows(overview, { cluster, name: project });
  const projects = useProjects(overview).data ?? [];
  const current = projects.find((other) => other.cluster === cluster && other.name === project);

  /** @type {ProjectRecord | undefined} */
  const record = result.data?.project;
  const kind = current?.previewOf
    ? `Preview of ${current.previewOf}`
    : current?.environmentOf
      ? `Environment of ${current.environmentOf}`
      : "Project";
  const above = `${kind} in cluster ${cluster}${record?.expiresAtMs ? `, until ${time(record.expiresAtMs / 1000)}` : ""}`;
  const badges = html`
    ${rows.length > 0 && html`<${Badge} health=${worstHealth(rows)} />`}
    ${record?.protected && html`<span class="tag">Protected</span>`}
  `;

  /** @param {Description} description */
  const draw = (description) => html`
    ${description.releases.filter(isActive).map((release) => html`<${Progress} id=${id} release=${release} />`)}
    <${views[tab]} key=${tab} id=${id} description=${description} overview=${overview} projects=${projects} />
  `;
  return html`
    <${Page} title=${project} above=${above} badge=${badges}
      actions=${current && html`<${Environments} current=${current} projects=${projects} tab=${tab} />`}>
      <${Problems} rows=${rows} />
      <${Tabs} label="Project" tabs=${tabs} />
      <${Loaded} result=${result} missing="The cluster has no such project.">${draw}<//>
    <//>
  `;
}
