"""Two Compose services that share volumes move together, and fail over from snapshots in a bucket."""

import json
import os

import boto3
from cluster import (
    fault,
    host_of,
    import_busybox,
    only_on,
    shell,
    step,
    volume,
    wait_for_agent,
    wait_for_health,
)
from harness import HOSTS, ROOT, project
from testkit import contains, ctl, eventually, query, run, seaweedfs

COMPOSE = """
services:
  db: {image: "busybox:1", command: sleep 1d, init: true, volumes: ["tables:/tables", "wal:/wal"]}
  archiver: {image: "busybox:1", command: sleep 1d, init: true, volumes: ["wal:/wal:ro"]}
volumes:
  tables: {labels: {roadstead.snapshot-every: 15m}}
  wal:
"""
USER, PASSWORD, ENDPOINT = "snapshots", "correct-horse", f"http://{HOSTS[0]['address']}:9000"
os.environ.update(AWS_ACCESS_KEY_ID=USER, AWS_SECRET_ACCESS_KEY=PASSWORD)

import_busybox()
project("shop", {"compose.yaml": COMPOSE})
only_on(0, lambda: ctl("up"))
tables, wal = (listed["name"] for listed in query("volume list")["volumes"])
assert query(f"volume configure {tables}")["settings"]["snapshot-every"] == "15m"
shell("echo row >/tables/1; echo record >/wal/1", "shop-db")

step("the services follow their volumes, also at the next `ctl up`")
contains(ctl(f"volume move {wal}"), "archiver restarts", "db restarts")
ctl("up")
assert (host_of(tables), host_of(wal), shell("cat /wal/1", "shop-archiver")) == (1, 1, "record")

step("`ctl up` waits for a service that was scaled to zero")
ctl("service update shop-db --desired-count 0")
eventually(lambda: not volume(tables).get("taskArns"))
assert "not ready" not in ctl("up")
assert shell("cat /tables/1", "shop-db") == "row"

with seaweedfs.serving(ROOT / "bucket", USER, PASSWORD):
    step("both volumes are snapshotted at the same moment")
    s3 = boto3.client("s3", endpoint_url=ENDPOINT, region_name="us-east-1")
    ctl("secret set key", stdin=json.dumps({"accessKeyId": USER, "secretAccessKey": PASSWORD}))
    contains(ctl(f"volume bucket {ENDPOINT}/{seaweedfs.MISSING_BUCKET} --secret key", code=1), "cannot be used")
    s3.create_bucket(Bucket="volumes")
    ctl(f"volume bucket {ENDPOINT}/volumes --secret key")
    first, second = query(f"volume snapshot {tables}")["snapshots"]
    assert first["takenAt"] == second["takenAt"] and first["location"] == f"bucket {ENDPOINT}/volumes"
    [repository] = (found for found in query(f"volume repositories {tables}")["repositories"] if found["path"].startswith("s3:"))
    run(f"env RESTIC_PASSWORD={repository['password']} restic --no-cache -r {repository['path']} check --read-data")

    step("they fail over together")
    fault("power_off", 1)
    wait_for_health("down", tables)
    ctl(f"volume failover {tables} --yes")
    assert shell("cat /tables/1 /wal/1", "shop-db") == "row\nrecord"
    fault("power_on", 1)
    wait_for_agent(1)

    step("deleting them empties the bucket")
    ctl("down --volumes --yes")
    assert s3.list_objects_v2(Bucket="volumes")["KeyCount"] > 0
    for deleted in query("volume list")["deletedVolumes"]:
        ctl(f"volume delete {deleted['name']} --purge --yes")
    eventually(lambda: s3.list_objects_v2(Bucket="volumes")["KeyCount"] == 0)
