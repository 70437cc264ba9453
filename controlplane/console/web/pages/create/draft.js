// What the steps have been told so far. It lasts until the tab is loaded again.

import { useStore } from "../../data.js";
import { go } from "../../route.js";
import { store } from "../../store.js";

const drafts = store({ repository: "my-app", scanOnPush: true, newCluster: "production" });

const change = (values) => drafts.set({ ...drafts.get(), ...values });

/** Ends a step: records its results, and opens the next step with a confirmation. */
export function advance(step, message, values) {
  change({ ...values, confirmation: { step, message } });
  go(["create", step]);
}

/** `field(name)` gives a `Field` its `value` and `onValue`. */
export function useDraft() {
  const draft = useStore(drafts);
  return { draft, change, field: (name) => ({ value: draft[name], onValue: (value) => change({ [name]: value }) }) };
}
