// Wraps the example's page, which the build renames to home.js. It logs each visit, and fails in the bad release.

import Home from "./home";

export default async function Page({ searchParams }) {
  const { attempt } = await searchParams;
  if (attempt) console.log(`handled ${attempt}`);
  if (process.env.NEXT_PUBLIC_VERSION === "3") throw new Error("column products.discount does not exist");

  return <Home />;
}
