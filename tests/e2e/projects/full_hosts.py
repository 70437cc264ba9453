"""Three full hosts lose one. Production recovers by displacing a preview, which returns with the host."""

from harness import HOSTS, base_image, edit, project, requests
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
services:
  web:
    build: .
    ports: ["8000:8080"]
    mem_reservation: {mib}m
    deploy: {{replicas: 3, update_config: {{monitor: 0s}}}}
"""


def serving(service, hosts):
    arns = query(f"task list --service {service}")["taskArns"]
    tasks = query(f"task describe {' '.join(arns)}")["tasks"] if arns else []
    instances = tuple(host["instance"] for host in hosts)
    return sorted(task["taskArn"] for task in tasks if task["lastStatus"] == "RUNNING" and task["containerInstanceArn"].endswith(instances))


def get():
    return run("curl -sS --max-time 30 -o /dev/null -w %{http_code} http://127.0.0.1:8000/", code=None)


# Each host fits two tasks. The memory is only reserved.
resources = query(f"instance describe {HOSTS[0]['instance']}")["containerInstances"][0]["registeredResources"]
half = next(resource["integerValue"] for resource in resources if resource["name"] == "MEMORY") // 2
base_image()
project("shop", {"compose.yaml": COMPOSE.format(mib=half), "Dockerfile": "FROM localhost/base\n"})
ctl("up")
ctl("up --preview pr-1 --host shop.localhost")
contains(ctl("why shop-pr-1-web"), "It has low priority")
contains(ctl(f"plan loss {HOSTS[2]['instance']}", code=None), "displaces task", "of shop-pr-1-web")

input("!power_off 2\n")
eventually(lambda: len(serving("shop-web", HOSTS[:2])) == 3, 120)
assert len(serving("shop-pr-1-web", HOSTS[:2])) == 1
contains(ctl("why shop-pr-1-web"), "Displaced by service:shop-web")

with requests(get) as statuses:
    input("!power_on 2\n")
    eventually(lambda: len(serving("shop-pr-1-web", HOSTS[:3])) == 3, 120)

    # The hosts are full again, so a release and its job borrow the preview's room.
    edit("compose.yaml", "build: .", "build: .\n    environment: {VERSION: v2}\n    x-roadstead: {release: sleep 0}")
    ctl("up")
    eventually(lambda: len(serving("shop-pr-1-web", HOSTS[:3])) == 3)

    # A release that keeps the room names the preview that lost it.
    edit("compose.yaml", "replicas: 3", "replicas: 4")
    contains(ctl("up"), "shop-pr-1-web was stopped to make room")
    edit("compose.yaml", "replicas: 4", "replicas: 3")
    assert "make room" not in ctl("up")
    eventually(lambda: len(serving("shop-pr-1-web", HOSTS[:3])) == 3)
    eventually(lambda: len(serving("shop-web", HOSTS[:3])) == 3)

    # A release that fits nowhere names the choices, and neither it nor its rollback touches a task.
    before = serving("shop-web", HOSTS[:3])
    edit("compose.yaml", "x-roadstead: {release: sleep 0}", "")
    edit("compose.yaml", f"{half}m", f"{3 * half}m")
    output = ctl("up --progress-timeout 5s", code=None)
    contains(output, "insufficient memory", "Add a host, reserve less", "mem_reservation", "rolled back")
    assert serving("shop-web", HOSTS[:3]) == before

    contains(ctl(f"task move {before[0]}", code=None), "it fits on no other host")
    ctl("service update shop-web --desired-count 1")
    ctl("service update shop-pr-1-web --desired-count 0")
    eventually(lambda: len(serving("shop-web", HOSTS[:3])) == 1)
    [moved] = serving("shop-web", HOSTS[:3])
    eventually(lambda: "cannot move" not in ctl(f"task move {moved}", code=None))
    eventually(lambda: moved not in serving("shop-web", HOSTS[:3]))
assert set(statuses) == {"200"}, statuses
