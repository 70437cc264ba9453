// Calls the orders service through a keep-alive pool, and through one gRPC channel.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent, request } from "node:http";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { serve } from "./operations.mjs";

const agent = new Agent({ keepAlive: true });
const { Orders } = grpc.loadPackageDefinition(loadSync("../orders/app/orders.proto"));
const channel = new Orders("orders:50051", grpc.credentials.createInsecure());

async function post(attempt) {
  const [response] = await once(request(`http://orders:8080/orders?attempt=${attempt}`, { method: "POST", agent }).end(), "response");
  assert.equal(response.statusCode, 200);
  return { version: await text(response) };
}

await serve({ pool: post, grpc: (attempt) => promisify(channel.place).call(channel, { attempt }) });
