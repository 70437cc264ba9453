// Users and login groups, with their roles.

import { capital, sh } from "../../format.js";
import { DialogButton, destructive, rowButtons } from "../../parts/dialog.js";
import { Page } from "../../parts/page.js";
import { list, useList } from "../../parts/resources.js";
import { html } from "../../view.js";

/** @import {Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {{role: string, cluster?: string, group?: string}} Grant
 * @typedef {{name: string, grants?: Grant[], isGroup?: boolean}} Person
 */

/** @type {Record<string, string>} */
const ROLES = {
  viewer: "A viewer can read configuration, logs and metrics.",
  operator: "An operator can deploy services and open shells.",
  admin: "An admin has full access.",
  none: "This removes the role. Roles with another scope remain.",
};

/** @type {(clusters: string[], person?: Person) => Form} */
function grant(clusters, person) {
  const current = person?.grants?.find(({ group }) => !group);
  return {
    initial: {
      name: person?.name ?? "",
      kind: person?.isGroup ? "group" : "name",
      role: current?.role.toLowerCase() ?? "viewer",
      cluster: current?.cluster ?? "",
    },
    fields: (field) => [
      !person && [
        field("name", "Name", { hint: "For ctl login, normally an email address" }),
        field("kind", "Kind", {
          options: [
            ["name", "User"],
            ["group", "Login group"],
          ],
        }),
      ],
      field("role", "Role", { options: Object.keys(ROLES).filter((role) => person || role !== "none") }),
      field("cluster", "Scope", { required: false, options: [["", "All clusters"], ...clusters] }),
    ],
    change: ({ name, kind, role, cluster }) => ({
      label: person ? "Change role" : "Grant role",
      command:
        sh`ctl operator grant ${name} --role ${role}` + (kind === "group" ? " --group" : "") + (cluster && sh` --cluster ${cluster}`),
      calls: [["PutOperator", { [kind]: name, role, cluster: cluster || undefined }]],
      effect: ROLES[role],
    }),
  };
}

/** @param {string} name */
const remove = (name) =>
  destructive({
    label: "Remove user",
    command: sh`ctl operator delete ${name}`,
    calls: [["DeleteOperator", { name }]],
    effect: "The user's certificates, access keys and console logins stop working immediately.",
  });

/** @param {Grant} grant */
const describeGrant = ({ role, cluster, group }) => `${capital(role)} in ${cluster ?? "all clusters"}${group ? ` (through ${group})` : ""}`;

/** @param {PageProperties} page */
export function People({ overview: { clusters } }) {
  /** @type {Result<Person[]>} */
  const result = useList("ListOperators", {}, "operators");
  const table = list({
    result,
    name: ({ name, isGroup }) => (isGroup ? `${name} group` : name),
    columns: {
      Name: ({ name, isGroup }) => html`${name}${isGroup && html` <small>login group</small>`}`,
      Roles: ({ grants }) => grants?.map(describeGrant).join(", "),
      Actions: (person) =>
        rowButtons(person.name, { "Change role": grant(clusters, person), ...(!person.isGroup && { Remove: remove(person.name) }) }),
    },
    empty: "No users have a role. Grant one to give a colleague their own access.",
  });
  return html`
    <${Page} title="People" actions=${html`<${DialogButton} form=${grant(clusters)} />`}>
      <div class="card">${table}</div>
      ${result.data && html`<p class="muted">Users log in with <code>ctl login</code>, or with a join token from <code>ctl operator create</code>.</p>`}
    <//>
  `;
}
