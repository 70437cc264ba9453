// The form that creates a service and changes it later. It submits a release, as `ctl up` does.

import { useCall, useLoad } from "../../data.js";
import { plural, sh } from "../../format.js";
import { Action, Command } from "../../parts/action.js";
import { Field } from "../../parts/field.js";
import { Failure, Loaded, Section } from "../../parts/page.js";
import { go } from "../../route.js";
import { html, useState } from "../../view.js";
import { DefinitionFields, parse } from "./definition.js";
import { useDraft } from "./draft.js";
import { foreignResource, initialSettings, loadSettings } from "./project.js";
import { releaseRequest } from "./request.js";

function ClusterChoice({ overview, value: cluster, onValue }) {
  const hosts = [...overview.rows.values()].filter((row) => row.kind === "instance" && row.health === "healthy");
  const hostsOf = (name) => hosts.filter((row) => row.cluster === name).length;
  const poolOf = (name) => Object.hasOwn(overview.borrowsHostsFrom, name) && overview.borrowsHostsFrom[name];
  const label = (name) => (poolOf(name) ? `${name}, on the hosts of ${poolOf(name)}` : `${name}, with ${plural(hostsOf(name), "host")}`);
  const options = overview.clusters.map((name) => [name, label(name)]);
  return html`
    <${Field} label="Cluster" options=${options} value=${cluster} onValue=${onValue} />
    ${
      !poolOf(cluster) &&
      !hostsOf(cluster) &&
      html`
      <div class="note degraded">
        <p>Cluster ${cluster} has no hosts, so its tasks cannot start. Create a token, and start an agent with it on a host:</p>
        <${Command} text=${sh`ctl token create --role agent\nctl agent run --cluster ${cluster} --endpoint https://SERVER:7443 --token-file FILE`} />
      </div>
    `
    }
  `;
}

function Size({ settings, field, hasScaling }) {
  const number = (label, name, min) => html`<${Field} key=${name} type="number" required label=${label} min=${min} ...${field(name)} />`;
  const limits = [
    number("Minimum tasks", "minimum", 0),
    number("Maximum tasks", "maximum", settings.minimum),
    number("Target CPU, in %", "cpuPercent", 1),
  ];
  return html`
    ${
      hasScaling
        ? html`<p class="muted">Auto scaling is on. You can turn it off on the Change tab.</p>`
        : html`<${Field} type="checkbox" label="Enable auto scaling" ...${field("scales")} />`
    }
    <div class="fields">${settings.scales ? limits : number("Tasks", "count", 0)}</div>
  `;
}

/** Without `overview`, it changes the service that `initial` describes. */
function ServiceForm({ initial, overview }) {
  const [settings, setSettings] = useState(initial);
  const field = (key) => ({ value: settings[key], onValue: (value) => setSettings((old) => ({ ...old, [key]: value })) });
  const { cluster, name, port, json } = settings;
  const isNew = Boolean(overview);
  const definition = parse(json);
  const project = useCall("GetProject", name && { cluster, name }, { typed: true });

  function conflict(plan) {
    const { project: record, workloads } = project.data;
    if (isNew && workloads.length > 0) return `A service or project named ${name} already exists. Choose another name.`;
    return foreignResource(plan, [...workloads, ...(record?.resources ?? [])]);
  }
  const action = {
    label: isNew ? "Create service" : "Save and deploy",
    needs: [[isNew ? "ecs:CreateService" : "ecs:UpdateService", isNew ? { cluster, serviceName: name } : { cluster, service: name }]],
    release: definition ? releaseRequest(settings, definition) : {},
    isIncomplete: !project.data || !definition?.containerDefinitions[0].image,
    conflict,
    effect: `The service is a project of its own. To delete all of it, run ${sh`ctl down -p ${name || "NAME"} --cluster ${cluster}`}.`,
  };

  return html`
    <${Action} action=${action} onDone=${() => go(["project", cluster, name])}>
      ${
        isNew &&
        html`<div class="fields pairs">
          <${Field} label="Service name" required ...${field("name")} />
          <${ClusterChoice} overview=${overview} ...${field("cluster")} />
        </div>`
      }
      <${DefinitionFields} json=${json} setJson=${field("json").onValue} hidesFamily />
      ${
        ["bridge", "host"].includes(definition?.networkMode) &&
        html`<p class="note degraded">Only the awsvpc network mode isolates this service from the tasks of other projects.</p>`
      }
      <div class="fields pairs">
        <${Field} label="HTTP port" type="number" min="1" max="65535" ...${field("port")}
          hint="The load balancers open it to every client. Leave it empty for a service without requests." />
        ${
          port &&
          html`<${Field} label="Health check path" pattern="/.*" title="The path must start with a slash." ...${field("healthPath")}
            hint="If it is empty, any response from / except a server error is healthy." />`
        }
      </div>
      <${Size} settings=${settings} field=${field} hasScaling=${initial.scales} />
      <${Failure} error=${project.error} />
    <//>
  `;
}

export function ServiceStep({ overview }) {
  const { cluster = overview.clusters[0] ?? "default", madeRepository } = useDraft().draft;
  const initial = initialSettings(cluster, madeRepository && `${madeRepository.repositoryUri}:latest`);
  return html`<${Section} title="Create the service"><${ServiceForm} initial=${initial} overview=${overview} /><//>`;
}

export function ServiceSettings({ of: { cluster, service } }) {
  const result = useLoad(["settings", cluster, service], () => loadSettings(cluster, service));
  return html`<${Section} title="Settings"><${Loaded} result=${result}>${(initial) => html`<${ServiceForm} initial=${initial} />`}<//><//>`;
}
