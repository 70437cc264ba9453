"""One request is one trace through the load balancer and the task, and its access log line has the trace's ID."""

from cluster import import_images
from harness import HOSTS, access_log, load_balancer
from recipe import ARCHIVES, diagnosis, django_project
from testkit import ctl, eventually, run


def shows(*parts):
    screen = ctl("exec jaeger -- tmux capture-pane -p")
    return all(part in screen for part in parts)


import_images([ARCHIVES["otlp"]])
django_project()
ctl("compose add jaeger")
with load_balancer(1, "--otlp-endpoint http://127.0.0.1:4318"), diagnosis():
    ctl("up --builder buildah")
    assert run(f"curl -sS http://{HOSTS[1]['address']}:8000/traced") == "ok"
    eventually(lambda: access_log("/traced"))
    [entry] = access_log("/traced")
    _, trace, span, _ = entry["traceparent"].split("-")
    try:
        eventually(lambda: shows("roadstead-lb", "shop"))
        # This opens the timeline of one trace, with its root span selected.
        ctl("exec jaeger -- tmux send-keys Down Enter")
        eventually(lambda: shows(trace, f"span id: {span}", "GET /traced"), 20)
        ctl("exec jaeger -- tmux send-keys Down")
        eventually(lambda: shows(trace, f"parent span id: {span}"), 20)
    finally:
        print(ctl("exec jaeger -- tmux capture-pane -p"))
