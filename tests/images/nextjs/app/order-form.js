"use client";

import { useEffect, useState } from "react";
import { placeOrder } from "./actions";

export default function OrderForm() {
  const [status, setStatus] = useState({});
  useEffect(() => setStatus({ attempt: "none", text: `Ready ${process.env.NEXT_PUBLIC_VERSION}` }), []);

  // The form survives an error, so a stale tab can keep posting its action ID.
  async function submit(form) {
    const text = await placeOrder(form).then((version) => `Ordered ${version}`, String);
    setStatus({ attempt: form.get("attempt"), text });
  }

  return (
    <form action={submit}>
      <input name="attempt" />
      <button>Order</button>
      <output data-attempt={status.attempt}>{status.text}</output>
    </form>
  );
}
