// Five steps from nothing to a service. Each works alone, and passes what it has made on to the next.

import * as actions from "../actions.js";
import { useCall } from "../data.js";
import { plural, sh } from "../format.js";
import { Action, Command } from "../parts/action.js";
import { Field } from "../parts/field.js";
import { Failure, Page, Section, Tabs } from "../parts/page.js";
import { go, link } from "../route.js";
import { html } from "../view.js";
import { DefinitionStep } from "./create/definition.js";
import { useDraft } from "./create/draft.js";
import { ClusterChoice, ServiceStep } from "./create/service.js";

function Push({ repositoryName, repositoryUri }) {
  const { data, error } = useCall("ecr:ListImages", { repositoryName }, { every: 2 });
  const [image, pushed] = [`${repositoryUri}:latest`, data?.imageIds.length];
  return html`
    <${Section} title="Push an image to ${repositoryName}">
      <${Command} text=${sh`ctl registry login\ndocker build --tag ${image} .\ndocker push ${image}`} />
      <p class="note ${pushed ? "healthy" : "changing"}" role="status">${pushed ? `It has ${plural(pushed, "image")}.` : "Waiting for an image…"}</p>
      <${Failure} error=${error} />
    <//>
  `;
}

function RepositoryStep() {
  const { draft, change, field } = useDraft();
  return html`
    <${Section} title="A repository for your images">
      <p class="muted">Skip this if your images are in another registry.</p>
      <${Action} action=${actions.createRepository(draft)} onDone=${([{ repository }]) => change({ madeRepository: repository })}>
        <${Field} label="Repository name" required ...${field("repository")} />
        <${Field} label="Scan images on push" type="checkbox" ...${field("scanOnPush")} />
      <//>
    <//>
    ${draft.madeRepository && html`<${Push} ...${draft.madeRepository} />`}
  `;
}

function ClusterStep({ overview }) {
  const { draft, field } = useDraft();
  return html`
    <${Section} title="The cluster that runs the service"><${ClusterChoice} overview=${overview} /><//>
    <${Section} title="Or a new one">
      <${Action} action=${actions.createCluster(draft.newCluster)} onDone=${() => field("cluster").onValue(draft.newCluster)}>
        <${Field} label="Cluster name" hint="A new cluster borrows hosts from the pool until it has its own." required ...${field("newCluster")} />
      <//>
    <//>
  `;
}

function LoadBalancerStep() {
  const { draft, change, field } = useDraft();
  function next() {
    change({ chosenGroup: draft.targetGroup });
    go(["create", "service"]);
  }
  return html`
    <${Section} title="A port that leads to healthy tasks">
      <${Action} action=${actions.createLoadBalancer(draft)} onDone=${next}>
        <div class="fields">
          <${Field} label="Load balancer name" required ...${field("loadBalancer")} />
          <${Field} label="HTTP port" type="number" min="1" max="65535" required ...${field("port")} />
          <${Field} label="Target group name" required ...${field("targetGroup")} />
          <${Field} label="Health check path" pattern="/.*" title="It begins with a slash." required ...${field("healthCheckPath")} />
        </div>
      <//>
    <//>
  `;
}

const STEPS = [
  { name: "repository", label: "Repository", View: RepositoryStep },
  { name: "cluster", label: "Cluster", View: ClusterStep },
  { name: "definition", label: "Task definition", View: DefinitionStep },
  { name: "load-balancer", label: "Load balancer", View: LoadBalancerStep },
  { name: "service", label: "Service", View: ServiceStep },
];

export function Create({ path: [wanted], ...rest }) {
  if (rest.query.from) return html`<${Page} title="A new revision from ${rest.query.from}"><${DefinitionStep} ...${rest} /><//>`;
  const at = Math.max(
    0,
    STEPS.findIndex(({ name }) => name === wanted),
  );
  const next = STEPS[at + 1];
  return html`
    <${Page} title="Create a service">
      <${Tabs} label="Steps" tabs=${STEPS.map(({ name, label }, index) => [`${index + 1}. ${label}`, link(["create", name]), index === at])} />
      <${STEPS[at].View} ...${rest} />
      ${next && html`<p><a href=${link(["create", next.name])}>Next: ${next.label.toLowerCase()}</a></p>`}
    <//>
  `;
}
