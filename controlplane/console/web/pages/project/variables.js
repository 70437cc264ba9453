// A project's variables with their origins. Changing one is a release.

import { sh, withoutFinalNewline } from "../../format.js";
import { DialogButton, destructive, rowButtons } from "../../parts/dialog.js";
import { Field } from "../../parts/field.js";
import { Section } from "../../parts/page.js";
import { list, remark, useList } from "../../parts/resources.js";
import { html, useState } from "../../view.js";
import { releasePermission } from "./releases.js";

/** @import {Change, Form} from "../../parts/dialog.js" */
/** @import {Result} from "../../parts/resources.js" */
/** @import {TabProperties} from "../project.js" */
/** @typedef {{name: string, value?: string, secret?: boolean, origin: string, services?: string[]}} Variable */

/** @type {Map<string, string>} */
const ORIGINS = new Map([
  ["cluster", "Stored in the cluster"],
  ["file", "Compose or project file"],
  ["shell", "Shell of ctl up"],
]);
/** The server sends this in place of a value that the user may not read. */
const HIDDEN = "***";
const NAME = { pattern: "[A-Za-z_][A-Za-z0-9_]*", title: "Letters, digits and underscores" };

/** @param {Variable} variable */
const isFromRecipe = ({ origin }) => origin.startsWith("service ");

/** @param {Variable} variable */
const canUnset = (variable) => !["file", "shell"].includes(variable.origin) && !isFromRecipe(variable);

/** @param {Variable} variable */
function describeOrigin(variable) {
  const { origin } = variable;
  return ORIGINS.get(origin) ?? (isFromRecipe(variable) ? `Provided by ${origin}` : html`Env file <code>${origin}</code>`);
}

/** @type {(properties: TabProperties, label: string, command: string, changes: object) => Change} */
const release = ({ id: { cluster, project }, description }, label, command, changes) => ({
  label,
  command: `${command} ${sh`-p ${project} --cluster ${cluster}`}`,
  needs: releasePermission({ cluster, project }, description.workloads),
  release: { cluster, variables: { project, ...changes } },
  effect: `The change applies to all of ${project}. The services in the plan restart with the same images. The next ctl up keeps this change.`,
});

/** @type {(properties: TabProperties, existing?: Variable) => Form} */
const setForm = (properties, existing) => ({
  initial: { name: existing?.name ?? "", value: existing?.value === HIDDEN ? "" : (existing?.value ?? "") },
  fields: (field, values) => {
    const isSecret = Boolean(existing?.secret || values.secret);
    return [
      !existing && field("name", "Name", NAME),
      field("value", "Value", { rows: 2, required: isSecret, hint: isSecret && "The console cannot show the value again." }),
      !existing?.secret && field("secret", "Store as a secret", { type: "checkbox", required: false }),
    ];
  },
  change({ name, value: text, secret }) {
    const value = withoutFinalNewline(text);
    const isSecret = Boolean(existing?.secret || secret);
    const command = isSecret ? sh`ctl env set --secret ${name || "NAME"}` : sh`ctl env set ${name ? `${name}=${value}` : "NAME=VALUE"}`;
    const change = release(properties, existing ? "Save and deploy" : "Add variable", command, {
      set: [{ name, value, secret: isSecret }],
    });
    return { ...change, isIncomplete: !name || (isSecret && !value) };
  },
});

/** @type {(properties: TabProperties, variable: Variable) => Form} */
const unsetForm = (properties, { name }) =>
  destructive(release(properties, "Remove and deploy", sh`ctl env unset ${name}`, { unset: [name] }));

/** @param {TabProperties} properties */
export function Variables(properties) {
  const { cluster, project } = properties.id;
  const [showsValues, setShowsValues] = useState(false);
  /** @type {Result<Variable[]>} */
  const result = useList("ListVariables", { cluster, name: project }, "variables");

  // Removing a secret that other variables contain would leave a gap in their values.
  const referrers = (/** @type {Variable} */ { name }) =>
    result.data?.filter((other) => other.name !== name && other.value?.includes(`\${${name}}`)) ?? [];
  /** @param {Variable} variable */
  function usedBy(variable) {
    const services = new Set([variable, ...referrers(variable)].flatMap(({ services }) => services ?? []));
    return [...services].map((name) => name.replace(`${project}-`, "")).join(", ") || "–";
  }

  const table = list({
    result,
    name: ({ name, services }) => `${name} ${services}`,
    columns: {
      Variable: ({ name }) => html`<code><b>${name}</b></code>`,
      Value: ({ secret, value }) =>
        secret ? html`<span class="tag">Secret</span>` : html`<code>${showsValues ? value : "••••••••"}</code>`,
      Origin: describeOrigin,
      "Used by": usedBy,
      Actions: (variable) =>
        rowButtons(variable.name, {
          ...(canUnset(variable) && !referrers(variable).length && { Remove: unsetForm(properties, variable) }),
          Edit: setForm(properties, variable),
        }),
    },
    empty: "No variables.",
  });
  const controls = html`
    <${Field} type="checkbox" label="Show values" value=${showsValues} onValue=${setShowsValues} />
    <${DialogButton} form=${setForm(properties)} />
  `;
  return html`
    <${Section} title="Variables" actions=${controls}>
      <div class="whole">${table}</div>
      ${remark("Each change is a release, which you can roll back.")}
    <//>
  `;
}
