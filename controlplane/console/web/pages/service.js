// A service: why it is as it is, then its tasks, logs, history and settings.

import * as actions from "../actions.js";
import { useLive, usePermission } from "../data.js";
import { capital, lastPart } from "../format.js";
import { ofService, traffic } from "../metrics.js";
import { Action } from "../parts/action.js";
import { Charts } from "../parts/chart.js";
import { DeploymentBadge, Deployments, deploymentLink } from "../parts/deployments.js";
import { Events } from "../parts/events.js";
import { Field } from "../parts/field.js";
import { Badge, Reason, Tasks, findRow } from "../parts/health.js";
import { Log } from "../parts/search.js";
import { Facts, Failure, Loaded, Page, Section, Tabs } from "../parts/page.js";
import { externalLink } from "../parts/resources.js";
import { Comparison, useDefinition, useRevisions } from "../parts/revisions.js";
import { useScaling, useScalingRules } from "../parts/scaling.js";
import { Timeline } from "../parts/timeline.js";
import { NOT_MEASURED, isHttp } from "../parts/traffic.js";
import { go, link } from "../route.js";
import { html, useState } from "../view.js";
import { isFromForm } from "./create/project.js";
import { ServiceSettings } from "./create/service.js";

const describeListener = ({ loadBalancer, protocol, port }) =>
  html`<p><a href=${link(["manage", "load-balancers", loadBalancer])}>${protocol} ${port} of ${loadBalancer}</a></p>`;

function Status({ of, row, view: { service, tasks, listeners, deployments, urls = [] } }) {
  const revision = lastPart(service.taskDefinition);
  const [running, stopped] = [false, true].map((is) => tasks.rows.filter((task) => task.stopped === is));
  // After a failed deployment, only the tasks of an earlier revision may run.
  const serving = lastPart(service.deployments.find(({ runningCount }) => runningCount > 0)?.taskDefinition) ?? revision;
  const containers = useDefinition(serving).data?.taskDefinition.containerDefinitions;
  const stack = service.tags?.find(({ key }) => key === "roadstead:stack")?.value;
  const facts = {
    Application: urls.length > 0 && urls.map((url) => html`<p>${externalLink(url)}</p>`),
    Image: containers?.map(({ image }) => html`<p><code title=${image}>${image.replace(/(@sha256:\w{12})\w+/, "$1…")}</code></p>`),
    Project: row?.project && html`<a href=${link(["project", of.cluster, row.project])}>${row.project}</a>`,
    Stack: stack && html`<a href=${link(["manage", "stacks", stack])}>${stack}</a>`,
    Revision: html`<a href=${link(["definitions", revision.split(":")[0]], { to: revision })}>${revision}</a>`,
    "Running revision": serving !== revision && serving,
    Tasks: `${service.runningCount} running, ${service.pendingCount} pending, ${service.desiredCount} desired`,
    "Auto scaling": useScaling(of).range,
    Listeners: listeners.length > 0 && listeners.map(describeListener),
    "Last deployment":
      deployments[0] && html`<a href=${deploymentLink(deployments[0])}><${DeploymentBadge} deployment=${deployments[0]} /></a>`,
    "If a host is lost": row?.risk,
  };
  return html`
    <div class="card">
      <${Facts} of=${facts} />
      ${listeners.length > 0 && !listeners.some(isHttp) && html`<p class="muted">${NOT_MEASURED}</p>`}
      ${listeners.some(isHttp) && html`<${Charts} metrics=${traffic(of)} seconds=${900} marks=${deployments.map((one) => one.createdAt)} />`}
    </div>
    <${Section} title="Tasks">
      <${Tasks} rows=${running} omitted=${tasks.omitted} />
      ${stopped.length > 0 && html`<details><summary>${stopped.length} stopped</summary><${Tasks} rows=${stopped} /></details>`}
    <//>
    <${Section} title="Events"><${Events} cluster=${of.cluster} name="service/${of.service}" /><//>
  `;
}

const Logs = ({ of, query }) => html`<div class="card"><${Log} follows cluster=${of.cluster} names=${[of.service]} query=${query} /></div>`;

