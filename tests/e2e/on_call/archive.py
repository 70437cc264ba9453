"""Old logs move to SeaweedFS and stay searchable. Without the bucket, a search that needs it fails."""

import json

import boto3
from harness import container, run_task
from testkit import contains, ctl, eventually_contains, seaweedfs
from testkit.aws import client

URL, USER, PASSWORD = "http://127.0.0.1:9000", "roadstead", "hunter2hunter2"
s3 = boto3.client("s3", "us-east-1", endpoint_url=URL, aws_access_key_id=USER, aws_secret_access_key=PASSWORD)
client("secretsmanager").create_secret(Name="bucket", SecretString=json.dumps({"accessKeyId": USER, "secretAccessKey": PASSWORD}))
run_task("busy", container("import os\nprint('the first line')\nfor _ in range(20_000): print(os.urandom(500).hex())\nprint('the last line')"))
eventually_contains("ctl logs busy --limit 1", "the last line")

with seaweedfs.serving("bucket", USER, PASSWORD):
    archive = f"log-group archive {URL}/logs --bucket-secret bucket --after 1s"
    contains(ctl(archive.replace("/logs", f"/{seaweedfs.MISSING_BUCKET}"), code=1), "bucket")
    s3.create_bucket(Bucket="logs")
    ctl(archive)
    eventually_contains(lambda: [int(json.loads(ctl("log-group list -o json"))["logGroups"][0].get("archivedBytes", 0)) > 1 << 20], True)
    contains(s3.list_objects_v2(Bucket="logs")["Contents"][0]["Key"], "roadstead/logs/")
    ctl("log-group archive --off")
    contains(ctl("logs busy --filter first"), "the first line")
    contains(ctl("logs busy --query 'stats count(*)'"), "20002")
contains(ctl("logs busy --filter first", code=1), "The search is incomplete")
