// Projects with their environments and previews, and the commit that a release came from.

import { call } from "../connection.js";
import { html } from "../view.js";
import { HEALTHS } from "./health.js";
import { externalLink, usePolled } from "./resources.js";

/** @import {Overview, Result, Row} from "./resources.js" */
/**
 * @typedef {{repository?: string, commit?: string, branch?: string, subject?: string, clean?: boolean, promotedFrom?: string}} Source
 * @typedef {{cluster: string, name: string, environmentOf?: string, previewOf?: string, expiresAtMs?: number,
 *   urls?: string[], release?: number, source?: Source}} ListedProject
 */

/** Repositories on these hosts have a page at /commit/ID. */
const KNOWN_REPOSITORY = /^(github\.com|gitlab\.com|codeberg\.org)(\/\w[\w.-]*)+$/;

/** @type {(cluster: string) => Promise<ListedProject[]>} */
async function listProjects(cluster) {
  const { projects = [], summaries = [] } = await call("ListProjects", { cluster });
  return projects.map((/** @type {object} */ project, /** @type {number} */ index) => ({ ...summaries[index], ...project, cluster }));
}

/**
 * Lists the projects of all clusters, because an environment can be in any of them.
 * @type {(overview: Overview) => Result<ListedProject[]>}
 */
export const useProjects = ({ clusters }) =>
  usePolled(["projects", clusters], async () => (await Promise.all(clusters.map(listProjects))).flat());

/**
 * Returns the name of the production project that an environment or a preview belongs to.
 * @type {(project: ListedProject, all: ListedProject[]) => string}
 */
export function productionName({ name, environmentOf, previewOf }, all) {
  return environmentOf ?? (previewOf && all.find((other) => other.name === previewOf)?.environmentOf) ?? previewOf ?? name;
}

/** @type {(project: ListedProject) => string} */
export function environmentName({ name, environmentOf, previewOf }) {
  const parent = environmentOf ?? previewOf;
  return parent ? name.replace(`${parent}-`, "") : "production";
}

/**
 * Orders production first, then the other environments, then previews.
 * @type {(a: ListedProject, b: ListedProject) => number}
 */
export function productionFirst(a, b) {
  const rank = (/** @type {ListedProject} */ project) => (project.previewOf ? 2 : project.environmentOf ? 1 : 0);
  return rank(a) - rank(b) || a.name.localeCompare(b.name, "en", { numeric: true });
}

/** @type {(overview: Overview, project: {cluster: string, name: string}) => Row[]} */
export const projectRows = ({ rows }, { cluster, name }) =>
  [...rows.values()].filter((row) => row.project === name && row.cluster === cluster);

/** @param {Row[]} rows */
export const worstHealth = (rows) => HEALTHS.find((health) => rows.some((row) => row.health === health)) ?? "idle";

/** @param {string} url */
export const siteLink = (url) => externalLink(url, url.replace(/^https?:\/\/|\/$/g, ""));

/** @param {Source} source */
export function commitId({ repository = "", commit = "" }) {
  const id = commit.slice(0, 7);
  const hasPage = KNOWN_REPOSITORY.test(repository) && /^[0-9a-f]+$/.test(commit);
  return id && html`<code>${hasPage ? externalLink(`https://${repository}/commit/${commit}`, id) : id}</code>`;
}

/** @param {{source?: Source}} properties */
export function Commit({ source = {} }) {
  const { commit, subject, branch, clean, promotedFrom } = source;
  const remarks = [
    branch && `on ${branch}`,
    clean === false && "with uncommitted changes",
    promotedFrom && `promoted from ${promotedFrom}`,
  ].filter(Boolean);
  return (
    (commit || promotedFrom) && html`<p class="commit">${commitId(source)} <bdi>${subject}</bdi> <small>${remarks.join(" · ")}</small></p>`
  );
}
