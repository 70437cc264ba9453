// Searches the logs of several services, or of a project.

import { Field, Form } from "../parts/field.js";
import { Page } from "../parts/page.js";
import { Log } from "../parts/search.js";
import { setQuery } from "../route.js";
import { html, useState } from "../view.js";

export function Logs({ query, overview }) {
  const clusters = [...new Set([...overview.rows.values()].map((row) => row.cluster).filter(Boolean))];
  const cluster = query.cluster ?? clusters[0] ?? "default";
  const [typed, setTyped] = useState({ names: query.names, project: query.project });
  const names = query.names?.split(/[\s,]+/).filter(Boolean) ?? (query.project ? [] : ["*"]);
  const apply = () => setQuery(typed);
  return html`
    <${Page} title="Search logs">
      <div class="card">
        <${Form} class="toolbar" onSubmit=${apply}>
          ${clusters.length > 1 && html`<${Field} label="Cluster" options=${clusters} value=${cluster} onValue=${(cluster) => setQuery({ cluster })} />`}
          <${Field} label="Services or log groups" placeholder="All" value=${typed.names} onValue=${(names) => setTyped({ ...typed, names })} onChange=${apply} />
          <${Field} label="Project" value=${typed.project} onValue=${(project) => setTyped({ ...typed, project })} onChange=${apply} />
        <//>
        <${Log} cluster=${cluster} names=${names} project=${query.project} query=${query} />
      </div>
    <//>
  `;
}
