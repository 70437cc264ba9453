// A project's secret variables, and the ordinary variables of its services.

import { useCall } from "../../data.js";
import { content } from "../../definition.js";
import { lastPart, sh } from "../../format.js";
import { Command } from "../../parts/action.js";
import { DialogButton, destructive, rowButtons } from "../../parts/dialog.js";
import { Field } from "../../parts/field.js";
import { Loaded, Section } from "../../parts/page.js";
import { list, remark } from "../../parts/resources.js";
import { html, useState } from "../../view.js";
import { setSecret } from "../manage/secrets.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {TabProperties, Workload} from "../project.js" */
/**
 * @typedef {{name: string, value: string}} Variable
 * @typedef {{name: string, environment: Variable[]}} Container
 * @typedef {{taskDefinition: {taskDefinitionArn: string, containerDefinitions: Container[]}, tags: object[]}} Revision
 * @typedef {{cluster: string, service: string, revision: Revision, container: Container}} Target
 */

/**
 * Deploys a copy of the running revision. Without a value, the variable is removed.
 * @type {(target: Target, name: string, value?: string) => Change}
 */
function deployVariable({ cluster, service, revision: { taskDefinition, tags }, container }, name, value) {
  const environment = container.environment.filter((variable) => variable.name !== name).concat(value === undefined ? [] : { name, value });
  const containerDefinitions = taskDefinition.containerDefinitions.map((other) =>
    other === container ? { ...other, environment } : other,
  );
  const update = { cluster, service, fromTaskDefinition: taskDefinition.taskDefinitionArn };
  const flag = value === undefined ? sh`--unset-env ${name}` : sh`--env ${`${name}=${value}`}`;
  return {
    label: value === undefined ? "Remove and deploy" : "Save and deploy",
    command: `${sh`ctl service update ${service} --container ${container.name} --cluster ${cluster}`} ${flag}`,
    needs: [
      ["ecs:RegisterTaskDefinition", content(taskDefinition)],
      ["ecs:UpdateService", update],
    ],
    calls: [
      ["ecs:RegisterTaskDefinition", { ...content(taskDefinition), containerDefinitions, tags }],
      ["ecs:UpdateService", (/** @type {Revision[]} */ [next]) => ({ ...update, taskDefinition: next.taskDefinition.taskDefinitionArn })],
    ],
    effect: "The service's tasks are replaced. The next ctl up overwrites this change, so make it in your files too.",
  };
}

/** @type {(target: Target, existing?: Variable) => Form} */
const edit = (target, existing) => ({
  initial: existing,
  fields: (field) => [!existing && field("name", "Name"), field("value", "Value", { rows: 2, required: false })],
  change: ({ name = "", value = "" }) => deployVariable(target, name, value),
});

/** @param {{cluster: string, workload: Workload, showsValues: boolean}} properties */
function ServiceVariables({ cluster, workload: { name: service, taskDefinition }, showsValues }) {
  const result = useCall("ecs:DescribeTaskDefinition", { taskDefinition, include: ["TAGS"] });
  const newest = useCall("ecs:DescribeTaskDefinition", { taskDefinition: taskDefinition.split(":")[0] }, { refresh: taskDefinition }).data;
  // A revision from the AWS API inherits its networks and uploaded files from the family's newest one.
  const isNewest = lastPart(newest?.taskDefinition.taskDefinitionArn) === taskDefinition;
  /** @param {Target} target */
  function draw(target) {
    const title =
      target.revision.taskDefinition.containerDefinitions.length > 1 ? `${service}, container ${target.container.name}` : service;
    const table = list({
      result: { data: target.container.environment },
      name: ({ name }) => name,
      columns: {
        Variable: ({ name }) => name,
        Value: ({ value }) => html`<code>${showsValues ? value : "***"}</code>`,
        Actions: (variable) =>
          isNewest &&
          rowButtons(variable.name, { Edit: edit(target, variable), Remove: destructive(deployVariable(target, variable.name)) }),
      },
      empty: "No variables.",
    });
    return html`
      <${Section} key=${title} title=${title} actions=${isNewest && html`<${DialogButton} label="Add variable" subject=${title} form=${edit(target)} />`}>
        <div class="even">${table}</div>
        ${
          newest &&
          !isNewest && [
            remark("This service runs an earlier revision than its newest one. Change its variables with ctl:"),
            html`<${Command} text=${sh`ctl service update ${service} --cluster ${cluster} --env NAME=VALUE`} />`,
          ]
        }
      <//>
    `;
  }
  /** @param {Revision} revision */
  const containers = (revision) =>
    revision.taskDefinition.containerDefinitions.map((container) => draw({ cluster, service, revision, container }));
  return html`<${Loaded} result=${result}>${containers}<//>`;
}

/** @param {TabProperties} properties */
export function Variables({ id: { cluster }, description: { workloads, secrets } }) {
  const [showsValues, setShowsValues] = useState(false);
  const table = list({
    result: { data: secrets.filter((name) => name.split("/")[1] === "env") },
    name: (name) => name,
    columns: {
      Variable: lastPart,
      Secret: (name) => name,
      Actions: (Name) => rowButtons(lastPart(Name), { "Set value": setSecret({ Name }) }),
    },
    empty: html`None. <code>ctl up --secret NAME</code> stores a variable as a secret.`,
  });
  const services = workloads.filter(({ kind }) => kind === "service");
  return html`
    <p class="note idle">
      The next <code>ctl up</code> overwrites the services' variables with those in your files. It never overwrites a secret's value.
    </p>
    <${Section} title="Secret variables"><div class="even">${table}</div><//>
    <${Field} type="checkbox" label="Show the values of variables" value=${showsValues} onValue=${setShowsValues} />
    ${services.map((workload) => html`<${ServiceVariables} key=${workload.name} cluster=${cluster} workload=${workload} showsValues=${showsValues} />`)}
  `;
}
