// The controls of forms, each with its label.

import { html, useId } from "../view.js";

/** An input; a select with `options`, which are texts or `[value, label]`; a text area with `rows`. */
export function Field({ label, hint, value, onValue, options, ...attributes }) {
  const id = useId();
  const isBox = attributes.type === "checkbox";
  const Control = options ? "select" : attributes.rows ? "textarea" : "input";
  const option = (one) => html`<option value=${[one].flat()[0]}>${[one].flat().at(-1)}</option>`;
  return html`
    <div class="field ${attributes.type ?? Control}">
      <label for=${id}>${label}</label>
      <${Control}
        id=${id}
        aria-describedby=${hint && `${id}-hint`}
        autocapitalize="off"
        spellcheck=${false}
        onInput=${({ target }) => onValue(isBox ? target.checked : target.value)}
        ...${attributes}
        ...${isBox ? { checked: value } : { value: value ?? "" }}
      >${options?.map(option)}<//>
      ${hint && html`<small id="${id}-hint">${hint}</small>`}
    </div>
  `;
}

/** A form that never leaves the page. */
export function Form({ onSubmit, ...rest }) {
  function submit(event) {
    event.preventDefault();
    onSubmit?.();
  }
  return html`<form onSubmit=${submit} ...${rest} />`;
}
