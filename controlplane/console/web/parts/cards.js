// A card for each project, with its environments.

import { plural } from "../format.js";
import { cpu, traffic } from "../metrics.js";
import { link } from "../route.js";
import { html, useState } from "../view.js";
import { Sparkline } from "./chart.js";
import { Badge } from "./health.js";
import { Commit, commitId, environmentName, productionFirst, productionName, siteLink, useProjects, worstHealth } from "./projects.js";
import { useCountsRequests } from "./traffic.js";

/** @import {ListedProject} from "./projects.js" */
/** @import {Overview, Row} from "./resources.js" */
/** @typedef {ListedProject & {rows: Row[]}} Environment */

/** Each card polls a metric. */
const CARDS_AT_ONCE = 12;
const MAX_PREVIEWS = 3;
const CHART_SECONDS = 900;

/** @param {Environment} environment */
const environmentItem = (environment) => html`
  <li key=${environment.name}>
    <span>
      <a href=${link(["project", environment.cluster, environment.name])}>${environmentName(environment)}</a>
      ${environment.previewOf && html` <small>preview</small>`}
    </span>
    <span>${commitId(environment.source ?? {})}</span>
    <${Badge} health=${worstHealth(environment.rows)} />
  </li>
`;

/** @param {{name: string, environments: Environment[]}} properties */
function Card({ name, environments }) {
  const [{ cluster, name: project, urls = [], source, rows }] = environments;
  const services = rows.filter(({ kind }) => kind === "service").map(({ id }) => id);
  const labels = { cluster, service: services };
  const countsRequests = useCountsRequests(cluster, services, urls);
  const metric = countsRequests ? traffic(labels)[0] : cpu(labels);
  const hidden = environments.filter(({ previewOf }) => previewOf).slice(MAX_PREVIEWS);

  return html`
    <section class="card project" aria-label="Project ${name}">
      <div>
        <div class="heading">
          <h2><a href=${link(["project", cluster, project])}>${name}</a></h2>
          <${Badge} health=${worstHealth(rows)} />
        </div>
        <p class="muted">${urls.length > 0 && [siteLink(urls[0]), " · "]}${plural(services.length, "service")}</p>
      </div>
      ${services.length > 0 && countsRequests !== undefined && html`<${Sparkline} metric=${metric} seconds=${CHART_SECONDS} />`}
      <${Commit} source=${source} />
      <ul class="environments">
        ${environments.filter((environment) => !hidden.includes(environment)).map(environmentItem)}
        ${hidden.length > 0 && html`<li class="muted">And ${plural(hidden.length, "more preview")}</li>`}
      </ul>
    </section>
  `;
}

/** @param {{overview: Overview, empty?: unknown}} properties */
export function ProjectCards({ overview, empty }) {
  const { data, error } = useProjects(overview);
  const [limit, setLimit] = useState(CARDS_AT_ONCE);
  const rows = Map.groupBy(
    [...overview.rows.values()].filter(({ project }) => project),
    ({ cluster, project }) => `${cluster}/${project}`,
  );
  if (!data && !error) return html`<span class="pending" aria-busy="true" />`;

  // Listing projects needs a quorum and a permission. Without those, the health rows still name them.
  const fromRows = [...rows.values()].map(([{ cluster, project = "" }]) => ({ cluster, name: project }));
  const projects = [...new Map([...fromRows, ...(data ?? [])].map((project) => [`${project.cluster}/${project.name}`, project])).values()];
  const environments = projects.map((project) => ({ ...project, rows: rows.get(`${project.cluster}/${project.name}`) ?? [] }));
  const cards = [...Map.groupBy(environments.sort(productionFirst), (project) => productionName(project, projects))];
  if (!cards.length) return empty;

  return html`
    <div class="cards">
      ${cards.slice(0, limit).map(([name, group]) => html`<${Card} key=${name} name=${name} environments=${group} />`)}
    </div>
    ${cards.length > limit && html`<button class="quiet" onClick=${() => setLimit(2 * limit)}>Show more of ${cards.length} projects</button>`}
  `;
}
