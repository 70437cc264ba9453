"""One project from its first `ctl up` to `ctl down`."""

import json

from harness import base_image, edit, https, project, requests, running, workloads
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
x-quick: &quick {update_config: {monitor: 0s}}
services:
  web:
    build: .
    ports: ["8080:8080"]
    environment: {DATABASE: "db://app:${PASSWORD}@db"}
    depends_on: [db]
    deploy: *quick
    x-roadstead: {release: sh /migrate}
  db:
    build: db
    volumes: [data:/data]
    deploy: *quick
  report:
    build: .
    command: sh -c 'echo report $$VERSION'
    x-roadstead: {schedule: "0 3 * * *"}
volumes: {data: }
"""
KINDS = ("service", "task-definition", "load-balancer", "target-group", "certificate", "repository", "schedule", "secret", "volume")


def kinds_with(name):
    return [kind for kind in KINDS if name in json.dumps(query(f"{kind} list") | {"deletedVolumes": None})]


def first_deployment():
    plan = ctl("up --dry-run --no-build -v")
    assert "run        job shop-web-release" in plan and "hunter2" not in plan, plan
    assert kinds_with("shop") == []
    output = ctl("up --secret PASSWORD")
    assert output.count("migrated v1") == 1, output
    assert run(f"curl -sS {output.split()[-1]}").startswith("v1")
    contains(ctl("exec shop-web -- env"), "DATABASE=db://app:hunter2@db")
    definition = json.dumps(query("task-definition describe shop-web"))
    assert "@sha256:" in definition and "hunter2" not in definition, definition
    assert {change["action"] for change in query("up")["changes"]} == {"keep"}


def changes_under_load():
    ctl("scaling set shop-web --min 2 --max 3")
    ctl("service update shop-web --enable-execute-command")
    with requests(lambda: run("curl -sS --max-time 30 127.0.0.1:8080", code=None)) as responses:
        assert ctl("up --host shop.test").endswith("\nhttps://shop.test/\n")
        contains(run("curl -sS 127.0.0.1:8080/headers").lower(), "x-forwarded-for")
        contains(run("curl -sSI -H 'Host: shop.test' 127.0.0.1"), "301", "https://shop.test")

        edit("Dockerfile", "v1", "v2")
        edit("migrate", "exit 0", "exit 3")
        contains(ctl("up", code=4), "job shop-web-release failed", "exit code 3")
        assert workloads()["shop-web-release"]["status"] == "not completed"
        assert [query(f"task-definition describe shop-{name}")["taskDefinition"]["revision"] for name in ("web", "report")] == [1, 1]

        edit("migrate", "exit 3", "exit 0")
        ctl("up")
        ctl("secret set shop/env/PASSWORD --redeploy", stdin="rotated")
    assert {response[:2] for response in responses} == {"v1", "v2"}, responses
    assert https("shop.test").startswith("v2")
    assert workloads()["shop-web"]["desiredCount"] == 2
    assert query("service describe shop-web")["services"][0]["enableExecuteCommand"]
    contains(ctl("exec shop-web -- env"), "db://app:rotated@db")
    foreign = {"family": "shop-report", "containerDefinitions": [{"name": "report", "image": "foreign", "memory": 16}]}
    ctl("task-definition register -", stdin=json.dumps(foreign))
    contains(ctl("schedule run shop-report --wait"), "report v2")
    contains(ctl("logs"), "migrated v2", "report v2")
    assert "migrated" not in ctl("logs report")


def a_conflict_changes_nothing():
    contains(ctl("up --project other", code=1), "nothing was changed", "listener other:8080")
    assert kinds_with("other") == []


def preview():
    edit("Dockerfile", "v2", "v3")
    assert query("up --preview pr-7 --public --expires 1h")["urls"] == ["https://pr-7.shop.test/"]
    assert [https(host)[:2] for host in ("pr-7.shop.test", "shop.test")] == ["v3", "v2"]
    assert ctl("exec shop-pr-7-db -- ls /data").split() == ["v3"]
    assert "for-previews" not in json.dumps(query("task-definition describe shop-pr-7-web"))
    contains(ctl("exec shop-pr-7-web -- env"), "db://app:for-previews@db")
    contains(ctl("exec shop-pr-7-web -- sh -c 'nc -w 1 shop-db 8080 </dev/null'", code=1), "timed out")
    # This script shares the first host's network, as a task in `host` mode does.
    address = ctl("exec shop-pr-7-db -- hostname -i").split()[-1]
    run(f"curl -sS --max-time 1 {address}:8080", code=28)
    with running("ctl port-forward shop-pr-7-db 18080:8080"):
        eventually(lambda: "200" in run("curl -s --max-time 5 -o /dev/null -w %{http_code} 127.0.0.1:18080", code=None))
    contains(ctl("up --project shop-pr-7", code=1), "is a preview of shop")
    # The preview may expire before this command ends.
    ctl("up --preview pr-7 --expires 1s --no-wait", code=None)
    eventually(lambda: "pr-7" not in ctl("ps --all"))
    assert kinds_with("pr-7") == []
    assert ctl("exec shop-db -- ls /data").split() == ["v1", "v2"]
    edit("Dockerfile", "v3", "v2")


def removal():
    contains(ctl("up --no-host"), "delete listener shop:80, listener shop:443")
    contains(ctl("down --yes"), "kept       volume shop_data", "deleted    scalable target shop-web")
    assert kinds_with("shop") == ["secret", "volume"]
    contains(ctl("audit --action DeleteProject"), "service/default/shop-web", "schedule/default/shop-report")
    contains(ctl("down --volumes", code=1), "--yes")
    ctl("down --volumes --yes")
    assert kinds_with("shop") == [] and query("ps --all")["projects"] == []


base_image()
project(
    "shop",
    {
        "compose.yaml": COMPOSE,
        ".env": "PASSWORD=hunter2\n",
        ".env.preview": "PASSWORD=for-previews\n",
        "Dockerfile": "FROM localhost/base\nCOPY migrate /\nENV VERSION=v1\n",
        "db/Dockerfile": "FROM localhost/base\n",
        "migrate": 'set -e\nwget -qO- "db:8080/write?file=/data/$VERSION"\necho migrated $VERSION\nexit 0\n',
    },
)
for step in (first_deployment, changes_under_load, a_conflict_changes_nothing, preview, removal):
    step()
