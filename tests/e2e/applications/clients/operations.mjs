// The client's side of the protocol in suite/traffic.py.

import { createInterface } from "node:readline";

/** Performs the operations named on standard input. Each takes the attempt's ID, and resolves to the server's `{ version }`. */
export async function serve(operations) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [id, name] = line.split(" ");
    operations[name](id)
      .catch((error) => ({ error: String(error.cause ?? error).split("\n")[0] }))
      .then((reply) => console.log(JSON.stringify({ id, ...reply })));
  }
  process.exit(0);
}
