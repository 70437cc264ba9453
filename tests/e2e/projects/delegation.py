"""An operator of one cluster deploys, changes and deletes a project, and cannot reach another one."""

import json
import os

from harness import HOSTS, ROOT, base_image, edit, https, project
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
services:
  web:
    build: .
    ports: ["8080:8080"]
    environment: [PASSWORD]
    secrets: [token]
    volumes: ["./conf:/conf:ro", "./var/uploads:/uploads", "./app.ini:/app.ini"]
    deploy: {update_config: {monitor: 0s}}
secrets: {token: {file: token}}
"""
FILES = {
    "compose.yaml": COMPOSE,
    "Dockerfile": "FROM localhost/base\nENV VERSION=v1\n",
    ".env": "PASSWORD=hunter2\n",
    ".env.preview": "PASSWORD=for-previews\n",
    "token.preview": "for-previews",
    "token": "local\n",
    "conf/colour": "blue\n",
    "var/uploads/logo": "logo\n",
    "app.ini": "small\n",
}
KINDS = ("service", "task-definition", "load-balancer", "target-group", "certificate", "repository", "secret")


def alice(line, **options):
    return run(f"env -u ROADSTEAD_ENDPOINT ROADSTEAD_CONTEXT={ROOT}/alice.toml ctl {line}", **options)


def kinds_with(name):
    return [kind for kind in KINDS if name in json.dumps(query(f"{kind} list"))]


def deploy_and_change():
    project("shop", FILES)
    contains(alice("up --secret PASSWORD --host shop.test"), "the operators of cluster default can manage", "https://shop.test/")
    assert https("shop.test").startswith("v1")
    assert os.stat("/var/lib/roadstead-projects").st_mode & 0o777 == 0o700
    alice("exec web -- sh -c 'echo photo >/uploads/photo'")

    alice("secret set shop/env/PASSWORD", stdin="rotated")
    alice("secret set shop/files/token", stdin="stored")
    edit("Dockerfile", "v1", "v2")
    edit("app.ini", "small", "large")
    alice("up")
    assert https("shop.test").startswith("v2")
    files = alice("exec web -- sh -c 'echo $PASSWORD; cat /conf/colour /app.ini /uploads/* /run/secrets/token'")
    contains(" ".join(files.split()), "rotated blue large logo photo stored")
    assert {change["action"] for change in query("up")["changes"]} == {"keep"}, "an admin gets the same plan"

    edit("compose.yaml", "./var/uploads:", "./var:")
    contains(alice("up --dry-run"), "is no longer mounted")
    edit("compose.yaml", "./conf:", "./var/uploads:")
    contains(ctl("up", code=1), "is inside a writable bind mount")
    project("shop", {"compose.yaml": COMPOSE})

    alice("up --preview pr-1 --no-wait")
    # The preview may expire before this command ends.
    alice("up --preview pr-1 --expires 2s --no-wait", code=None)
    eventually(lambda: "pr-1" not in alice("ps --all"))
    assert kinds_with("pr-1") == []


def another_project_needs_a_handover():
    compose = 'services: {web: {build: ., ports: ["8081:8080"], environment: [PASSWORD], scale: 0}}'
    project("payroll", FILES | {"compose.yaml": compose})
    ctl("up --secret PASSWORD --host payroll.test")
    edit("Dockerfile", "v1", "v2")
    contains(alice("up", code=1), "nothing was changed", "ctl up --delegate")
    contains(alice("up --delegate", code=1), "roadstead:DelegateProject")
    contains(alice("secret get payroll/env/PASSWORD", code=1), "not authorized")

    os.chdir(ROOT / "shop")
    contains(alice("up --host payroll.test --https-port 8443 --http-port 8000", code=1), "gets the requests for payroll.test")
    edit("compose.yaml", "./conf:/conf", "/etc:/conf")
    contains(alice("up", code=1), "needs a global admin")

    os.chdir(ROOT / "payroll")
    ctl("up --delegate")
    edit("Dockerfile", "v2", "v3")
    edit("compose.yaml", "8081", "8082")
    alice("up")
    contains(alice("down --yes"), "deleted    load balancer payroll", "a global operator can delete it")


base_image()
token = query("operator create alice --role operator --cluster default")["token"]
alice(f"join --server https://{HOSTS[0]['address']}:7443", stdin=token)
deploy_and_change()
another_project_needs_a_handover()
alice("down --project shop --volumes --yes")
assert kinds_with("shop") == []
