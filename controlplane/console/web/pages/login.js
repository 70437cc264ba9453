// For a browser without a session.

import { connect } from "../connection.js";
import { Command } from "../parts/action.js";
import { Field, Form } from "../parts/field.js";
import { Failure, Page, Section } from "../parts/page.js";
import { html, useState } from "../view.js";

export function Login({ reason }) {
  const [id, setId] = useState("");
  const [secret, setSecret] = useState("");
  return html`
    <main class="narrow">
      <${Page} title="Log in to Roadstead">
        <${Failure} error=${reason && { message: reason }} />
        <${Section} title="With a link"><p>Run this command to get a single-use login link:</p><${Command} text="ctl console" /><//>
        <${Section} title="With an access key">
          <${Form} class="action" onSubmit=${() => connect({ accessKey: { id: id.trim(), secret: secret.trim() } })}>
            <${Field} label="Access key ID" autocomplete="username" required value=${id} onValue=${setId} />
            <${Field} label="Secret access key" type="password" autocomplete="current-password" required value=${secret} onValue=${setSecret} />
            <button>Log in</button>
          <//>
        <//>
      <//>
    </main>
  `;
}
