// A button of actions.js, with its command and what it would do. Who may not press it does not see it.

import { call, connection, encode, now } from "../connection.js";
import { usePermission, useStore, writes } from "../data.js";
import { time } from "../format.js";
import { html, useRef, useState } from "../view.js";
import { Form } from "./field.js";
import { Failure } from "./page.js";
import { Plan } from "./plan.js";

/** A line does not break after the dashes of a flag. */
const keepFlags = (text) => text.split(/(?<= )(--[a-z-]+)/).map((part, at) => (at % 2 ? html`<span>${part}</span>` : part));

export const Command = ({ text }) => html`<code class="command" tabindex="0">${keepFlags(text)}</code>`;

const inputOf = (input, answers) => (typeof input === "function" ? input(answers) : input);

/** Makes the calls in order. `done` keeps their answers after a failure, so that the next try leaves them out. */
async function carryOut(calls, done) {
  const answers = [];
  for (const [operation, given] of calls) {
    const input = inputOf(given, answers);
    const key = operation + encode(input);
    try {
      if (!done.has(key)) done.set(key, await call(operation, input));
    } catch (error) {
      if (["ConnectionLost", "ServiceUnavailable"].includes(error.code))
        error.message += "\nThe action may have succeeded. Check before you retry.";
      const names = calls.slice(0, answers.length).map(([name]) => name.split(":")[1]);
      if (names.length) error.message += `\nAlready completed: ${names.join(", ")}. A retry resumes at the failed step.`;
      throw error;
    }
    answers.push(done.get(key));
  }
  done.clear();
  return answers;
}

/** Its children are the fields of its form. `refresh` changes when the plan should be made anew. `confirmed` skips the question. */
export function Action({ action, disabled, confirmed, refresh, onDone, children }) {
  const { allowed, refusal } = usePermission(action.needs ?? action.calls.map(([operation, input]) => [operation, inputOf(input, [])]));
  const isLive = useStore(connection).state === "live";
  const [{ asks, isBusy, accepted, error }, setPhase] = useState({});
  const done = useRef(new Map());
  const isOff = disabled || isBusy || !isLive;

  async function press() {
    if (isOff || !allowed) return;
    if (action.danger && !confirmed && !asks) return setPhase({ asks: true });
    setPhase({ isBusy: true });
    try {
      const answers = await carryOut(action.calls, done.current);
      setPhase({ accepted: `“${action.label}” was accepted at ${time(now())}.` });
      onDone?.(answers);
    } catch (error) {
      setPhase({ error });
    }
    writes.set(writes.get() + 1);
  }

  if (!allowed && !children) return null;
  const button = () => html`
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
