"""How hosts get images: from each other, ahead of a deployment, and through the cache."""
import http.client
import json
import os
import pathlib
import subprocess
import time

import oci
from oci import ADDRESS, INDEX, PLATFORM, SERVERS, Registry, busybox, ctl, eventually, layer, told

registry = Registry(SERVERS[:1])
AGENTS = json.loads(os.environ["AGENTS"])


def script(name):
    """Its daemons and mounts end with it."""
    alone = ["unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
    subprocess.run([*alone, pathlib.Path(__file__).with_name(name), ADDRESS], check=True)


def sent():
    """Returns the bytes that have left the hosts of the servers, for whomever."""
    links = (oci.run("ip", "-n", server.namespace, "-j", "-s", "link", "show", "eth0") for server in SERVERS)
    return sum(json.loads(link)[0]["stats64"]["tx"]["bytes"] for link in links)


def spread(name, hosts, megabytes, times):
    ctl(f"repository create {name}")
    size = megabytes * 10**6
    registry.push(name, "1", busybox(), *(layer({f"{part}": os.urandom(size * part // 10)}) for part in (1, 2, 7)))
    oci.register(name, f"{ADDRESS}/{name}:1")
    before, began = sent(), time.monotonic()
    ctl(f"service create {name} --task-definition {name} --daemon")
    eventually("a task on each host", lambda: told(f"service describe {name}")["services"][0]["runningCount"] == hosts, 60 + megabytes / 2)
    found = (sent() - before) / size
    print(f"{megabytes} MB are on {hosts} hosts after {time.monotonic() - began:.0f} s, and the servers have sent them {found:.2f} times")
    assert times[0] <= found <= times[1]
    ctl(f"service delete {name} --force")


def spare():
    """A scale-out needs no download, because the other host has pulled the image after the deployment. The image is in two indexes."""
    def received():
        return sum(json.loads(oci.run("ip", "-n", host, "-j", "-s", "link", "show", "eth0"))[0]["stats64"]["rx"]["bytes"] for host in AGENTS)

    size = 20 * 10**6
    ctl("repository create spare")
    image = registry.push("spare", None, busybox(), layer({"data": os.urandom(size)}))
    inner = registry.put("spare", None, INDEX, manifests=[image | {"platform": PLATFORM}])
    registry.put("spare", "1", INDEX, manifests=[inner])
    oci.register("spare", f"{ADDRESS}/spare:1")
    before = received()
    ctl("service create spare --task-definition spare --desired-count 1 --min-ready 0s --wait")
    eventually("both hosts to download the image", lambda: received() - before > 2 * size)

    ctl("service update spare --desired-count 2")
    eventually("the second task", lambda: told("service describe spare")["services"][0]["runningCount"] == 2)
    assert received() - before < 2.5 * size
    ctl("service delete spare --force")


def broken_download(megabytes):
    """A host's connection to the server is reset halfway through a layer, and the download continues from there."""
    size = megabytes * 10**6
    ctl("repository create broken")
    registry.push("broken", "1", busybox(), layer({"data": os.urandom(size)}))
    rules = f"""table inet cut {{ chain output {{ type filter hook output priority 0;
        tcp sport 7443 ct reply bytes > {size * 6 // 10} counter reject with tcp reset; }}; }}"""
    oci.run("nft", "-f", "-", given=rules.encode())
    oci.run("sysctl", "-w", "net.netfilter.nf_conntrack_acct=1")
    before = sent()
    oci.once(f"{ADDRESS}/broken:1")
    assert "counter packets 0 " not in oci.run("nft", "list", "table", "inet", "cut").decode()
    assert sent() - before < 1.5 * size
    oci.run("nft", "delete", "table", "inet", "cut")


def prefetch():
    """A service that stops its task before it starts the next one is updated before its image is pushed."""
    def running():
        return told("task list --service db")["taskArns"]

    ctl("repository create db")
    registry.push("db", "1", busybox())
    oci.register("db", f"{ADDRESS}/db:1")
    # Each failed pull counts towards the circuit breaker, which would race with the push.
    limits = "--minimum-healthy-percent 0 --maximum-percent 100 --circuit-breaker rollback --failure-threshold 100"
    ctl(f"service create db --task-definition db --desired-count 1 {limits} --wait")
    old = running()
    with subprocess.Popen(["ctl", "service", "update", "db", "--image", f"{ADDRESS}/db:2", "--progress-timeout", "60s"]) as update:
        eventually("the reason", lambda: "has no image '2'" in ctl("service describe db -o json"))
        assert running() == old
        registry.push("db", "2", busybox(), layer({"version": b"2"}))
    assert update.returncode == 0 and running() != old
    ctl("task-definition deregister db:1")
    oci.refused("repository delete-image db:1", "in use by a past revision of service default/db")


class Upstream(Registry):
    """Debian's registry, on the loopback of the server's host, which no agent reaches."""

    def connect(self):
        return http.client.HTTPConnection("127.0.0.1", 5000)


def cache():
    def asked(start):
        return pathlib.Path("upstream.log").read_text().count(f'"{start} /v2/tools/box/')

    def publish(version):
        image = upstream.push("tools/box", None, busybox(), layer({"version": version}))
        other = upstream.push("tools/box", None, b"for another machine") | {"platform": {"os": "linux", "architecture": "s390x"}}
        upstream.put("tools/box", "1", INDEX, manifests=[other, image | {"platform": PLATFORM}])
        return image["digest"]

    upstream = Upstream(user=None)
    settings = {"version": 0.1, "log": {"level": "error"}, "storage": {"filesystem": {"rootdirectory": "upstream"}}, "http": {"addr": "127.0.0.1:5000"}}
    pathlib.Path("upstream.yml").write_text(json.dumps(settings))
    ctl("registry create-cache hub http://127.0.0.1:5000")
    oci.register("box", "127.0.0.1:5000/tools/box:1", "/busybox", "cat", "/version")
    with oci.serving("http://127.0.0.1:5000/v2/", "upstream.log", "docker-registry", "serve", "upstream.yml"):
        publish(b"first\n")
        assert "first" in ctl("task run box --wait")
        heads = asked("HEAD")
        oci.once(f"{ADDRESS}/hub/tools/box:1")
        # The index, one manifest, its configuration and two layers.
        assert (asked("GET"), asked("HEAD")) == (5, heads + 1)
        newest = publish(b"second\n")
        assert "second" in ctl("task run box --wait")
        registry.ask((404, "MANIFEST_UNKNOWN"), "GET", "hub/tools/absent/manifests/1")
    assert "second" in ctl("task run box --wait") and registry.pull("hub/tools/box", newest) == newest
    registry.ask((403, "DENIED"), "POST", "hub/tools/box/blobs/uploads/")
    assert "absent" not in ctl("repository list")
