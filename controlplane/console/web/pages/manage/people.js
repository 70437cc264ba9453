// Users and login groups, with their roles.

import { capital, plural, sh } from "../../format.js";
import { Command } from "../../parts/action.js";
import { DialogButton, destructive, rowButtons, sentences } from "../../parts/dialog.js";
import { Page } from "../../parts/page.js";
import { list, note, useList } from "../../parts/resources.js";
import { html, useState } from "../../view.js";

/** @import {Form} from "../../parts/dialog.js" */
/** @import {PageProperties, Result} from "../../parts/resources.js" */
/**
 * @typedef {{role: string, cluster?: string, group?: string}} Grant
 * @typedef {{name: string, grants?: Grant[], isGroup?: boolean}} Person
 * @typedef {{name: string, accessKeys?: number, stopped?: {name: string}[], continuing?: {name: string}[]}} Removal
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
 * @type {(clusters: string[], people: Person[], person?: Person) => Form}
 */
function grant(clusters, people, person) {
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
      const named = people.find((other) => other.name === name && Boolean(other.isGroup) === (kind === "group"));
      const replaced = person ? own : (named?.grants?.filter((old) => !old.group && old.cluster === scope) ?? []);
      const removed = replaced.filter((old) => old.cluster !== scope || old.role.toLowerCase() !== role);
      return {
        label: person ? "Change role" : "Grant role",
        command: steps.map(command).join("\n"),
        calls: steps.map((step) => ["PutOperator", { [kind]: name, ...step }]),
        effect: sentences(ROLES[role], sentence("Removes", removed), sentence("Keeps", inherited)),
      };
    },
  };
}

/** @type {(person: Person, onRemoved: (removal: Removal) => void) => Form} */
const remove = ({ name, grants = [] }, onRemoved) =>
  destructive(
    {
      label: "Remove user",
      command: sh`ctl operator delete ${name}`,
      calls: [["DeleteOperator", { name }]],
      effect: sentences(
        sentence("Removes", grants),
        "The user's certificates, access keys and console logins stop working immediately.",
        "Schedules and other automations that depend on the user's role stop too.",
      ),
    },
    (response) => onRemoved({ ...response, name }),
  );

/**
 * Reports what `ctl operator delete` prints.
 * @param {Removal} removal
 */
function removalNotes({ name, accessKeys = 0, stopped = [], continuing = [] }) {
  /** @type {(lead: string, automations: {name: string}[]) => unknown} */
  const listed = (lead, automations) =>
    automations.length > 0 && note("degraded", `${lead}: ${automations.map(({ name }) => name).join(", ")}.`);
  return html`
    ${note("healthy", `Removed ${name} and ${plural(accessKeys, "access key")}.`)}
    ${listed("These automations have stopped", stopped)}
    ${listed("These automations keep running with full access", continuing)}
    ${stopped.length + continuing.length > 0 && html`<${Command} text=${sh`ctl operator take-over ${name} --to USER`} />`}
  `;
}

/** @param {PageProperties} page */
export function People({ overview: { clusters } }) {
  /** @type {Result<Person[]>} */
  const result = useList("ListOperators", {}, "operators");
  const people = result.data ?? [];
  // The dialog disappears with the user's row, so the page shows the outcome.
  const [removal, setRemoval] = useState();
  const table = list({
    result,
    name: ({ name, isGroup }) => (isGroup ? `${name} group` : name),
    columns: {
      Name: ({ name, isGroup }) => html`${name}${isGroup && html` <small>login group</small>`}`,
      Roles: ({ grants }) => grants?.map(describeGrant).join(", "),
      Actions: (person) =>
        rowButtons(person.name, {
          "Change role": grant(clusters, people, person),
          ...(!person.isGroup && { Remove: remove(person, setRemoval) }),
        }),
    },
    empty: "No users have a role. Grant one to give a colleague their own access.",
  });
  return html`
    <${Page} title="People" actions=${result.data && html`<${DialogButton} form=${grant(clusters, people)} />`}>
      ${removal && removalNotes(removal)}
      <div class="card">${table}</div>
      ${result.data && html`<p class="muted">Users log in with <code>ctl login</code>, or with a join token from <code>ctl operator create</code>.</p>`}
    <//>
  `;
}
