// Searches the logs of several services, or of a project.

import { Field, Form } from "../parts/field.js";
import { Page } from "../parts/page.js";
import { Log } from "../parts/search.js";
import { setQuery } from "../route.js";
import { html, useLayoutEffect, useState } from "../view.js";

export function Logs({ query, overview }) {
  const clusters = [...new Set([...overview.rows.values()].map((row) => row.cluster).filter(Boolean))];
  const cluster = query.cluster ?? clusters[0] ?? "default";
  // The server would add the two filters up, so each replaces the other.
  const project = query.names ? undefined : query.project;
  const names = query.names?.split(/[\s,]+/).filter(Boolean) ?? (project ? [] : ["*"]);
  const [typed, setTyped] = useState({ names: query.names, project });
  useLayoutEffect(() => setTyped({ names: query.names, project }), [query.names, project]);
  const apply = () => setQuery(typed);
  return html`
    <${Page} title="Search logs">
      <div class="card">
        <${Form} class="toolbar" onSubmit=${apply}>
          ${clusters.length > 1 && html`<${Field} label="Cluster" options=${clusters} value=${cluster} onValue=${(cluster) => setQuery({ cluster })} />`}
          <${Field} label="Services or log groups" placeholder="All" value=${typed.names} onValue=${(names) => setTyped({ names, project: "" })} onChange=${apply} />
          <${Field} label="Project" value=${typed.project} onValue=${(project) => setTyped({ project, names: "" })} onChange=${apply} />
        <//>
        <${Log} cluster=${cluster} names=${names} project=${project} overview=${overview} query=${query} />
      </div>
    <//>
  `;
}
