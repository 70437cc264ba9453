"use server";

/** Returns the version of the server that took the order. */
export async function placeOrder(form) {
  console.log(`handled ${form.get("item")}`);
  return process.env.NEXT_PUBLIC_VERSION;
}
