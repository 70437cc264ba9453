// A task: its log with a shell beside it, and how it came to be as it is. The log and the reasons outlive it.

import * as actions from "../actions.js";
import { useLive, usePermission } from "../data.js";
import { lastPart, shortId, time } from "../format.js";
import { ofTask } from "../metrics.js";
import { Action } from "../parts/action.js";
import { Charts } from "../parts/chart.js";
import { Why } from "../parts/events.js";
import { Field } from "../parts/field.js";
import { Reason, TaskBadge, findRow } from "../parts/health.js";
import { Log } from "../parts/search.js";
import { Facts, Loaded, Page, Section, Table } from "../parts/page.js";
import { link } from "../route.js";
import { html, useState } from "../view.js";

const CONTAINERS = {
  Container: (one) => one.name,
  Status: (one) => one.lastStatus,
  Image: (one) => one.image,
  "Exit code": (one) => one.exitCode,
};

function Shell({ cluster, id, containers }) {
  const names = containers.filter((one) => one.lastStatus === "RUNNING").map((one) => one.name);
  const [container = names[0], setContainer] = useState();
  const [token, setToken] = useState();
  const action = actions.openShell(cluster, id, container);
  if (!usePermission(action.calls).allowed || !(token || names.length)) return null;
  const begin = ({ target }) => target.contentWindow.postMessage(token, location.origin);
  const terminal = html`
    <iframe src="terminal.html" title="Terminal" onLoad=${begin} />
    <div class="buttons">
      <button class="quiet" onClick=${() => setToken()}>Close the shell</button>
      <small>Shift+Tab leaves the terminal.</small>
    </div>
  `;
  const button = html`
    <${Action} action=${action} onDone=${([{ session }]) => setToken(session.tokenValue)}>
      ${names.length > 1 && html`<${Field} label="Container" options=${names} value=${container} onValue=${setContainer} />`}
    <//>
  `;
  return html`<${Section} title="Shell">${token ? terminal : button}<//>`;
}

const serviceOf = ({ group }) => group.startsWith("service:") && group.slice("service:".length);

function facts(cluster, task, overview) {
  const [service, revision] = [serviceOf(task), lastPart(task.taskDefinitionArn)];
  // A borrowed host belongs to another cluster.
  const [, owner, host] = task.containerInstanceArn?.split("/") ?? [];
  return {
    Service: service && html`<a href=${link(["service", cluster, service])}>${service}</a>`,
    Revision: html`<a href=${link(["definitions", revision.split(":")[0]], { to: revision })}>${revision}</a>`,
    Host: host && html`<a href=${link(["instance", owner, host])}>${findRow(overview, "instance", owner, host)?.name ?? shortId(host)}</a>`,
    Address: task.containers[0]?.networkInterfaces?.[0]?.privateIpv4Address,
    Created: time(task.createdAt),
    Stopped: task.stoppedAt && time(task.stoppedAt),
  };
}

export function Task({ path: [cluster, id], overview, query }) {
  const result = useLive("WatchTask", { cluster, name: id });
  const { task, row } = result.data ?? {};
  const badge = row && html`<${TaskBadge} health=${row.health} stopped=${task.lastStatus === "STOPPED"} />`;
  return html`
    <${Page} title="Task ${shortId(id)}" above="In cluster ${cluster}" badge=${badge}>
      <${Loaded} result=${result} missing="Task not found in this cluster. Any retained data is shown below.">
        ${() => html`<${Reason} row=${row} /><div class="card"><${Facts} of=${facts(cluster, task, overview)} /></div>`}
      <//>
      <div class="columns">
        <${Section} title="Log"><${Log} follows cluster=${cluster} names=${[id]} query=${query} /><//>
        ${task && html`<${Shell} cluster=${cluster} id=${id} containers=${task.containers} />`}
      </div>
      <${Section} title="Why"><${Why} cluster=${cluster} name="task/${id}" refresh=${JSON.stringify(row)} /><//>
      <${Section} title="Containers">
        ${task && html`<div class="labelled"><${Table} rows=${task.containers} columns=${CONTAINERS} below=${(one) => one.reason} /></div>`}
        <${Charts} metrics=${ofTask({ task: id })} seconds=${3600} />
        ${task?.desiredStatus === "RUNNING" && html`<${Action} action=${actions.stopTask(cluster, id, serviceOf(task))} />`}
      <//>
    <//>
  `;
}
