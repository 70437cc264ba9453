"""What hosts do with their instance identity and their instance role."""

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

import boto3
import cloud
import cluster
from cloud import metadata
from cluster import attempt, ctl, fails, join_command
from testkit import eventually


def join():
    cloud.Moto()
    (first, second, third), (stranger,) = cloud.group("agents", 3), cloud.group("others", 1)
    with cluster.server(metadata(role_arn=cloud.role("server", "autoscaling:DescribeAutoScalingInstances"))):
        fails(join_command(metadata(first)), "joining by instance identity is off")
        fails(f"setting set ec2-join-groups {cloud.ACCOUNT}/agents", "requires ec2-certificates")
        fails("setting set ec2-certificates text", "RSA-2048 certificate")
        cluster.allow("agents")
        fails("setting set ec2-join-groups agents", "ACCOUNT/NAME")

        fails(join_command(metadata(first, signer="other")), "does not have a valid signature")
        fails(join_command(metadata(first, accountId="999999999999")), "account 999999999999 is not in")
        fails(join_command(metadata(first, pendingTime=cloud.timestamp(-61))), "more than an hour ago")
        fails(join_command(metadata(stranger)), "the group others")
        fails(join_command(metadata("i-0123456789abcdef0")), "not in an Auto Scaling group")
        fails(join_command("127.0.0.1:9"), "cannot read EC2 instance metadata at 127.0.0.1:9")

        ctl(join_command(metadata(first)))
        # The same host may retry.
        ctl(join_command(metadata(first)))
        assert f"instance/{first}" in ctl("audit -o json")
        address = metadata(second)
        with ThreadPoolExecutor() as pool:
            results = list(pool.map(attempt, [join_command(address, f"race{number}") for number in range(4)]))
        assert sum(result.returncode == 0 for result in results) == 1, results

    with cluster.server(metadata(role_arn=f"arn:aws:iam::{cloud.ACCOUNT}:role/server")):
        fails(join_command(metadata(first), "copy"), "has already joined")
    with cluster.server(metadata(role_arn=cloud.role("powerless", "s3:GetObject"))):
        fails(join_command(metadata(third), "third"), "cannot look up the group", "autoscaling:DescribeAutoScalingInstances")


def back_up():
    """MinIO verifies session tokens and checksums."""
    url, user, password = "http://127.0.0.1:9000", "roadstead", "a test's own"
    s3, sts = (boto3.client(name, "us-east-1", endpoint_url=url, aws_access_key_id=user, aws_secret_access_key=password) for name in ["s3", "sts"])
    variables = {"MINIO_ROOT_USER": user, "MINIO_ROOT_PASSWORD": password, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}

    def is_ready(_log):
        return subprocess.call(["curl", "-sf", f"{url}/minio/health/cluster"]) == 0

    def backups():
        return sorted((item["Key"], item["Size"]) for item in s3.list_objects_v2(Bucket="locked").get("Contents", []))

    with cluster.running("minio server --address 127.0.0.1:9000 minio", is_ready, **variables):
        s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
        s3.put_object_lock_configuration(Bucket="locked", ObjectLockConfiguration=lock)
        recipient = ctl("backup key backup.key").strip()
        schedule = f"backup schedule --every 3s --keep 2 --to {cloud.require_checksums('127.0.0.1:9000')}/locked --recipient {recipient}"
        with cluster.server():
            fails(schedule, "--bucket-secret", "ec2_metadata")
        keys = sts.assume_role(RoleArn=f"arn:aws:iam::{cloud.ACCOUNT}:role/server", RoleSessionName="server")["Credentials"]
        with cluster.server(metadata(keys=keys)):
            ctl(schedule)
            first = eventually(backups, 90, description="a backup")[0]
            eventually(lambda: first not in backups(), 90, description="the removal of the oldest backup")
            push_large_image()
            ctl(f"{schedule} --registry")
            eventually(lambda: backups()[-1][1] > 9 << 20, 90, description="a backup in several parts")
            ctl("backup schedule --off")
        s3.download_file("locked", backups()[-1][0], "backup")
        assert "is intact" in ctl("backup verify backup --key-file backup.key")
        assert s3.head_object(Bucket="locked", Key=backups()[-1][0])["ObjectLockMode"] == "COMPLIANCE"


def push_large_image():
    with open("data", "wb") as file:
        file.write(os.urandom(10 << 20))
    subprocess.run(["tar", "-cf", "layer.tar", "data"], check=True)
    ctl("repository create large")
    password = json.loads(ctl("registry login -o json"))["password"]
    copy = ["skopeo", "copy", "--quiet", "--dest-tls-verify=false", f"--dest-creds=AWS:{password}"]
    subprocess.run([*copy, "tarball:layer.tar", "docker://127.0.0.1:7480/large:1"], check=True)
