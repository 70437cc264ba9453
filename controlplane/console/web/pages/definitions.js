// The families of task definitions, and any two revisions of one side by side.

import { usePermission } from "../data.js";
import { content, masked } from "../definition.js";
import { sh } from "../format.js";
import { Command } from "../parts/action.js";
import { Field } from "../parts/field.js";
import { Loaded, Page, Section, Table } from "../parts/page.js";
import { Comparison, useDefinition, useFamilies, useRevisions } from "../parts/revisions.js";
import { link, setQuery } from "../route.js";
import { html, useState } from "../view.js";

function Families({ query: { text = "" } }) {
  const columns = { Family: (family) => html`<a href=${link(["definitions", family])}>${family}</a>` };
  const isWanted = (family) => family.toLowerCase().includes(text.toLowerCase());
  const table = (families) =>
    html`<${Table} rows=${families.filter(isWanted)} columns=${columns} empty="No task definition families found." />`;
  return html`
    <${Page} title="Task definitions">
      <div class="toolbar filters">
        <${Field} type="search" label="Filter" placeholder="Filter by name" value=${text} onValue=${(text) => setQuery({ text })} />
      </div>
      <div class="card"><${Loaded} result=${useFamilies()}>${table}<//></div>
    <//>
  `;
}

function Revisions({ family, revisions, query }) {
  const { to = revisions[0] ?? family, from = revisions[revisions.indexOf(to) + 1] ?? to } = query;
  const options = [...new Set([...revisions, from, to])];
  const { allowed } = usePermission([["ecs:RegisterTaskDefinition", { family }]]);
  const [showsValues, setShowsValues] = useState(false);
  const shown = (definition) => content(showsValues ? definition : masked(definition));
  const json = ({ taskDefinition }) => html`<pre class="log">${JSON.stringify(shown(taskDefinition), null, 2)}</pre>`;
  return html`
    <${Section} title="Compare">
      <div class="toolbar">
        <${Field} label="From" options=${options} value=${from} onValue=${(from) => setQuery({ from })} />
        <${Field} label="To" options=${options} value=${to} onValue=${(to) => setQuery({ to })} />
        <button type="button" onClick=${() => setShowsValues(!showsValues)}>${showsValues ? "Hide" : "Show"} environment values</button>
      </div>
      <${Comparison} from=${from} to=${to} showsValues=${showsValues} />
    <//>
    <${Section} title=${to}>
      ${allowed && html`<a href=${link(["create", "definition"], { from: to })}>Create a revision from ${to}</a>`}
      <${Loaded} result=${useDefinition(to)}>${json}<//>
      <${Command} text=${sh`ctl task-definition describe ${to}`} />
    <//>
  `;
}

export function Definitions({ path: [family], query }) {
  const result = useRevisions(family);
  if (!family) return html`<${Families} query=${query} />`;
  return html`
    <${Page} title=${family} above="Task definition">
      <${Loaded} result=${result}>${(revisions) => html`<${Revisions} family=${family} revisions=${revisions} query=${query} />`}<//>
    <//>
  `;
}
