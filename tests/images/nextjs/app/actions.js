"use server";

export async function placeOrder(form) {
  console.log(`handled ${form.get("attempt")}`);
  return process.env.NEXT_PUBLIC_VERSION;
}
