// Task definitions as values: what can be registered again, and how two differ. Pure functions.

const OF_THE_SERVER = [
  "taskDefinitionArn",
  "revision",
  "status",
  "registeredAt",
  "registeredBy",
  "deregisteredAt",
  "requiresAttributes",
  "compatibilities",
];

/** Returns a described revision without what the server has added. */
export const content = (definition) => Object.fromEntries(Object.entries(definition).filter(([name]) => !OF_THE_SERVER.includes(name)));

/** Lists `[path, text]` of every value. Containers and variables go by their names, so their order makes no difference. */
function flatten(value, path) {
  const isNamed = Array.isArray(value) && value.every((one) => one.name) && new Set(value.map((one) => one.name)).size === value.length;
  if (isNamed)
    return value.flatMap(({ name, ...rest }) => flatten(Object.keys(rest).join() === "value" ? rest.value : rest, [...path, name]));
  const members = value?.constructor === Object ? Object.entries(value) : [];
  if (members.length) return members.flatMap(([name, one]) => flatten(one, [...path, name]));
  return [[path.join(" › "), value && typeof value === "string" ? value : JSON.stringify(value)]];
}

/** Returns a copy without the values of environment variables, which are often passwords. */
export function masked(definition) {
  const copy = structuredClone(definition);
  for (const { environment = [], roadstead: { secretTemplates = {} } = {} } of copy.containerDefinitions) {
    for (const variable of environment) variable.value &&= "***";
    for (const name of Object.keys(secretTemplates)) secretTemplates[name] = "***";
  }
  return copy;
}

/** Lists the values that differ. A variable that has changed is listed even when its values are masked. */
export function differences(one, other, showsValues) {
  const values = (definition) => new Map(flatten(content(definition), []));
  const [before, after] = [one, other].map(values);
  const [shownBefore, shownAfter] = showsValues ? [before, after] : [one, other].map(masked).map(values);
  const changed = [...new Set([...before.keys(), ...after.keys()])].filter((path) => before.get(path) !== after.get(path));
  return changed.map((path) => ({ path, before: shownBefore.get(path), after: shownAfter.get(path) }));
}

/** Reads lines of KEY=VALUE. */
export function readEnvironment(text) {
  const lines = text.split(/\r?\n/).filter((line) => line.trim());
  return lines.map((line) => line.split("=")).map(([name, ...value]) => ({ name: name.trim(), value: value.join("=") }));
}
