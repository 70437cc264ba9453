import { createServer } from "node:http";
import { Server } from "node:net";
import { setTimeout } from "node:timers/promises";
import grpc from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

const ORDER_MS = 700;
const version = process.env.VERSION;

// Stands in for connecting to a database.
await setTimeout(version === "3" ? 12_000 : 2000);
if (version === "3") throw new Error("timed out connecting to the database");

const httpServer = createServer(async (request, response) => {
  console.log(`handled ${request.url.split("?attempt=")[1]}`);
  await setTimeout(ORDER_MS);
  if (!httpServer.listening) response.setHeader("connection", "close");
  response.end(version);
});
httpServer.listen(8080);

const grpcServer = new grpc.Server();
grpcServer.addService(loadSync("orders.proto").Orders, {
  async place(call, respond) {
    console.log(`handled ${call.request.attempt}`);
    await setTimeout(ORDER_MS);
    respond(null, { version });
  },
});
grpcServer.bindAsync("0.0.0.0:50051", grpc.ServerCredentials.createInsecure(), (error) => {
  if (error) throw error;
});

process.on("SIGTERM", async () => {
  if (process.env.ON_SIGTERM === "close") {
    // httpServer.close() would also close idle connections, on which a request may be arriving.
    const httpClosed = new Promise((resolve) => Server.prototype.close.call(httpServer, resolve));
    await Promise.all([httpClosed, new Promise((resolve) => grpcServer.tryShutdown(resolve))]);
  }
  process.exit(0);
});
