// Services, grouped by the project that deployed them.

import { plural } from "../format.js";
import { Badge, Name, Reason } from "../parts/health.js";
import { Page, Section } from "../parts/page.js";
import { list, remark } from "../parts/resources.js";
import { link } from "../route.js";
import { html } from "../view.js";

/** @import {PageProperties, Row} from "../parts/resources.js" */

/** @param {{services: Row[], withCluster: boolean}} properties */
function Project({ services, withCluster }) {
  const [{ project, cluster }] = services;
  const table = list({
    result: { data: services },
    name: (row) => row.name,
    columns: {
      Service: (row) => html`<${Name} row=${row} />`,
      Health: (row) => html`<${Badge} health=${row.health} />`,
      Now: (row) => row.detail,
    },
    below: (row) => row.reason && html`<${Reason} row=${row} />`,
    empty: "",
  });
  return html`
    <${Section} title="${project ?? "Without a project"}${withCluster ? ` in cluster ${cluster}` : ""}"
      actions=${project && html`<a href=${link(["project", cluster, project])} aria-label="Open project ${project}">Open project</a>`}>
      <div class="even">${table}</div>
    <//>
  `;
}

/** @param {PageProperties} page */
export function Projects({ overview }) {
  const group = (/** @type {Row} */ row) => `${row.project ? 0 : 1} ${row.project} ${row.cluster}`;
  const services = [...overview.rows.values()].filter((row) => row.kind === "service");
  services.sort((a, b) => group(a).localeCompare(group(b)) || a.name.localeCompare(b.name));
  const groups = [...Map.groupBy(services, group)];
  return html`
    <${Page} title="Projects">
      ${!groups.length && html`<p class="note idle">No services. Deploy a project with <code>ctl up</code>.</p>`}
      ${groups.map(([key, rows]) => html`<${Project} key=${key} services=${rows} withCluster=${overview.clusters.length > 1} />`)}
      ${overview.hidden > 0 && remark(`Your policies hide ${plural(overview.hidden, "resource")}.`)}
    <//>
  `;
}
