// A host: what runs there, and what its drain or its loss would do.

import * as actions from "../actions.js";
import { useLive } from "../data.js";
import { sh, shortId } from "../format.js";
import { ofInstance } from "../metrics.js";
import { Action, Command } from "../parts/action.js";
import { Badge, Reason, Tasks, findRow } from "../parts/health.js";
import { Facts, Loaded, Page, Section } from "../parts/page.js";
import { Plan } from "../parts/plan.js";
import { Timeline } from "../parts/timeline.js";
import { useUsage } from "../parts/usage.js";
import { html } from "../view.js";

function Plans({ cluster, id, isActive, tasks, refresh }) {
  // An incomplete list of tasks would hide services that the change affects.
  const services = !tasks.omitted && tasks.rows.filter((task) => task.service && !task.stopped).map((task) => task.service);
  return html`
    <div class="columns">
      <${Section} title=${isActive ? "If it is drained" : "Remaining drain steps"}>
        <${Plan} request=${{ cluster, drainedInstances: [id] }} hostServices=${services} refresh=${refresh} />
        <${Action} action=${isActive ? actions.drain(cluster, id) : actions.activate(cluster, id)} />
      <//>
      <${Section} title="If it is lost">
        <${Plan} request=${{ cluster, lostInstances: [id] }} hostServices=${services} refresh=${refresh} />
        <${Command} text=${sh`ctl plan loss ${id} --cluster ${cluster}`} />
      <//>
    </div>
  `;
}

export function Instance({ path: [cluster, id], overview, query }) {
  const result = useLive("WatchInstance", { cluster, name: id });
  const row = findRow(overview, "instance", cluster, id);
  const usage = Object.fromEntries(Object.entries(useUsage(id).columns).map(([name, cell]) => [name, row && cell(row)]));
  const draw = ({ instance: { status, versionInfo }, address, tasks }) => html`
    <div class="card"><${Facts} of=${{ Status: status, Address: address, ...usage, Reservations: row?.detail, Agent: versionInfo?.agentVersion }} /></div>
    ${row && html`<${Plans} cluster=${cluster} id=${id} isActive=${status === "ACTIVE"} tasks=${tasks} refresh=${row.health} />`}
    <${Section} title="Tasks"><${Tasks} ...${tasks} withService /><//>
  `;
  return html`
    <${Page} title=${result.data?.hostName ?? shortId(id)} above="Container instance in cluster ${cluster}"
      badge=${row && html`<${Badge} health=${row.health} />`}>
      <${Reason} row=${row} />
      <${Loaded} result=${result} missing="The cluster has no such container instance.">${draw}<//>
      <${Timeline} cluster=${cluster} name="instance/${id}" metrics=${ofInstance({ container_instance: id })} query=${query} />
    <//>
  `;
}
