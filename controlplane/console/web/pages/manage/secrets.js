// The names of secrets and parameters. The server lets pages write a value, but never read one.

import { sh, time, withoutFinalNewline } from "../../format.js";
import { DialogButton, destructive, rowButtons } from "../../parts/dialog.js";
import { Page, Section } from "../../parts/page.js";
import { list, useList } from "../../parts/resources.js";
import { html } from "../../view.js";

/** @import {Call, DrawField, Form} from "../../parts/dialog.js" */
/** @import {Result} from "../../parts/resources.js" */
/** @typedef {{Name: string, Description?: string, Type?: string, KeyId?: string, LastChangedDate?: number, LastModifiedDate?: number}} Entry */

const SET_EFFECT = "Running tasks keep their current values until they are replaced.";
/** @type {Record<string, string>} */
const DELETE_EFFECT = {
  secret: "This fails while a service, a schedule or a listener uses the secret. For 7 days, ctl secret restore recovers it.",
  parameter: "All its versions are deleted permanently. New tasks that use it will fail to start.",
};

/** @type {(field: DrawField, existing?: Entry) => unknown} */
const fields = (field, existing) => [
  !existing && field("name", "Name"),
  field("value", "Value", { rows: 3, hint: "The console cannot show the value again." }),
];

/** @type {(existing?: Entry) => Form} */
const setSecret = (existing) => ({
  fields: (field) => fields(field, existing),
  change({ name = existing?.Name ?? "", value }) {
    /** @type {Call} */
    const [operation, input] = existing
      ? ["secretsmanager:PutSecretValue", { SecretId: name }]
      : ["secretsmanager:CreateSecret", { Name: name }];
    return {
      label: existing ? "Set value" : "Create secret",
      command: sh`ctl secret set ${name}`,
      needs: [[operation, input]],
      calls: [[operation, { ...input, SecretString: withoutFinalNewline(value) }]],
      effect: existing && SET_EFFECT,
    };
  },
});

/** @type {(existing?: Entry) => Form} */
const setParameter = (existing) => ({
  fields: (field) => fields(field, existing),
  change({ name = existing?.Name ?? "", value }) {
    const input = { Name: name, Type: existing?.Type ?? "SecureString", KeyId: existing?.KeyId, Overwrite: Boolean(existing) };
    return {
      label: existing ? "Set value" : "Create parameter",
      command: sh`ctl parameter set ${name} --type ${input.Type}`,
      needs: [["ssm:PutParameter", input]],
      calls: [["ssm:PutParameter", { ...input, Value: withoutFinalNewline(value) }]],
      effect: existing && SET_EFFECT,
    };
  },
});

/** @type {(kind: string, result: Result<Entry[]>, set: (entry: Entry) => Form, deletion: (name: string) => Call) => unknown} */
const entryList = (kind, result, set, deletion) =>
  list({
    result,
    name: ({ Name }) => Name,
    columns: {
      Name: ({ Name }) => Name,
      Description: ({ Description }) => Description,
      Changed: (entry) => time(entry.LastChangedDate ?? entry.LastModifiedDate),
      Actions: (entry) =>
        rowButtons(entry.Name, {
          "Set value": set(entry),
          Delete: destructive({
            label: `Delete ${kind}`,
            command: sh`ctl ${kind} delete ${entry.Name}`,
            calls: [deletion(entry.Name)],
            effect: DELETE_EFFECT[kind],
          }),
        }),
    },
    empty: `No ${kind}s. A task definition can pass a ${kind} to a container as an environment variable.`,
  });

export function Secrets() {
  const secrets = entryList("secret", useList("secretsmanager:ListSecrets", {}, "SecretList"), setSecret, (SecretId) => [
    "secretsmanager:DeleteSecret",
    { SecretId, RecoveryWindowInDays: 7 },
  ]);
  const parameters = entryList("parameter", useList("ssm:DescribeParameters", { MaxResults: 50 }, "Parameters"), setParameter, (Name) => [
    "ssm:DeleteParameter",
    { Name },
  ]);
  return html`
    <${Page} title="Secrets" actions=${html`<${DialogButton} form=${setSecret()} />`}>
      <div class="card">${secrets}</div>
      <${Section} title="Parameters" actions=${html`<${DialogButton} form=${setParameter()} />`}>${parameters}<//>
    <//>
  `;
}
