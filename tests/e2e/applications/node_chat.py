"""Node.js with socket.io and event streams. One variant ignores SIGTERM, and one exits at once.

Sessions are in memory, so the service has one replica except before the scale-in. The bad release responds to each message with 500.
"""

from suite import images, runner
from suite.application import Application, Client, Program

user = Program("node --no-warnings chat.mjs")
clients = [
    Client(user, "message"),
    Client(user, "new-session", interval=1, sequential=True, logged=False),
    Client(user, "socket", sequential=True, logged=False),
    Client(user, "event-stream", sequential=True, logged=False),
]

images.build("chat", "node", {"chat/app": "/app"})
runner.main(
    Application("chat-ignores", "chat", "chat", clients, replicas=1, web_service="chat", web_port=3000, variables={"ON_SIGTERM": "ignore"}),
    Application("chat-exits", "chat", "chat", clients, replicas=1, web_service="chat", web_port=3000, variables={"ON_SIGTERM": "exit"}),
)
