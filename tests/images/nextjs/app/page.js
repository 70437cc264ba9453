import OrderForm from "./order-form";

export default async function Page({ searchParams }) {
  const { attempt } = await searchParams;
  if (attempt) console.log(`handled ${attempt}`);
  if (process.env.NEXT_PUBLIC_VERSION === "3") throw new Error("column products.discount does not exist");

  return <OrderForm />;
}
