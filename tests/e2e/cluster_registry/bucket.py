"""Blobs move from the servers' disks to SeaweedFS, and are pushed, pulled and collected there. Backups go there too."""
import json
import os

import boto3
from testkit import seaweedfs
import oci
from oci import ADDRESS, Registry, busybox, ctl, digest, eventually, layer

KEY = {"accessKeyId": "roadstead", "secretAccessKey": "a test's own"}


def back_up(s3, address):
    def names():
        return sorted(one["Key"] for one in s3.list_objects_v2(Bucket="other").get("Contents", []))

    ctl(f"backup schedule --every 2s --keep 2 --to http://{address}/other --bucket-secret bucket --passphrase-file -", "words")
    eventually("a backup", names)
    first = names()[0]
    eventually("the end of the oldest backup", lambda: first not in names())
    ctl("backup schedule --off")
    s3.download_file("other", names()[-1], "backup")
    assert "is intact" in ctl("backup verify backup --passphrase-file -", "words")


def move():
    def has(content):
        return any(digest(content)[7:] in one["Key"] for one in s3.list_objects_v2(Bucket="images")["Contents"])

    registry, address = Registry(), f"{oci.SERVERS[0].address}:9000"
    before, after = (layer({"data": os.urandom(20 << 20)}) for _ in range(2))
    ctl("repository create app")
    registry.push("app", "before", busybox(), before)
    s3 = boto3.client("s3", endpoint_url=f"http://{address}", aws_access_key_id=KEY["accessKeyId"], aws_secret_access_key=KEY["secretAccessKey"])
    with seaweedfs.serving("bucket", KEY["accessKeyId"], KEY["secretAccessKey"]):
        ctl("secret set bucket --file -", json.dumps(KEY))
        setting = f"registry update --repair-after 2s --bucket-secret bucket --bucket http://{address}"
        oci.refused(f"{setting}/{seaweedfs.MISSING_BUCKET}", "cannot be used")
        for name in "images", "other":
            s3.create_bucket(Bucket=name)
        ctl(f"{setting}/images")
        eventually("empty disks", lambda: registry.pull("app", "before") and not oci.files())
        registry.push("app", "after", busybox(), after)
        assert has(before) and has(after) and not oci.files()
        assert registry.ask(206, "GET", f"app/blobs/{digest(after)}", Range="bytes=9000-9999").body == after[9000:10000]
        oci.once(f"{ADDRESS}/app:after")
        oci.refused(f"{setting}/other", "no other bucket")
        ctl("repository delete-image app:before")
        ctl("registry update --grace-period 2s")
        eventually("the collection", lambda: not has(before))
        registry.pull("app", "after")
        back_up(s3, address)
    # The host has the image, and needs no bucket to start it again.
    oci.once(f"{ADDRESS}/app:after")
    eventually("a warning", lambda: any("the bucket" in ctl(f"status --endpoint unix:{one.directory}/server.sock") for one in oci.SERVERS))
