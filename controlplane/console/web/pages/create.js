// Three steps from nothing to a service. Each works alone, and passes what it has made on to the next.

import * as actions from "../actions.js";
import { useCall } from "../data.js";
import { plural, sh } from "../format.js";
import { Action, Command } from "../parts/action.js";
import { Field } from "../parts/field.js";
import { Failure, Page, Section, Tabs } from "../parts/page.js";
import { link } from "../route.js";
import { html } from "../view.js";
import { DefinitionStep } from "./create/definition.js";
import { advance, useDraft } from "./create/draft.js";
import { ServiceStep } from "./create/service.js";

function Push({ repositoryName, repositoryUri }) {
  const { data, error } = useCall("ecr:ListImages", { repositoryName }, { every: 2 });
  const [image, pushed] = [`${repositoryUri}:latest`, data?.imageIds.length];
  return html`
    <${Section} title="Push an image to ${repositoryName}">
      <${Command} text=${sh`ctl registry login\ndocker build --tag ${image} .\ndocker push ${image}`} />
      <p class="note ${pushed ? "healthy" : "changing"}" role="status">${pushed ? `It has ${plural(pushed, "image")}.` : "Waiting for an image. Tasks cannot start until you push it."}</p>
      <${Failure} error=${error} />
    <//>
  `;
}

function RepositoryStep() {
  const { draft, field } = useDraft();
  const next = ([{ repository }]) => advance("cluster", `Created repository ${repository.repositoryName}.`, { madeRepository: repository });
  return html`
    <${Section} title="Create a repository">
      <p class="muted">Skip this if your images are in another registry.</p>
      <${Action} action=${actions.createRepository(draft)} onDone=${next}>
        <${Field} label="Repository name" required ...${field("repository")} />
        <${Field} label="Scan images on push" type="checkbox" ...${field("scanOnPush")} />
      <//>
    <//>
  `;
}

function ClusterStep() {
  const { draft, field } = useDraft();
  return html`
    <${Section} title="Create a cluster">
      <p class="muted">Skip this to use an existing cluster, which you select in the last step.</p>
      <${Action} action=${actions.createCluster(draft.newCluster)} onDone=${() => advance("service", `Created cluster ${draft.newCluster}.`, { cluster: draft.newCluster })}>
        <${Field} label="Cluster name" hint="A new cluster borrows hosts from the pool until it has its own." required ...${field("newCluster")} />
      <//>
    <//>
  `;
}

const STEPS = [
  { name: "repository", label: "Repository", View: RepositoryStep },
  { name: "cluster", label: "Cluster", View: ClusterStep },
  { name: "service", label: "Service", View: ServiceStep },
];

export function Create({ path: [wanted], ...rest }) {
  const { confirmation, madeRepository } = useDraft().draft;
  if (wanted === "definition") {
    const title = rest.query.from ? `New revision from ${rest.query.from}` : "New task definition";
    return html`<${Page} title=${title}><${DefinitionStep} ...${rest} /><//>`;
  }
  const at = Math.max(
    0,
    STEPS.findIndex(({ name }) => name === wanted),
  );
  const next = STEPS[at + 1];
  return html`
    <${Page} title="Create a service" actions=${html`<a href=${link(["create", "definition"])}>Register only a task definition</a>`}>
      <${Tabs} label="Steps" tabs=${STEPS.map(({ name, label }, index) => [`${index + 1}. ${label}`, link(["create", name]), index === at])} />
      ${confirmation?.step === STEPS[at].name && html`<p class="note healthy">${confirmation.message}</p>`}
      ${madeRepository && wanted === "service" && html`<${Push} ...${madeRepository} />`}
      <${STEPS[at].View} ...${rest} />
      ${next && html`<p><a href=${link(["create", next.name])}>Skip this step</a></p>`}
    <//>
  `;
}
