// A button of actions.js, with its command and what it would do. Who may not press it does not see it.

import { call, connection, now } from "../connection.js";
import { useCall, usePermission, useStore, writes } from "../data.js";
import { time } from "../format.js";
import { html, useState } from "../view.js";
import { Form } from "./field.js";
import { Failure, Loaded } from "./page.js";
import { Plan } from "./plan.js";
import { ReleasePlan, canSubmit, submitRelease } from "./release.js";

/** A line does not break after the dashes of a flag. */
const keepFlags = (text) => text.split(/(?<= )(--[a-z-]+)/).map((part, at) => (at % 2 ? html`<span>${part}</span>` : part));

export const Command = ({ text }) => html`<code class="command" tabindex="0">${keepFlags(text)}</code>`;

const PLAN_SECONDS = 5;

/** Makes the calls in order, or submits the release whose `plan` is shown. */
async function carryOut({ calls, release }, plan) {
  const answers = [];
  try {
    if (release) return [await submitRelease(release, plan)];
    for (const [operation, input] of calls) answers.push(await call(operation, input));
    return answers;
  } catch (error) {
    if (["ConnectionLost", "ServiceUnavailable"].includes(error.code))
      error.message += "\nThe action may have succeeded. Check before you retry.";
    if (answers.length) error.message += `\nOnly ${answers.length} of ${calls.length} steps were completed.`;
    throw error;
  }
}

/** Its children are the fields of its form. `refresh` changes when the plan should be made anew. `confirmed` skips the question. */
export function Action({ action, disabled, confirmed, refresh, onDone, children }) {
  const { allowed, refusal } = usePermission(action.needs ?? action.calls);
  const isLive = useStore(connection).state === "live";
  const [{ asks, isBusy, accepted, error }, setPhase] = useState({});
  const needsPlan = allowed && !disabled && !action.isIncomplete && action.release;
  const planned = useCall("PlanRelease", needsPlan, { typed: true, every: PLAN_SECONDS, refresh: useStore(writes) });
  const conflict = planned.data && action.conflict?.(planned.data);
  const isOff = disabled || isBusy || !isLive || (action.release && (conflict || !canSubmit(planned.data)));

  async function press() {
    if (isOff || !allowed) return;
    if (action.danger && !confirmed && !asks) return setPhase({ asks: true });
    setPhase({ isBusy: true });
    try {
      const answers = await carryOut(action, planned.data);
      setPhase({ accepted: `“${action.label}” was accepted at ${time(now())}.` });
      onDone?.(answers);
    } catch (error) {
      setPhase({ error });
    }
    writes.set(writes.get() + 1);
  }

  if (!allowed && !children) return null;
  const drawPlan = (plan) =>
    conflict
      ? html`<${Failure} error=${{ message: conflict }} />`
      : html`<${ReleasePlan} cluster=${action.release.cluster} plan=${plan} />`;
  const button = () => html`
    ${needsPlan && html`<${Loaded} result=${planned}>${drawPlan}<//>`}
    ${confirmed && action.effect && html`<p>${action.effect}</p>`}
    <div class="buttons">
      <button class=${action.danger && "danger"} aria-disabled=${Boolean(isOff)} onClick=${ignoreDoubleClick}>
        ${asks ? `Yes, ${action.label.toLowerCase()}` : action.label}${isBusy && "…"}
      </button>
      ${asks && html`<button type="button" class="quiet" onClick=${() => setPhase({})}>Cancel</button>`}
      <span class="muted" role="status">${accepted}</span>
    </div>
    ${action.command && html`<${Command} text=${action.command} />`}
    ${!confirmed && action.effect && html`<p class="muted">${action.effect}</p>`}
    ${action.plan && !disabled && html`<${Plan} request=${action.plan} refresh=${refresh} />`}
  `;
  return html`
    <${Form} class="action" onSubmit=${press}>
      ${children}
      ${allowed ? button() : refusal && html`<p class="note idle">${refusal}</p>`}
      <${Failure} error=${error} />
    <//>
  `;
}

// Its second half would confirm the first, or press whichever button has taken this place.
const ignoreDoubleClick = (event) => event.detail > 1 && event.preventDefault();
