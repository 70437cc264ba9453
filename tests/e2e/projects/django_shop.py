"""A Django application with PostgreSQL, Redis, a worker, a migration and a nightly job, on three hosts with an ACME certificate."""

import json
import os
import shutil
from pathlib import Path

from harness import ROOT, edit, https, isolate_builders, requests, running, workloads
from testkit import contains, ctl, eventually, run

PEBBLE = {
    "listenAddress": "127.0.0.1:14000",
    "managementListenAddress": "127.0.0.1:15000",
    "certificate": f"{ROOT}/pebble.pem",
    "privateKey": f"{ROOT}/pebble.key",
    "httpPort": 80,
    "tlsPort": 443,
}
NEW_CERTIFICATE = "openssl req -x509 -newkey rsa:2048 -nodes -days 1"


def get(path="/"):
    return https("shop.test", path, f"--cacert {ROOT}/root.pem")


def provide_images():
    """The cluster's registry stands in for a public one."""
    archives = dict(json.loads(os.environ["ARCHIVES"]))
    registry = ctl("registry login --with skopeo").split()[-1]
    for name, tag in (("postgres", 15), ("redis", 7)):
        ctl(f"repository create {name}")
        run(f"skopeo copy oci-archive:{archives[name]}:{name}:{tag} docker://{registry}/{name}:{tag}")
    eventually(lambda: "Server Version" in run("docker info", code=None))
    run(f"skopeo copy oci-archive:{archives['django']} docker-archive:django.tar:django:3")
    run("docker load --input django.tar")
    return registry


def deploy():
    os.chdir(shutil.copytree(Path(__file__).parent / "shop", "shop"))
    Path(".env").write_text(f"REGISTRY={registry}\nPASSWORD=hunter2\n")
    output = ctl("up --host shop.test --secret PASSWORD")
    print(output)
    contains(output, "with docker", "Applying shop.0001_initial")
    assert output.endswith("\nhttps://shop.test/\n") and "left out" not in output
    assert len({host for workload in workloads().values() for host in workload.get("containerInstances", [])}) == 3
    get("/order")
    eventually(lambda: get() == "v1 1")
    contains(ctl("schedule run shop-report --wait"), "1 orders")
    contains(ctl("up"), "no changes")


def change_the_code(old, new):
    edit("shop/urls.py", old, new)
    run("docker build .")
    with requests(get) as responses:
        ctl("up")
    assert set(responses) == {f"{old} 1", f"{new} 1"}, responses


isolate_builders()
os.environ.update(DOCKER_BUILDKIT="0", PEBBLE_VA_NOSLEEP="1")
run(f"{NEW_CERTIFICATE} -subj /CN=authority -keyout ca.key -out ca.pem")
run(
    f"{NEW_CERTIFICATE} -subj /CN=pebble -keyout pebble.key -out pebble.pem -CA ca.pem -CAkey ca.key"
    " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
)
Path("pebble.json").write_text(json.dumps({"pebble": PEBBLE}))
Path("hosts").write_text("127.0.0.1 localhost shop.test\n")
run("mount --bind hosts /etc/hosts")
dockerd = f"dockerd -H {os.environ['DOCKER_HOST']} --data-root /var/lib/containers/docker --exec-root /run/containers/docker"
with running("pebble -config pebble.json"), running(f"{dockerd} --pidfile {ROOT}/docker.pid --bridge none --iptables=false"):
    registry = provide_images()
    run("curl -fsS --cacert ca.pem -o root.pem https://127.0.0.1:15000/roots/0")
    ctl("certificate register --directory https://127.0.0.1:14000/dir --ca-bundle ca.pem --agree-to-terms")
    deploy()
    for number in (1, 2, 3):
        change_the_code(f"v{number}", f"v{number + 1}")
    ctl("down --volumes --yes")
