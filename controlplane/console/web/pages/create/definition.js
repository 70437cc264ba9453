// A task definition as a form and as JSON. The JSON is the truth, and the server checks it as it is typed.

import { registerDefinition } from "../../actions.js";
import { useCall } from "../../data.js";
import { content, readEnvironment } from "../../definition.js";
import { Action } from "../../parts/action.js";
import { Field } from "../../parts/field.js";
import { Loaded, Section } from "../../parts/page.js";
import { useDefinition } from "../../parts/revisions.js";
import { go } from "../../route.js";
import { html, useState } from "../../view.js";
import { ContainerFields } from "./container.js";
import { useDraft } from "./draft.js";

const print = (definition) => JSON.stringify(definition, null, 2);

const example = (image) => ({
  family: "my-app-task",
  networkMode: "awsvpc",
  cpu: "256",
  memory: "256",
  containerDefinitions: [{ name: "my-app", image, portMappings: [{ containerPort: 80 }] }],
});

/** Returns the definition if the form can show it. The server reads more than that. */
export function parse(json) {
  try {
    const definition = JSON.parse(json.trim());
    const [{ environment = [], portMappings = [] }] = definition.containerDefinitions;
    return [...environment, ...portMappings].every((one) => one.constructor === Object) && environment.map && definition;
  } catch {
    return undefined;
  }
}

/** Changes only the members that it shows, of the first container. */
function Fields({ definition, onChange, hidesFamily }) {
  const [typed, setTyped] = useState();
  const [container, ...others] = definition.containerDefinitions;
  const { environment = [], portMappings: [port, ...ports] = [] } = container;
  const ofTask = (name) => ({ value: definition[name], onValue: (value) => onChange({ ...definition, [name]: value || undefined }) });
  const set = (change) => onChange({ ...definition, containerDefinitions: [{ ...container, ...change }, ...others] });
  function setPort(text) {
    const containerPort = Number(text);
    const hostPort = port?.hostPort === port?.containerPort ? port && containerPort : port.hostPort;
    set({ portMappings: text || ports.length ? [{ ...port, containerPort, hostPort }, ...ports] : [] });
  }
  function setEnvironment(text) {
    setTyped(text);
    set({ environment: readEnvironment(text) });
  }
  const hasBreaks = environment.some(({ value }) => /[\r\n]/.test(value));
  return html`
    <div class="fields">
      ${!hidesFamily && html`<${Field} label="Family" ...${ofTask("family")} />`}
      <${Field} label="Network mode" options=${[["", "default"], "awsvpc", "bridge", "host", "none"]} ...${ofTask("networkMode")} />
      <${Field} label="CPU" hint="1024 is one core; or 0.5 vCPU" ...${ofTask("cpu")} />
      <${Field} label="Memory" hint="In MiB; or 1 GB" ...${ofTask("memory")} />
      <${Field} label="Container name" value=${container.name} onValue=${(name) => set({ name })} />
      <${Field} label="Container port" type="number" value=${port?.containerPort || ""} onValue=${setPort} />
      <${Field} label="Image" value=${container.image} onValue=${(image) => set({ image })} />
      <${Field} label="Execution role" hint="Optional" ...${ofTask("executionRoleArn")} />
      <${Field} label="Environment" rows="3" readonly=${hasBreaks}
        hint=${hasBreaks ? "A value has several lines; change it in the JSON." : "KEY=VALUE on each line"}
        value=${typed ?? environment.map(({ name, value = "" }) => `${name}=${value}`).join("\n")} onValue=${setEnvironment} onBlur=${() => setTyped()} />
      <${ContainerFields} definition=${definition} onChange=${onChange} />
    </div>
  `;
}

export function DefinitionFields({ json, setJson, error, hidesFamily }) {
  const definition = parse(json);
  return html`
    <div class="columns">
      ${
        definition
          ? html`<${Fields} definition=${definition} hidesFamily=${hidesFamily} onChange=${(changed) => setJson(print(changed))} />`
          : html`<p class="muted">To use the form, enter plain JSON with at least one container in containerDefinitions.</p>`
      }
      <${Field} key="json" label="JSON" hint="You can paste an ECS task definition unchanged." rows="20" aria-invalid=${Boolean(error)} value=${json} onValue=${setJson} />
    </div>
  `;
}

function Editor({ json, setJson, onDone }) {
  const { data, error } = useCall("PreviewTaskDefinition", json.trim() || "{}", { typed: true });
  const { family, revision } = data?.taskDefinition ?? {};
  const [health, verdict] = error
    ? ["down", error.message]
    : data
      ? ["healthy", `Valid. It becomes ${family}:${revision}.`]
      : ["idle", "Checking…"];
  return html`
    <${Section} title="Register a task definition">
      <${DefinitionFields} json=${json} setJson=${setJson} error=${error} />
      <p class="note lines ${health}" role="status">${verdict}</p>
      <${Action} action=${registerDefinition(json.trim())} disabled=${!data} onDone=${([{ taskDefinition }]) => onDone(taskDefinition.family)} />
    <//>
  `;
}

/** With `from` in the query it begins with that revision, and leads back to where that was shown. */
export function DefinitionStep({ query: { from, cluster, service } }) {
  const { draft, change } = useDraft();
  const source = useDefinition(from);
  const key = `definition ${from}`;
  function next(family) {
    change({ [key]: undefined });
    go(service ? ["service", cluster, service, "change"] : ["definitions", family]);
  }
  const edit = (first) =>
    html`<${Editor} json=${draft[key] ?? print(first)} setJson=${(json) => change({ [key]: json })} onDone=${next} />`;
  if (!from) return edit(example(`${draft.madeRepository?.repositoryUri ?? "nginx"}:latest`));
  return html`<${Loaded} result=${source}>${({ taskDefinition, tags }) => edit({ ...content(taskDefinition), tags })}<//>`;
}