const Metrics = ({ of, view, query }) =>
  html`<${Timeline} cluster=${of.cluster} name="service/${of.service}" metrics=${ofService(of)} deployments=${view.deployments} query=${query} />`;

function History({ of, row, view }) {
  const back = row && actions.rollBack(of, view);
  return html`
    ${back && html`<div class="card"><${Action} action=${back} refresh=${row.detail} /></div>`}
    <div class="card"><${Deployments} deployments=${view.deployments} /></div>
  `;
}

function Change({ of, row, view: { service, listeners } }) {
  const current = lastPart(service.taskDefinition);
  const { data: revisions = [current], error } = useRevisions(current.split(":")[0], current);
  const [desired = service.desiredCount, setDesired] = useState();
  const [revision = revisions[0] ?? current, setRevision] = useState();
  const scaling = useScaling(of);
  const rules = useScalingRules(of);
  const { runningCount } = service;
  const remove = actions.deleteService(of, { hasScaling: Boolean(scaling.range), runningCount, listeners, project: row.project });
  const follow = ([{ service }]) => go(["deployment", of.cluster, of.service, lastPart(service.deployments[0].id)]);
  return html`
    <${Section} title="Revision">
      <${Failure} error=${error} />
      <${Action} action=${actions.deploy(of, revision)} disabled=${revision === current} refresh=${row.detail} onDone=${follow}>
        <div class="fields"><${Field} label="Revision to deploy" options=${revisions} value=${revision} onValue=${setRevision} /></div>
        ${revision !== current && html`<${Comparison} from=${current} to=${revision} />`}
      <//>
      <a href=${link(["create", "definition"], { from: current, ...of })}>Create a revision from ${current}</a>
    <//>
    <div class="columns">
      ${
        service.schedulingStrategy !== "DAEMON" &&
        html`
        <${Section} title="Number of tasks">
          <${Action} action=${actions.scale(of, desired)} disabled=${desired === "" || Number(desired) === service.desiredCount} refresh=${row.detail}>
            <${Field} type="number" label="Desired count" min="0" required value=${desired} onValue=${setDesired} />
          <//>
          ${scaling.range && html`<${Action} action=${actions.endScaling(of, rules)} />`}
        <//>
      `
      }
      <${Section} title="Restart or delete">
        <${Action} action=${actions.redeploy(of)} refresh=${row.detail} onDone=${follow} />
        <${Action} action=${remove} disabled=${scaling.isLoading} onDone=${() => go([""])} />
      <//>
    </div>
  `;
}

export function Service({ path: [cluster, service, wanted], overview, query }) {
  const of = { cluster, service };
  const result = useLive("WatchService", { cluster, name: service });
  const row = findRow(overview, "service", cluster, service);
  const mayChange = usePermission([["ecs:UpdateService", of]]).allowed && row;
  const views = { status: Status, logs: Logs, metrics: Metrics, deployments: History };
  if (mayChange) views.change = Change;
  if (mayChange && result.data && isFromForm(result.data.service)) views.settings = ServiceSettings;
  const tab = Object.hasOwn(views, wanted) ? wanted : "status";
  const tabs = Object.keys(views).map((one) => [capital(one), link(["service", cluster, service, one]), one === tab]);
  const underWay = result.data?.deployments.find((one) => one.status === "IN_PROGRESS");
  const badge = html`
    ${row && html`<${Badge} health=${row.health} />`}
    ${result.data?.service.status === "INACTIVE" && html`<${Badge} health="idle" label="Deleted" />`}
    ${underWay && html`<a href=${deploymentLink(underWay)}>Follow the deployment of ${lastPart(underWay.report.taskDefinition)}</a>`}
  `;
  const draw = (view) => html`<${views[tab]} of=${of} row=${row} view=${view} query=${query} />`;
  return html`
    <${Page} title=${service} above="Service in cluster ${cluster}" badge=${badge}>
      <${Reason} row=${row} withLog=${tab === "status"} />
      <${Tabs} label="Service" tabs=${tabs} />
      ${tab === "logs" ? draw() : html`<${Loaded} result=${result} missing="Service not found in this cluster. Its logs may still be available.">${draw}<//>`}
    <//>
  `;
}
