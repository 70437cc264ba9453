// What a change would do, as `ctl plan` says it.

import { useCall } from "../data.js";
import { duration, plural, shortId } from "../format.js";
import { html } from "../view.js";
import { Loaded, Table } from "./page.js";
import { useScaling } from "./scaling.js";

const MOST_WARNINGS = 5;

const MOVES = {
  Step: (move) => move.step,
  Service: (move) => move.service,
  Action: ({ action, task, taskDefinition, hostName, displaced }) => {
    const stops = displaced ? "displaces" : "stops";
    return hostName
      ? `${action === "START" ? "starts" : stops} ${task ? shortId(task) : "a task"} of ${taskDefinition} on ${hostName}`
      : action;
  },
  After: (move) => move.afterSeconds > 0 && duration(move.afterSeconds),
};

function warnings({ services, standaloneTasks, cutShort }) {
  const warning = ({ service, unfinished, fewestRunning, runningBefore }) =>
    unfinished
      ? `Service ${service} then ${unfinished}`
      : fewestRunning === 0 && runningBefore > 0 && `Service ${service} would have no running tasks.`;
  return [
    cutShort && "The plan is incomplete: planning timed out after 8 s.",
    standaloneTasks.length && `Nothing replaces the ${plural(standaloneTasks.length, "task")} without a service.`,
    ...services.map(warning),
  ].filter(Boolean);
}

function summary({ moves, omittedMoves, services }) {
  const [starts, stops] = ["START", "STOP"].map((kind) => moves.filter(({ action }) => action === kind).length);
  const fewest = services.length === 1 ? `, keeping at least ${services[0].fewestRunning} running` : "";
  return `Would start ${omittedMoves ? "at least " : ""}${plural(starts, "task")} and stop ${stops}${fewest}.`;
}

/** The server simulates the whole cluster. In other services than the given ones, a change causes only the displacements. */
export function ofServices(plan, services) {
  const moves = plan.moves.filter((move) => services.includes(move.service) || move.displaced);
  const isAffected = (outcome) => services.includes(outcome.service) || moves.some((move) => move.service === outcome.service);
  return { ...plan, moves, services: plan.services.filter(isAffected) };
}

/** `hostServices` are the services on the host that is drained or lost. */
export function Plan({ request, hostServices, refresh }) {
  const { update } = request;
  const services = update ? [update.service] : hostServices;
  const scaling = useScaling(update?.desiredCount !== undefined && update).range;
  const draw = (whole) => {
    const plan = services ? ofServices(whole, services) : whole;
    const all = warnings(plan);
    return html`
      ${scaling && html`<p class="note degraded">Auto scaling keeps this service at ${scaling}, and can undo this change.</p>`}
      ${all.slice(0, MOST_WARNINGS).map((text) => html`<p class="note degraded">${text}</p>`)}
      ${all.length > MOST_WARNINGS && html`<p class="note degraded">And ${all.length - MOST_WARNINGS} more; ctl plan lists all.</p>`}
      ${
        plan.moves.length
          ? html`<details class="labelled"><summary>${summary(plan)}</summary><${Table} rows=${plan.moves} columns=${MOVES} /></details>`
          : html`<p class="muted">No tasks would start or stop.</p>`
      }
    `;
  };
  return html`<${Loaded} result=${useCall("Plan", request, { typed: true, refresh, every: 30 })}>${draw}<//>`;
}
