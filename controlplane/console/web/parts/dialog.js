// A button that opens a dialog, where the user fills in or confirms an action.

import { usePermission } from "../data.js";
import { html, useLayoutEffect, useRef, useState } from "../view.js";
import { Action } from "./action.js";
import { Field } from "./field.js";

/**
 * @typedef {[operation: string, input: object]} Call
 * @typedef {object} Change The fields are described in actions.js.
 * @property {string} label
 * @property {Call[]} [calls]
 * @property {object} [release]
 * @property {boolean} [isIncomplete]
 * @property {Call[]} [needs] Required if an input has a secret, because the permission check runs while the user types.
 * @property {string} [command]
 * @property {string} [effect]
 * @property {boolean} [danger]
 * @typedef {Record<string, string>} Values
 * @typedef {(name: string, label: string, attributes?: object) => unknown} DrawField A field is required by default.
 * @typedef {object} Form
 * @property {(values: Values) => Change} change
 * @property {Values} [initial]
 * @property {(field: DrawField, values: Values) => unknown} [fields]
 * @property {(response: any) => unknown} [outcome] If it returns anything, the dialog stays open and shows that.
 * @property {(response: any) => void} [onDone]
 */

/** @param {{form: Form, subject?: string, onClose: () => void}} properties */
function Dialog({ form, subject, onClose }) {
  const dialog = useRef();
  const [values, setValues] = useState(form.initial ?? {});
  const [outcome, setOutcome] = useState();
  useLayoutEffect(() => dialog.current.showModal(), []);
  const close = () => dialog.current?.close();
  const change = form.change(values);
  const title = subject ? `${change.label}: ${subject}` : change.label;

  /** @type {DrawField} */
  function field(name, label, attributes) {
    const onValue = (/** @type {string} */ value) => setValues((/** @type {Values} */ old) => ({ ...old, [name]: value }));
    return html`<${Field} key=${name} label=${label} required autocomplete="off" value=${values[name]} onValue=${onValue} ...${attributes} />`;
  }

  /** @param {unknown[]} responses */
  function finish([response]) {
    const result = form.outcome?.(response);
    if (result) setOutcome(result);
    else close();
    form.onDone?.(response);
  }

  return html`
    <dialog ref=${dialog} class="card" aria-label=${title} onClose=${onClose}>
      <h2>${title}</h2>
      ${outcome ?? html`<${Action} action=${change} confirmed onDone=${finish}><div class="fields">${form.fields?.(field, values)}</div><//>`}
      <button class="quiet close" onClick=${close}>${outcome ? "Close" : "Cancel"}</button>
    </dialog>
  `;
}

/**
 * Hidden from users who lack the permission. `label` is a shorter text for a button in a table row.
 * @param {{form: Form, subject?: string, label?: string}} properties
 */
export function DialogButton({ form, subject, label }) {
  const change = form.change(form.initial ?? {});
  const { allowed } = usePermission(change.needs ?? change.calls);
  // The dialog keeps the form that it was opened with, so a list that reloads cannot change what the user confirms.
  const [opened, setOpened] = useState();
  return html`
    ${allowed === undefined && html`<span aria-busy="true" />`}
    ${
      allowed &&
      html`<button class=${change.danger ? "danger" : subject && "quiet"} aria-haspopup="dialog" aria-label=${label && `${label} ${subject}`}
        onClick=${() => setOpened({ form, subject })}>${label ?? change.label}</button>`
    }
    ${opened && html`<${Dialog} key="dialog" ...${opened} onClose=${() => setOpened()} />`}
  `;
}

/** @type {(subject: string, forms: Record<string, Form>) => unknown} */
export const rowButtons = (subject, forms) => html`
  <div class="buttons row">
    ${Object.entries(forms).map(([label, form]) => html`<${DialogButton} key=${label} label=${label} subject=${subject} form=${form} />`)}
  </div>
`;

/**
 * Joins the sentences of an effect, leaving out those that do not apply.
 * @type {(...parts: (string | false | undefined)[]) => string}
 */
export const sentences = (...parts) => parts.filter(Boolean).join(" ");

/** @type {(change: Omit<Change, "danger">, onDone?: Form["onDone"]) => Form} */
export const destructive = (change, onDone) => ({ change: () => ({ ...change, danger: true }), onDone });
