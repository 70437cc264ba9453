// The last step: a service, its way from the load balancer, and its scaling.

import { createService } from "../../actions.js";
import { callPages } from "../../connection.js";
import { useLoad } from "../../data.js";
import { plural, sh } from "../../format.js";
import { Action, Command } from "../../parts/action.js";
import { Field } from "../../parts/field.js";
import { Failure, Section } from "../../parts/page.js";
import { useDefinition, useFamilies } from "../../parts/revisions.js";
import { go } from "../../route.js";
import { html } from "../../view.js";
import { useDraft } from "./draft.js";

const clusterOf = (draft, overview) => draft.cluster ?? overview.clusters[0] ?? "default";

function ClusterChoice({ overview }) {
  const { draft, field } = useDraft();
  const cluster = clusterOf(draft, overview);
  const hosts = [...overview.rows.values()].filter((row) => row.kind === "instance" && row.health === "healthy");
  const hostsOf = (name) => hosts.filter((row) => row.cluster === name).length;
  const poolOf = (name) => Object.hasOwn(overview.borrowsHostsFrom, name) && overview.borrowsHostsFrom[name];
  const label = (name) => (poolOf(name) ? `${name}, on the hosts of ${poolOf(name)}` : `${name}, with ${plural(hostsOf(name), "host")}`);
  const options = overview.clusters.map((name) => [name, label(name)]);
  return html`
    <${Field} label="Cluster" options=${options} ...${field("cluster")} value=${cluster} />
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

function Scaling() {
  const { draft, field } = useDraft();
  const number = (label, name, min, max) =>
    html`<${Field} type="number" required label=${label} min=${min} max=${max} ...${field(name)} />`;
  return html`
    <${Field} type="checkbox" label="Enable auto scaling" ...${field("scales")} />
    ${
      draft.scales &&
      html`
      <div class="fields pairs">
        ${number("Minimum tasks", "minimum", 0)}${number("Maximum tasks", "maximum", draft.minimum)}
        ${number("Add a task above % CPU", "outPercent", 1)}${number("Minutes above", "outMinutes", 1, 1440)}
        ${number("Remove a task below % CPU", "inPercent", 0, draft.outPercent)}${number("Minutes below", "inMinutes", 1, 1440)}
      </div>
    `
    }
  `;
}

export function ServiceStep({ overview }) {
  const { draft, field } = useDraft();
  const families = useFamilies();
  const groups = useLoad("groups", () => callPages("elasticloadbalancing:DescribeTargetGroups", {}, "TargetGroups"));
  const { service, desiredCount, chosenGroup, family = families.data?.[0] ?? "" } = draft;
  const definition = useDefinition(family);
  const containers = definition.data?.taskDefinition.containerDefinitions ?? [];
  const ports = containers.flatMap(({ name, portMappings }) => portMappings.map(({ containerPort }) => `${name}:${containerPort}`));
  const port = ports.includes(draft.chosenPort) ? draft.chosenPort : (ports[0] ?? ":");
  const [containerName, containerPort] = port.split(":");
  const cluster = clusterOf(draft, overview);
  const target = chosenGroup && { targetGroupArn: chosenGroup, containerName, containerPort };
  const action = createService({ cluster, service, taskDefinition: family, desiredCount, target, scaling: draft.scales && draft });
  const groupNames = (groups.data ?? []).map((group) => group.TargetGroupName);
  return html`
    <${Section} title="Create the service">
      <${Failure} error=${families.error ?? groups.error ?? definition.error} />
      <${Action} action=${action} disabled=${family && !definition.data} onDone=${() => go(["service", cluster, service])}>
        <div class="fields pairs">
          <${Field} label="Service name" required ...${field("service")} />
          <${ClusterChoice} overview=${overview} />
          <${Field} label="Task definition" required options=${families.data ?? []} ...${field("family")} value=${family} />
          <${Field} label="Desired count" type="number" min="0" required ...${field("desiredCount")} />
          <${Field} label="Target group" options=${[["", "None"], ...groupNames]} ...${field("chosenGroup")} />
          ${chosenGroup && html`<${Field} label="Container and port" required options=${ports} ...${field("chosenPort")} value=${port} />`}
        </div>
        <${Scaling} />
      <//>
    <//>
  `;
}
