// The projects, without the cluster's other resources.

import { plural } from "../format.js";
import { ProjectCards } from "../parts/cards.js";
import { Page } from "../parts/page.js";
import { remark } from "../parts/resources.js";
import { html } from "../view.js";

/** @param {import("../parts/resources.js").PageProperties} page */
export const Projects = ({ overview }) => html`
  <${Page} title="Projects">
    <${ProjectCards} overview=${overview} empty=${html`<p class="note idle">No projects. Deploy one with <code>ctl up</code>.</p>`} />
    ${overview.hidden > 0 && remark(`Your policies hide ${plural(overview.hidden, "resource")}.`)}
  <//>
`;
