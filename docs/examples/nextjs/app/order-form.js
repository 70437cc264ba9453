"use client";

import { useEffect, useState } from "react";
import { placeOrder } from "./actions";

export default function OrderForm() {
  const [status, setStatus] = useState({});
  useEffect(() => setStatus({ item: "none", text: `Ready ${process.env.NEXT_PUBLIC_VERSION}` }), []);

  // A tab that outlives its build gets an error here. Show it, because an uncaught one replaces the whole page.
  async function submit(form) {
    const text = await placeOrder(form).then((version) => `Ordered ${version}`, String);
    setStatus({ item: form.get("item"), text });
  }

  return (
    <form action={submit}>
      <input name="item" aria-label="Item" />
      <button>Order</button>
      <output data-item={status.item}>{status.text}</output>
    </form>
  );
}
