"""Runs tasks, and receives HTTP requests and mail on loopback."""

import contextlib
import email
import email.policy
import http.server
import queue
import shlex
import subprocess
import threading
from types import SimpleNamespace

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult
from testkit.aws import client

ecs = client("ecs")


def container(code, name="app", **fields):
    return {"name": name, "image": "python:3", "memory": 128, "command": ["python3", "-uc", code], **fields}


def register(family, *containers, **fields):
    return ecs.register_task_definition(family=family, containerDefinitions=containers, **fields)["taskDefinition"]["taskDefinitionArn"]


def run_task(family, *containers, **fields):
    """Waits until the task has stopped, and checks that its first container succeeded."""
    tasks = [ecs.run_task(taskDefinition=register(family, *containers, **fields))["tasks"][0]["taskArn"]]
    ecs.get_waiter("tasks_stopped").wait(tasks=tasks, WaiterConfig={"Delay": 0.2, "MaxAttempts": 600})
    [task] = ecs.describe_tasks(tasks=tasks)["tasks"]
    assert task["containers"][0].get("exitCode") == 0, task


@contextlib.contextmanager
def running(line):
    with subprocess.Popen(shlex.split(line), stdout=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


class Inbox(queue.Queue):
    def next(self):
        return self.get(timeout=60)


class Endpoint(Inbox):
    """Stores requests while `status` is 200. A request that contains `poison` gets `poison_status`."""

    status, poison_status = 200, 200

    def __init__(self):
        super().__init__()
        inbox = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                status, body = inbox.status, self.rfile.read(int(self.headers.get("content-length", 0)))
                if b"poison" in body:
                    status = inbox.poison_status
                if status == 200:
                    inbox.put(SimpleNamespace(path=self.path, headers=self.headers, body=body))
                self.send_response_only(status)
                self.end_headers()

            do_GET = do_POST

        server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
        self.origin = f"http://127.0.0.1:{server.server_port}"
        self.url = f"{self.origin}/hunter2"
        threading.Thread(target=server.serve_forever, daemon=True).start()


class MailServer(Inbox):
    """Requires a password. `options` are those of aiosmtpd."""

    def __init__(self, port, **options):
        super().__init__()
        self.address = f"me%40shop.example:hunter2%2F@localhost:{port}"
        Controller(self, "127.0.0.1", port, authenticator=self.check, auth_required=True, auth_require_tls=False, **options).start()

    def check(self, _server, _session, _envelope, _mechanism, login):
        return AuthResult(success=tuple(login) == (b"me@shop.example", b"hunter2/"), handled=False)

    async def handle_DATA(self, _server, _session, envelope):
        self.put(email.message_from_bytes(envelope.content, policy=email.policy.default))
        return "250 OK"
