"""Nothing in one project, environment, preview or cluster reaches the services or values of another. Every pair is tried."""

import itertools
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

from cluster import import_busybox, step
from harness import ROOT, project
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
services:
  db:
    image: busybox:1
    command: sh -c 'mkdir /www; echo "$$TOKEN" >/www/index.html; exec httpd -f -p 8080 -h /www'
    environment: [TOKEN]
    labels: {token: "${TOKEN}"}
    init: true
    deploy: {update_config: {monitor: 0s}}
"""
# The project, its cluster, its folder, the env file and the flags of `ctl up`.
SITES = [
    ("shop", "default", "shop", ".env", ""),
    ("blog", "default", "blog", ".env", ""),
    ("toy", "dev", "toy", ".env", ""),
    ("shop-staging", "dev", "shop", ".env.staging", "--environment staging"),
    ("shop-pr-1", "default", "shop", ".env.preview", "--preview pr-1 --host shop.test --service db --port 8080"),
    ("shop-pr-2", "dev", "shop", ".env.preview", "--preview pr-2 --host shop.test --service db --port 8080"),
]
CLUSTERS = {name: cluster for name, cluster, *_ in SITES}
USERS = list(itertools.product(["viewer", "operator", "admin"], ["default", "dev"]))


def token(site):
    return f"token-of-{site}-only"


def deploy():
    ctl("cluster create dev")
    project("shop", {"compose.yaml": COMPOSE})
    for name, cluster, folder, env_file, flags in SITES:
        project(folder, {"compose.yaml": COMPOSE, env_file: f"TOKEN={token(name)}\n"})
        ctl(f"--cluster {cluster} up {flags}")
    os.chdir(ROOT)


def fetch(client, server):
    url = f"http://{server}-db.{CLUSTERS[server]}.internal:8080/"
    script = f"nslookup {server}-db.{CLUSTERS[server]}.internal; timeout 1 wget -q -O - {url}"
    return ctl(f"--cluster {CLUSTERS[client]} exec {client}-db -- sh -c '{script}'", code=None)


def network():
    step("each service answers only its own project")
    for site in CLUSTERS:
        eventually(lambda site=site: token(site) in fetch(site, site))

    pairs = list(itertools.permutations(CLUSTERS, 2))
    with ThreadPoolExecutor(6) as pool:
        for (client, server), response in zip(pairs, pool.map(lambda pair: fetch(*pair), pairs), strict=True):
            assert token(server) not in response, f"{client} reaches {server}"
            # The name resolves, so it is the connection that fails.
            contains(response, f"Name:\t{server}-db")


def attempts(site):
    """Returns commands that would print the site's value to whoever may see it."""
    cluster, service = CLUSTERS[site], f"{site}-db"
    definition = query(f"task-definition describe {service}")["taskDefinition"]
    [secret] = definition["containerDefinitions"][0]["secrets"]
    revision = f"{service}:{definition['revision']}"
    return [
        f"task-definition describe {revision} -o json",
        f"secret get {secret['valueFrom']}",
        f"--cluster {cluster} env -p {site} -o json",
        f"--cluster {cluster} exec {service} -- env",
        f"task run {revision} --wait -- env",
    ]


def api():
    step("only the operators and admins of its cluster see a value")
    endpoint = query("status")["members"][0]["endpoint"]
    for role, cluster in USERS:
        invitation = subprocess.check_output(["ctl", "operator", "create", f"{role}-{cluster}", "--role", role, "--cluster", cluster], text=True)
        as_user(role, cluster, f"join --server {endpoint}", stdin=invitation)

    def check(case):
        (role, cluster), site, command = case
        output = as_user(role, cluster, command, code=None)
        is_allowed = role != "viewer" and cluster == CLUSTERS[site]
        assert (token(site) in output) == is_allowed, f"{role} of {cluster}, `ctl {command}`:\n{output}"

    commands = {site: attempts(site) for site in CLUSTERS}
    cases = [(user, site, command) for user in USERS for site in CLUSTERS for command in commands[site]]
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(check, cases))

    for site, cluster in CLUSTERS.items():
        assert token(site) not in json.dumps(query(f"--cluster {cluster} releases -p {site}"))


def as_user(role, cluster, line, **options):
    context = f"ROADSTEAD_CONTEXT={ROOT}/{role}-{cluster}.toml ROADSTEAD_CLUSTER={cluster}"
    return run(f"env -u ROADSTEAD_ENDPOINT {context} ctl {line}", **options)


import_busybox()
deploy()
network()
api()
