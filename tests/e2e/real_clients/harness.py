"""Points AWS clients at the test's cluster, and runs tasks that mount this machine's programs."""

import contextlib
import hashlib
import io
import json
import os
import platform
import subprocess
import sys
import tarfile
from pathlib import Path

import boto3
from testkit import eventually, query

HERE = Path(__file__).resolve().parent
CLIENTS = Path(sys.prefix).resolve()
IMAGE = "mounted:1"
LOG_GROUP = "/clients"
# Without a health check, a deployment waits 40 seconds for each task.
HEALTH_CHECK = {"command": ["CMD", "busybox", "wget", "-qO-", "http://127.0.0.1:8080/"], "interval": 5}
FOLDERS = {"usr": "/usr", "clients": str(CLIENTS), "scripts": str(HERE)}
VOLUMES = [{"name": name, "host": {"sourcePath": path}} for name, path in FOLDERS.items()]
MOUNTS = [{"sourceVolume": name, "containerPath": path, "readOnly": True} for name, path in FOLDERS.items()]

for variable in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]
os.environ.update(query("aws env"), AWS_EC2_METADATA_DISABLED="true")
os.environ["PATH"] = f"{CLIENTS}/bin:{CLIENTS.parent}/conda/bin:{os.environ['PATH']}"
# The clients are installed without bytecode, and some start dozens of times.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
REGION = os.environ["AWS_REGION"]
ecs, ec2, iam, logs = map(boto3.client, ("ecs", "ec2", "iam", "logs"))


def tar(files, links=()):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, data in files.items():
            entry = tarfile.TarInfo(path)
            entry.size = len(data)
            archive.addfile(entry, io.BytesIO(data))
        for path, target in links:
            entry = tarfile.TarInfo(path)
            entry.type, entry.linkname = tarfile.SYMTYPE, target
            archive.addfile(entry)
    return buffer.getvalue()


def import_image():
    """Imports an image that is empty except for links into /usr."""
    files = {"oci-layout": b'{"imageLayoutVersion":"1.0.0"}'}

    def blob(kind, content):
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        digest = hashlib.sha256(data).hexdigest()
        files[f"blobs/sha256/{digest}"] = data
        return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}", "size": len(data)}

    root = {"etc/passwd": b"root:x:0:0::/tmp:/bin/sh\n", "etc/group": b"root:x:0:\n", "tmp/.keep": b""}
    layer = blob("layer.v1.tar", tar(root, [(name, f"usr/{name}") for name in ("bin", "lib", "lib64")]))
    config = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"Env": [f"PATH={CLIENTS}/bin:/usr/bin:/usr/sbin", "AWS_EC2_METADATA_DISABLED=true"], "WorkingDir": "/tmp"},
        "rootfs": {"type": "layers", "diff_ids": [layer["digest"]]},
    }
    manifest = blob("manifest.v1+json", {"schemaVersion": 2, "config": blob("config.v1+json", config), "layers": [layer]})
    manifest["annotations"] = {"org.opencontainers.image.ref.name": IMAGE}
    files["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [manifest]}).encode()
    agent = Path(os.environ["ROADSTEAD_ENDPOINT"].removeprefix("unix:")).with_name("agent")
    subprocess.run(["ctl", "image", "import", "--data-dir", agent, "-"], input=tar(files), check=True)


def container(command, **fields):
    options = {"awslogs-group": LOG_GROUP, "awslogs-create-group": "true", "awslogs-region": REGION, "awslogs-stream-prefix": "ecs"}
    return {
        "name": "app",
        "image": IMAGE,
        "command": command,
        "memoryReservation": 64,
        "stopTimeout": 2,
        "mountPoints": MOUNTS,
        "logConfiguration": {"logDriver": "awslogs", "options": options},
        **fields,
    }


def python(script):
    """A container that runs a script from the folder in_task."""
    return container(["python", "-u", f"{HERE}/in_task/{script}"])


def web_server(text, **fields):
    """A container that responds with `text` on port 8080."""
    command = ["sh", "-c", f"printf {text} >index.html && exec busybox httpd -f -p 8080"]
    return container(command, portMappings=[{"name": "http", "containerPort": 8080}], healthCheck=HEALTH_CHECK, **fields)


def register(family, definition, volumes=(), **fields):
    response = ecs.register_task_definition(family=family, containerDefinitions=[definition], volumes=[*VOLUMES, *volumes], **fields)
    return response["taskDefinition"]["taskDefinitionArn"]


def task_role(*actions):
    def policy(**statement):
        return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})

    trust = policy(Principal={"Service": "ecs-tasks.amazonaws.com"}, Action="sts:AssumeRole")
    role = iam.create_role(RoleName="app", AssumeRolePolicyDocument=trust)["Role"]
    iam.put_role_policy(RoleName="app", PolicyName="app", PolicyDocument=policy(Action=actions, Resource="*"))
    return role["Arn"]


def network():
    """A network configuration with one subnet, and a new security group that opens port 8080."""
    subnet = ec2.describe_subnets()["Subnets"][-1]
    group = ec2.create_security_group(GroupName="app", Description="app", VpcId=subnet["VpcId"])["GroupId"]
    ec2.authorize_security_group_ingress(GroupId=group, IpProtocol="tcp", FromPort=8080, ToPort=8080, CidrIp="0.0.0.0/0")
    return {"awsvpcConfiguration": {"subnets": [subnet["SubnetId"]], "securityGroups": [group]}}


def describe(arn):
    return ecs.describe_tasks(tasks=[arn])["tasks"][0]


def start(definition, **fields):
    response = ecs.run_task(taskDefinition=definition, **fields)
    assert not response["failures"], response
    return response["tasks"][0]["taskArn"]


def stream(arn):
    return f"ecs/app/{arn.rpartition('/')[2]}"


def messages(group, name):
    try:
        return [event["message"] for event in logs.get_log_events(logGroupName=group, logStreamName=name)["events"]]
    except logs.exceptions.ResourceNotFoundException:
        return []


def wait_for_success(arn):
    """Waits for a task to exit with code 0, and returns its log."""
    eventually(lambda: describe(arn)["lastStatus"] == "STOPPED", 600, description="the task to stop")
    task, lines = describe(arn), messages(LOG_GROUP, stream(arn))
    assert task["containers"][0].get("exitCode") == 0, "\n".join([task["stoppedReason"], *lines])
    return lines


def result(arn):
    """Returns the JSON on the last line of a successful task's log."""
    return json.loads(wait_for_success(arn)[-1])


def wait_until_stable(service):
    def stable():
        deployments = ecs.describe_services(services=[service])["services"][0]["deployments"]
        return [deployment["rolloutState"] for deployment in deployments] == ["COMPLETED"]

    eventually(stable, 180, description=f"service {service} to become stable")


def get(url, host="localhost"):
    """Returns the body of the response, or curl's error."""
    command = ["curl", "-sS", "--max-time", "10", "--header", f"Host: {host}", url]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False).stdout


@contextlib.contextmanager
def running(command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


import_image()
