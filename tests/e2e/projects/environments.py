"""Two checkouts of a project without a build, its stored variables, an environment in another cluster, and the daily commands."""

import json
import os
import shlex

from cluster import step
from harness import ROOT, edit, project, workloads
from testkit import contains, ctl, query, run

COMPOSE = """
name: shop
services:
  web:
    image: sample:v1
    ports: ["8000:8080"]
    environment: {VERSION: "${STAGE}-${COLOUR:-blue}"}
    deploy: {update_config: {monitor: 0s}}
    x-roadstead: {uses: [queue]}
  queue:
    image: sample:v1
    deploy: {update_config: {monitor: 0s}}
    x-roadstead: {provides: {QUEUE_URL: "amqp://app:${QUEUE_PASSWORD}@queue"}}
x-roadstead: {generate: [QUEUE_PASSWORD]}
"""
ENVIRONMENTS = "environments: {staging: {cluster: test, ports: {8000: 8001}}}"


def version(port=8000):
    return run(f"curl -s http://127.0.0.1:{port}/").split()[0]


def commit(subject):
    run("git add .")
    run(f"git -c user.name=alice -c user.email=alice@shop.example commit --quiet -m '{subject}'")


def on_terminal(line, answer, code):
    return run(f"script --quiet --return --command {shlex.quote(f'ctl {line}')} /dev/null", stdin=f"{answer}\n", code=code)


def sources():
    step("a release records its commit, without the remote's credentials")
    project("alice/shop", {"compose.yaml": COMPOSE, ".env": "STAGE=live\n", ".gitignore": ".env*\n"})
    run("git init --quiet --initial-branch main")
    run("git remote add origin https://alice:token@git.example/team/shop.git")
    commit("Open the shop")
    ctl("up")
    source = query("releases")["releases"][0]["source"]
    assert (source["repository"], source["branch"], source["subject"], source["clean"]) == ("git.example/team/shop", "main", "Open the shop", True)

    step("a checkout without .env changes nothing")
    run(f"git clone --quiet . {ROOT}/bob/shop")
    os.chdir(ROOT / "bob/shop")
    output = ctl("up")
    assert "no changes" in output and "warning" not in output, output

    step("another env file or repository asks on a terminal, and fails in a script")
    project("bob/shop", {".env.test": "STAGE=test\n", ".env.other": "STAGE=test\nCOMPOSE_PROJECT_NAME=shop-test\n"})
    contains(on_terminal("up --env-file .env.test", "n", 1), ".env.test would change STAGE", "Deploy anyway?")
    contains(ctl("up --env-file .env.other --yes", code=1), "COMPOSE_PROJECT_NAME is shop-test")
    project("other/shop", {"compose.yaml": COMPOSE})
    run("git init --quiet")
    commit("Another shop")
    contains(ctl("up --dry-run"), "warning: this is another repository")
    contains(ctl("up", code=1), "another repository", "--force")
    assert version() == "live-blue"


def variables():
    step("changing two variables is a short release")
    os.chdir(ROOT / "bob/shop")
    output = ctl("env set COLOUR=red 'BROKER=${QUEUE_URL}/jobs'")
    assert len(output.splitlines()) <= 10 and version() == "live-red", output

    listed = {variable["name"]: variable for variable in query("env")["variables"]}
    assert [listed[name]["origin"] for name in ("COLOUR", "STAGE", "QUEUE_URL")] == ["cluster", ".env", "service queue"]
    assert listed["BROKER"]["value"] == "amqp://app:${QUEUE_PASSWORD}@queue/jobs"
    assert ctl("secret get shop/env/QUEUE_PASSWORD").strip() not in json.dumps(query("task-definition describe shop-web"))
    contains(ctl("up"), "no changes")

    ctl("rollback")
    assert version() == "live-blue"
    assert "change shop-web" not in ctl("up")

    step("a secret's rollback can redeploy its services")
    password = ctl("secret get shop/env/QUEUE_PASSWORD")
    ctl("secret set shop/env/QUEUE_PASSWORD", stdin="mistake")
    contains(ctl("secret rollback shop/env/QUEUE_PASSWORD --redeploy"), "redeploying service shop-web")
    assert ctl("secret get shop/env/QUEUE_PASSWORD") == password
    contains(ctl("env set COLOUR", code=1), "COLOUR=VALUE")


def environment():
    step("an environment has its own cluster, port and variables")
    os.chdir(ROOT / "alice/shop")
    ctl("cluster create test")
    edit("compose.yaml", "generate:", f"{ENVIRONMENTS}, generate:")
    commit("Add staging")
    project("alice/shop", {"compose.staging.yaml": "services: {web: {image: 'sample:v2'}}", ".env.staging": "STAGE=test\n"})
    commit("Try a new image")
    assert ctl("up --environment staging").startswith("deploying shop-staging (environment staging) in cluster test\n")
    assert (version(), version(8001)) == ("live-blue", "test-blue")

    edit("compose.yaml", "environments: {", "environments: {production: {cluster: default}, ")
    commit("Name the cluster of production")
    contains(run("env ROADSTEAD_CLUSTER=test ctl up --dry-run"), "(environment production) in cluster default")
    ctl("up --environment staging")

    step("the daily commands select it in the same way")
    contains(ctl("logs web --environment staging"), "test-blue")
    ctl("scale web=2 --environment staging")
    ctl("restart web --environment staging")
    assert [workloads(flags)[name]["runningCount"] for flags, name in (("", "shop-web"), ("--environment staging", "shop-staging-web"))] == [1, 2]

    step("a promotion pins the pulled image, and keeps production's variables")
    ctl("promote staging")
    image = query("task-definition describe shop-web")["taskDefinition"]["containerDefinitions"][0]["image"]
    assert image.startswith("sample:v2@sha256:") and version() == "live-blue", image

    step("a protected project rejects a checkout that is behind")
    ctl("up --protect")
    os.chdir(ROOT / "bob/shop")
    contains(ctl("up --yes", code=1), "--force")
    contains(ctl("down --yes", code=1), "protected")
    ctl("down -p shop --environment staging --volumes --yes")
    assert version() == "live-blue"


for scenario in (sources, variables, environment):
    scenario()
