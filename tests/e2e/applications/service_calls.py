"""A JVM client, a Node.js keep-alive pool and a gRPC channel call another service by its name. The JVM caches DNS answers for 30 s.

One variant of the server closes its connections gracefully, and one exits at once. The bad release crashes after 12 s, before it listens.
"""

from dataclasses import replace

from suite import images, runner
from suite.application import Application, Client, Program

jvm = Program("java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC Orders.java", image="java:17")
node = Program("node orders.mjs", image="node:26")
clients = [
    # The final attempts outlast the DNS cache.
    Client(jvm, "jvm", timeout=10, final_attempts=64),
    Client(node, "pool", timeout=10),
    Client(node, "grpc", timeout=10),
]

# Only the server can close a busy pooled connection safely. New connections must still succeed.
CUT_CONNECTION = ("IOException", "Connection reset", "socket hang up", "ECONNRESET", "EPIPE", "Connection dropped", "RST_STREAM", "CANCELLED")
pooled_clients = [replace(client, unavoidable_errors=CUT_CONNECTION) for client in clients]

images.load("java")
images.build("orders", "node", {"orders/app": "/app"})
runner.main(
    Application("calls-graceful", "orders", "orders", clients, variables={"ON_SIGTERM": "close"}),
    Application("calls-exits", "orders", "orders", pooled_clients, variables={"ON_SIGTERM": "exit"}),
)
