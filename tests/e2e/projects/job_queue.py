"""200 short Fargate jobs complete on a host that fits four."""

import json
from pathlib import Path

from harness import HOSTS, base_image, project
from testkit import contains, ctl, eventually, query

base_image()
project("shop", {"compose.yaml": "services: {web: {build: ., deploy: {replicas: 0}}}", "Dockerfile": "FROM localhost/base\n"})
ctl("up")

image = query("task-definition describe shop-web")["taskDefinition"]["containerDefinitions"][0]["image"]
resources = query(f"instance describe {HOSTS[0]['instance']}")["containerInstances"][0]["registeredResources"]
quarter = next(resource["integerValue"] for resource in resources if resource["name"] == "MEMORY") // 4
container = {"name": "job", "image": image, "command": ["sleep", "1"], "memoryReservation": quarter}
ctl("task-definition register --file -", stdin=json.dumps({"family": "job", "networkMode": "awsvpc", "containerDefinitions": [container]}))

Path("request.json").write_text(json.dumps({"taskDefinition": "job", "launchType": "FARGATE", "count": 10}))
batches = [[task["taskArn"] for task in query("task run --file request.json")["tasks"]] for _ in range(20)]

# A schedule's task joins the end of the same queue.
ctl("schedule set nightly job --when 'rate(1 day)'")
ctl("schedule run nightly")
contains(ctl("task list --started-by schedule/nightly"), "PROVISIONING")

tasks = []
for batch in batches:
    line = f"task describe {' '.join(batch)}"
    eventually(lambda line=line: all(task["lastStatus"] == "STOPPED" for task in query(line)["tasks"]), 120)
    tasks += query(line)["tasks"]

assert [task["containers"][0]["exitCode"] for task in tasks] == [0] * 200
assert max(sum(other["startedAt"] <= task["startedAt"] < other["stoppedAt"] for other in tasks) for task in tasks) == 4
