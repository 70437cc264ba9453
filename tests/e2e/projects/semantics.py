"""Compose's network, storage and process settings, observed from inside containers on two hosts."""

import os
import sys

from harness import HOSTS, base_image, edit, outside, project, running, workloads
from testkit import contains, ctl, eventually, query, run

FIRST, SECOND, OUTSIDER = (host["address"] for host in HOSTS)
COMPOSE = """
x-first: &first
  build: .
  stop_grace_period: 1s
  deploy: {update_config: {monitor: 0s}, placement: {constraints: [node.labels.place == 0]}}
x-second: &second
  <<: *first
  deploy: {update_config: {monitor: 0s}, placement: {constraints: [node.labels.place == 1]}}
services:
  api:
    <<: *first
    networks: [front, back]
    ports: ["8080-8086:8080-8086"]
    cpus: 0.5
    group_add: ["4242"]
    tmpfs: /scratch
    volumes: [./conf:/etc/app:ro]
    configs: [{source: motd, mode: 0400}]
    secrets: [token]
  db:
    <<: *second
    container_name: database
    environment: {VERSION: one}
    networks: {back: {aliases: [store.local]}}
    volumes: [/data, ./empty:/empty]
  blog:
    <<: *first
    build: {dockerfile: Dockerfile.blog}
    environment: {VERSION: one}
  edge:
    <<: *second
    networks: [front]
    ports:
      - {target: 8080, published: 9000, mode: host}
      - "5353:53/udp"
      - "127.0.0.1:5354:54/udp"
  exporter:
    <<: *second
    network_mode: service:edge
    command: sleep 999
    volumes_from: ["db:ro"]
networks: {front: , back: {internal: true}}
configs: {motd: {content: hello}}
secrets: {token: {file: token.txt}}
"""
PULLED = """
services:
  app:
    image: $IMAGE
    command: httpd -f -p 9001
    ports: ["5044:5044", "9001:9001"]
    environment: [VERSION]
    stop_signal: SIGKILL
    deploy: {update_config: {monitor: 0s}}
"""
DOCKERFILE = "FROM localhost/base\nHEALTHCHECK --interval=2s CMD touch /checked\n"


def inside(service, script, container=None, **options):
    return ctl(f"exec lab-{service} --container {container or service} -- sh -c '{script}'", **options)


def connects(service, address):
    return "open" in inside(service, f"nc -w 2 {address} 8080 </dev/null && echo open", code=None)


def datagrams_received():
    """No process listens on UDP in `edge`, so the kernel counts each datagram under NoPorts."""
    return int(inside("edge", "grep ^Udp: /proc/net/snmp").splitlines()[-1].split()[2])


def networks():
    eventually(lambda: connects("api", "db"))
    assert connects("api", "database") and connects("api", "store.local") and connects("db", "api") and connects("edge", "api")
    assert not connects("edge", inside("db", "hostname -i").split()[-1])
    with running(f"nsenter --net=/run/netns/{HOSTS[-1]['namespace']} sample-service"):
        eventually(lambda: connects("api", OUTSIDER))
        assert not connects("db", OUTSIDER)
    contains(inside("api", "nslookup -type=a db. 127.0.0.11"), "Address: 198.1")
    contains(inside("edge", "nc 127.0.0.1 8080 </dev/null && echo shared", container="exporter"), "shared")


def ports():
    outside(f"curl -fsS --max-time 10 {FIRST}:8080")
    contains(outside(f"curl -sS --max-time 10 {SECOND}:9000/peer"), OUTSIDER)
    contains(workloads()["lab-edge"]["urls"], f"udp://{SECOND}:5353")
    before = datagrams_received()
    for port in (5354, 5353):
        outside(f"""{sys.executable} -c 'import socket; socket.socket(type=socket.SOCK_DGRAM).sendto(b"x", ("{SECOND}", {port}))'""")
    assert datagrams_received() == before + 1


def container():
    contains(inside("api", "cat /etc/app/app.conf /motd /run/secrets/token; stat -c %a /motd; id -G; ls /checked"), "a=1", "hello", "s3cret", "400", "4242")
    contains(inside("api", "cat /sys/fs/cgroup/cpu.max || cat /sys/fs/cgroup/cpu*/cpu.cfs_quota_us"), "50000")
    assert "lab/conf" not in inside("api", "cat /proc/self/mountinfo"), "the files must come from the upload"
    inside("api", "dd if=/dev/zero of=/scratch/large bs=1M count=80")
    inside("api", "touch /etc/app/new", code=1)
    assert int(inside("db", "stat -c %u /empty")) == 2000


def redeployment():
    address = inside("edge", "ping -c 1 api").split("(")[1].split(")")[0]
    inside("db", "echo kept > /data/row")
    inside("blog", "echo kept > /www/post")
    edit("compose.yaml", "VERSION: one", "VERSION: two")
    edit("conf/app.conf", "a=1", "a=2")
    assert [rollout["service"] for rollout in query("up")["rollouts"]] == ["lab-api", "lab-blog", "lab-db"]
    contains(inside("blog", "cat /www/post"), "kept")
    contains(inside("api", "cat /etc/app/app.conf"), "a=2")
    contains(inside("db", "cat /data/row"), "kept")
    contains(inside("edge", "cat /data/row", container="exporter"), "kept")
    assert connects("edge", address), "a proxy that resolved the name once must reach the new task"


def pulled_image():
    """The image has a volume, and opens only the second of its ports."""
    registry = ctl("registry login --with buildah").split()[-1]
    ctl("repository create wiki")
    run(f"buildah push localhost/lab/blog docker://{registry}/wiki:1")
    project("wiki", {"compose.yaml": PULLED, ".env": f"IMAGE={registry}/wiki:1\nVERSION=one\n"})
    contains(ctl("up"), "/www gets a new volume")
    ctl("exec wiki-app -- touch /www/page")
    edit(".env", "=one", "=two")
    assert [rollout["service"] for rollout in query("up")["rollouts"]] == ["wiki-app"]
    ctl("exec wiki-app -- ls /www/page")
    edit(".env", "wiki:1", "wiki:missing")
    contains(ctl("up --dry-run -v"), "warning: cannot read the image", '"containerPath": "/www"')
    ctl("secret set wiki/env/LATER", stdin="value")
    contains(ctl("down --volumes --yes"), "wiki/env/LATER", "wiki_app_www")


base_image()
for place, host in enumerate(HOSTS[:2]):
    ctl(f"instance set {host['instance']} place={place}")
project("lab", {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE, "conf/app.conf": "a=1\n", "token.txt": "s3cret\n"})
project("lab", {"Dockerfile.blog": "FROM localhost/base\nVOLUME /www\n", "empty/.keep": ""})
os.chown("empty", 2000, 2000)
assert "left out" not in (output := ctl("up --builder buildah")), output
for step in (networks, ports, container, redeployment):
    step()
external = "{services: {a: {image: a, volumes: [old:/a]}}, volumes: {old: {external: true}}}"
contains(ctl("apply -", stdin=f"---\n{external}", code=1), "external volume old not found")
ctl("down --volumes --yes")
pulled_image()
