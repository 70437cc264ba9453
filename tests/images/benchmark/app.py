"""The Python application of tests/bench/deploy: a Django site under gunicorn, or a worker. app.mjs does the same in Node.js."""

import importlib
import importlib.util
import json
import os
import signal
import socket
import sys
import threading
import time
import uuid
from pathlib import Path

VERSION = "unreleased"
STARTED_AT = time.time()
INSTANCE = uuid.uuid4().hex
WORK_SECONDS = 0.03


def announce():
    """Tells the benchmark that this process is ready."""
    announcement = {
        "service": os.environ["SERVICE"],
        "version": VERSION,
        "instance": INSTANCE,
        "dependencies": Path("/app/build-id").read_text().strip(),
        "started_at": STARTED_AT,
        "ready_at": time.time(),
    }
    with socket.create_connection(os.environ["ANNOUNCE_TO"].split(":"), timeout=30) as connection:
        connection.sendall(json.dumps(announcement).encode())


def burn_cpu():
    until = time.thread_time() + WORK_SECONDS
    while time.thread_time() < until:
        pass


def serve():
    from django.conf import settings
    from django.core.wsgi import get_wsgi_application
    from django.http import HttpResponse
    from django.urls import path
    from gunicorn.app.base import BaseApplication

    def work(_request):
        burn_cpu()
        return HttpResponse()

    class Routes:
        urlpatterns = (
            path("", lambda _request: HttpResponse(f'<script src="/app-{VERSION}.js"></script>')),
            path(f"app-{VERSION}.js", lambda _request: HttpResponse("", content_type="text/javascript")),
            path("instance", lambda _request: HttpResponse(INSTANCE)),
            path("work", work),
        )

    class Server(BaseApplication):
        def load_config(self):
            self.cfg.set("bind", f"0.0.0.0:{os.environ['PORT']}")
            self.cfg.set("preload_app", True)
            self.cfg.set("post_worker_init", lambda _worker: threading.Thread(target=announce).start())

        def load(self):
            return get_wsgi_application()

    settings.configure(ALLOWED_HOSTS=["*"], ROOT_URLCONF=Routes, SECRET_KEY=os.environ["SECRET_KEY"])
    Server().run()


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
if not os.environ["SECRET_KEY"]:
    sys.exit("SECRET_KEY is missing")

# The small image lacks it.
if importlib.util.find_spec("pandas"):
    importlib.import_module("pandas")
time.sleep(float(os.environ.get("START_DELAY", "0")))

if os.environ.get("ROLE") == "worker":
    announce()
    signal.pause()
else:
    serve()
