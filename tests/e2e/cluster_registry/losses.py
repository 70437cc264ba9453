"""Servers die in mid-push, disks lose files, and garbage is collected under load."""
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import random
import signal
import time

import oci
from oci import SERVERS, Registry, ctl, digest, eventually, files

LARGE = random.Random(22).randbytes(24 << 20)
LOCATION = pathlib.Path("location")


def without(number):
    """Returns the other servers, once they have a leader."""
    others = SERVERS[:number] + SERVERS[number + 1:]
    for server in others:
        eventually("a leader", lambda: Registry([server]).send("GET", "/v2/").status == 200)
    return others


def kill_in_mid_chunk(number, pid):
    ctl("repository create app")
    victim = Registry([SERVERS[number]])
    before = victim.push("app", "before", b"acknowledged")["digest"]
    assert len(files(before)) == 2
    LOCATION.write_text(location := victim.begin("app"))
    connection = victim.connect()
    connection.request("PATCH", location, LARGE[:10 << 20], {**victim.login, "Content-Length": len(LARGE)})
    eventually("a part of the chunk", lambda: victim.ask(204, "GET", location).headers["Range"] != "0-0")
    os.kill(pid, signal.SIGKILL)

    others = Registry(without(number))
    assert b"push again" in others.ask(503, "GET", location).body
    others.ask(404, "HEAD", f"app/blobs/{digest(LARGE)}")
    assert others.pull("app", "before") == others.pull("app", "before") == before
    others.push("app", "meanwhile", b"on the other two")


def resume():
    registry, location = Registry(), LOCATION.read_text()
    eventually("the upload", lambda: all(registry.send("GET", location).status == 204 for _ in SERVERS))
    size = int(registry.ask(204, "GET", location).headers["Range"][2:]) + 1
    assert 1 < size <= 10 << 20
    registry.ask(201, "PUT", f"{location}?digest={digest(LARGE)}", LARGE[size:], Content_Range=f"{size}-{len(LARGE) - 1}")
    registry.push("app", "resumed", LARGE)
    for server in SERVERS:
        for tag in "before", "meanwhile", "resumed":
            Registry([server]).pull("app", tag)


def kill_while_it_copies(number, pid):
    victim, content = Registry([SERVERS[number]]), LARGE[::-1]
    before, blob = victim.push("app", "second", b"acknowledged too")["digest"], digest(content)
    with concurrent.futures.ThreadPoolExecutor() as threads:
        push = threads.submit(victim.push, "app", "cut", content)
        while not files(blob, [SERVERS[number]]):
            assert not push.done(), push.exception()
        os.kill(pid, signal.SIGKILL)
        assert isinstance(push.exception(), OSError)

    others = Registry(servers := without(number))
    others.ask(404, "GET", "app/manifests/cut")
    assert others.push("app", "cut", content)["digest"] == others.pull("app", "cut")
    assert len(files(before, servers)) == 1
    oci.refused(f"server delete {1 if files(before, SERVERS[:1]) else 2}", "has the only copy")
    ctl("registry update --repair-after 4s")
    eventually("a warning", lambda: "one copy only" in ctl("status"))
    eventually("new copies", lambda: len(files(before, servers)) == 2 and "Registry" not in ctl("status"))


def damage():
    registry, content = Registry(SERVERS[:1]), LARGE[:1 << 20]
    registry.push("app", "damaged", content)
    file = files(blob := digest(content))[0]
    file.write_bytes(content[::-1])
    # The client must not take it for whole.
    with contextlib.suppress(http.client.IncompleteRead, OSError):
        registry.pull("app", "damaged")
    eventually("a sound copy", lambda: [one.read_bytes() for one in files(blob)] == [content] * 2)

    def is_lost():
        for one in files(blob):
            one.unlink()
        return "no copy that can be read, of app" in ctl("status") and registry.send("HEAD", f"app/blobs/{blob}").status == 404

    eventually("a warning", is_lost)
    assert registry.push("app", "damaged", content)["digest"] == registry.pull("app", "damaged")


def collect_under_load():
    """A tag moves among a few images, so that layers are collected and pushed again while others pull."""
    rule = {"rulePriority": 1, "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 1}, "action": {"type": "expire"}}
    ctl("repository create busy --lifecycle-policy -", json.dumps({"rules": [rule]}))
    Registry().push("busy", "used", b"base", b"in use")
    oci.register("busy", f"{oci.ADDRESS}/busy:used")
    Registry().push("busy", "latest", b"base", b"0")
    ctl("registry update --grace-period 4s")

    def push():
        registry, pushed, again, deadline = Registry(), [], 0, time.monotonic() + 120
        while again < 10:
            assert time.monotonic() < deadline, "nothing is collected"
            collected = bool(pushed) and registry.send("HEAD", f"busy/manifests/{pushed[0][0]}").status == 404 and not files(digest(pushed[0][1]))
            content = pushed.pop(0)[1] if collected else os.urandom(300_000)
            began = time.monotonic()
            try:
                pushed.append((registry.push("busy", "latest", b"base", content)["digest"], content))
            except AssertionError as error:
                # A push may lose a layer only if it outlasts the grace period, of which a layer that exists gets nine tenths.
                if "MANIFEST_BLOB_UNKNOWN" not in str(error) or time.monotonic() - began < 3.6:
                    raise
                continue
            again += collected
        return len(pushed) + again

    def pull(tag):
        registry, count = Registry(), 0
        while not pushes.done():
            registry.pull("busy", tag)
            count += 1
        return count

    with concurrent.futures.ThreadPoolExecutor() as threads:
        pushes = threads.submit(push)
        pulls = sum(threads.map(pull, ["latest", "latest", "used"]))
        print(f"{pulls} pulls beside {pushes.result()} pushes, and none failed")
