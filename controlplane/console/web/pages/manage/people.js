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
  none: "",
};

/** @param {Grant} grant */
const describeGrant = ({ role, cluster, group }) => `${capital(role)} in ${cluster ?? "all clusters"}${group ? ` (through ${group})` : ""}`;

/** @type {(verb: string, grants: Grant[]) => string | false} */
const sentence = (verb, grants) => grants.length > 0 && `${verb}: ${grants.map(describeGrant).join(", ")}.`;

/**
 * With `person`, the role replaces all of that person's own roles. Otherwise it replaces only the role in its scope.
 * @type {(clusters: string[], person?: Person) => Form}
 */
function grant(clusters, person) {
  const own = person?.grants?.filter(({ group }) => !group) ?? [];
  const inherited = person?.grants?.filter(({ group }) => group) ?? [];
  const [current] = own;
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
    change({ name, kind, role, cluster }) {
      const scope = cluster || undefined;
      const removals = own.filter((old) => old.cluster !== scope).map((old) => ({ role: "none", cluster: old.cluster }));
      // The global role changes last, because admins need it to change their own other roles.
      const steps = [{ role, cluster: scope }, ...removals].sort((a, b) => Number(!a.cluster) - Number(!b.cluster));
      const command = (/** @type {Grant} */ step) =>
        sh`ctl operator grant ${name} --role ${step.role}` +
        (kind === "group" ? " --group" : "") +
        (step.cluster ? sh` --cluster ${step.cluster}` : "");
      const removed = own.filter((old) => old.cluster !== scope || old.role.toLowerCase() !== role);
      return {
        label: person ? "Change role" : "Grant role",
        command: steps.map(command).join("\n"),
        calls: steps.map((step) => ["PutOperator", { [kind]: name, ...step }]),
        effect: [ROLES[role], sentence("Removes", removed), sentence("Keeps", inherited)].filter(Boolean).join(" "),
      };
    },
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
