import OrderForm from "./order-form";

export default function Page() {
  return (
    <main>
      <h1>Storefront</h1>
      <OrderForm />
    </main>
  );
}
