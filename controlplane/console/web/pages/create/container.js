// The fields for a container's command, secrets, volumes and health check. Each leaves the rest of the JSON unchanged.

import { readEnvironment } from "../../definition.js";
import { quote } from "../../format.js";
import { Field } from "../../parts/field.js";
import { html, useState } from "../../view.js";

/**
 * @typedef {{sourceVolume: string, containerPath: string, readOnly?: boolean}} Mount
 * @typedef {{command?: string[], secrets?: {name: string, valueFrom: string}[], mountPoints?: Mount[], healthCheck?: {command?: string[]}}} Container
 * @typedef {{containerDefinitions: Container[], volumes?: {name: string}[]}} Definition
 * @typedef {object} TextField
 * @property {string} label
 * @property {string} hint
 * @property {(container: Container) => string[] | undefined} read Returns the field's lines.
 * @property {(lines: string[], definition: Definition) => Definition} write
 */

/** @type {<T>(items: T[]) => T[] | undefined} */
const unlessEmpty = (items) => (items.length ? items : undefined);

/** @type {(definition: Definition, change: Container) => Definition} */
function withContainer(definition, change) {
  const [first, ...others] = definition.containerDefinitions;
  return { ...definition, containerDefinitions: [{ ...first, ...change }, ...others] };
}

/** @param {Definition} definition */
const mounted = (definition) =>
  new Set(definition.containerDefinitions.flatMap((container) => container?.mountPoints ?? []).map((mount) => mount.sourceVolume));

/**
 * Declares new volumes as shared, so that their files outlive the task, and removes volumes that lost their last mount.
 * @type {TextField["write"]}
 */
function writeMounts(lines, definition) {
  const mounts = lines.map((line) => {
    const [sourceVolume, ...path] = line
      .trim()
      .replace(/:r[ow]$/, "")
      .split(":");
    return { sourceVolume, containerPath: path.join(":"), readOnly: line.trim().endsWith(":ro") || undefined };
  });
  const changed = withContainer(definition, { mountPoints: unlessEmpty(mounts) });
  const [before, after] = [mounted(definition), mounted(changed)];
  const kept = Array.from(definition.volumes ?? []).filter((volume) => after.has(volume?.name) || !before.has(volume?.name));
  const added = [...after].filter((name) => !kept.some((volume) => volume?.name === name));
  const shared = added.map((name) => ({ name, dockerVolumeConfiguration: { scope: "shared", autoprovision: true } }));
  return { ...changed, volumes: unlessEmpty([...kept, ...shared]) };
}

/** @type {TextField[]} */
const FIELDS = [
  {
    label: "Command",
    hint: "One argument on each line. Leave it empty to use the image's command.",
    read: ({ command }) => command,
    write: (lines, definition) => withContainer(definition, { command: unlessEmpty(lines) }),
  },
  {
    label: "Secrets",
    hint: "VARIABLE=SECRET_NAME on each line",
    read: ({ secrets }) => secrets?.map(({ name, valueFrom }) => `${name}=${valueFrom}`),
    write(lines, definition) {
      /** @type {{name: string, value: string}[]} */
      const variables = readEnvironment(lines.join("\n"));
      return withContainer(definition, { secrets: unlessEmpty(variables.map(({ name, value }) => ({ name, valueFrom: value.trim() }))) });
    },
  },
  {
    label: "Volumes",
    hint: "NAME:/PATH or NAME:/PATH:ro on each line. A new volume keeps its files, on one host.",
    read: ({ mountPoints }) => mountPoints?.map((mount) => `${mount.sourceVolume}:${mount.containerPath}${mount.readOnly ? ":ro" : ""}`),
    write: writeMounts,
  },
  {
    label: "Health check",
    hint: "A shell command that exits with code 0 while the container is healthy",
    read({ healthCheck }) {
      const [kind, ...words] = healthCheck?.command ?? [];
      return kind === "CMD" ? [words.map(quote).join(" ")] : words.flatMap((script) => script.split("\n"));
    },
    write(lines, definition) {
      const healthCheck = { interval: 10, ...definition.containerDefinitions[0].healthCheck, command: ["CMD-SHELL", lines.join("\n")] };
      return withContainer(definition, { healthCheck: lines.length ? healthCheck : undefined });
    },
  },
];

/**
 * Returns `undefined` if lines cannot represent the value. The JSON is user input, and can have any shape.
 * @type {(field: TextField, definition: Definition) => string | undefined}
 */
function textOf(field, definition) {
  try {
    const lines = field.read(definition.containerDefinitions[0]) ?? [];
    return lines.every((line) => line.trim() && !/[\r\n]/.test(line)) ? lines.join("\n") : undefined;
  } catch {
    return undefined;
  }
}

/** @param {{field: TextField, definition: Definition, onChange: (definition: Definition) => void}} properties */
function LinesField({ field, definition, onChange }) {
  // Each keystroke applies to the definition from before the edit, so retyping a volume's name does not lose its settings.
  const [edit, setEdit] = useState();
  const stored = textOf(field, definition);
  /** @param {string} text */
  function change(text) {
    const original = edit?.original ?? definition;
    setEdit({ text, original });
    onChange(
      field.write(
        text.split("\n").filter((line) => line.trim()),
        original,
      ),
    );
  }
  return html`<${Field} label=${field.label} rows="2" readonly=${stored === undefined} hint=${stored === undefined ? "Change this value in the JSON." : field.hint}
    value=${edit?.text ?? stored} onValue=${change} onBlur=${() => setEdit()} />`;
}

/** @param {{definition: Definition, onChange: (definition: Definition) => void}} properties */
export const ContainerFields = (properties) => FIELDS.map((field) => html`<${LinesField} field=${field} ...${properties} />`);
