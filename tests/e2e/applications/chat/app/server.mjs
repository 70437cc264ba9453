import { createServer } from "node:http";
import { Server } from "socket.io";

const version = process.env.VERSION;

function streamEvents(request, response) {
  response.writeHead(200, { "content-type": "text/event-stream", "cache-control": "no-cache" });
  response.write(`event: welcome\ndata: ${request.socket.localAddress}\n\n`);

  const timer = setInterval(() => response.write(`data: ${version}\n\n`), 500);
  response.on("close", () => clearInterval(timer));
}

function postMessage(request, response) {
  console.log(`handled ${request.url.split("?attempt=")[1]}`);
  if (version === "3") response.writeHead(500).end("cannot store the message");
  else setTimeout(() => response.end(version), 700);
}

const server = createServer((request, response) => {
  if (request.url === "/events") streamEvents(request, response);
  else if (request.url.startsWith("/messages")) postMessage(request, response);
  else response.end("Chat");
});

const io = new Server(server);
io.engine.use((request, _response, next) => {
  request.serverAddress = request.socket.localAddress;
  next();
});
io.on("connection", (socket) => {
  socket.emit("welcome", socket.request.serverAddress);
  socket.on("join", (acknowledge) => acknowledge(version));
});
setInterval(() => io.emit("news", version), 500);

process.on("SIGTERM", () => {
  if (process.env.ON_SIGTERM === "exit") process.exit(0);
});
server.listen(3000, "0.0.0.0");
