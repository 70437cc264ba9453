"""Points CDK, the AWS CLI and boto3 at the test's cluster over HTTPS, and starts a Docker daemon for CDK's assets."""

import atexit
import contextlib
import http.client
import os
import shutil
import subprocess
import threading
import time
from pathlib import Path

import boto3
from testkit import eventually, query

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
MODULES = ROOT / "target/javascript/node_modules"


def run(command, code=0):
    """Runs a command line, and returns both of its outputs. `code=None` accepts any exit code."""
    result = subprocess.run(command, shell=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False)
    assert code in (None, result.returncode), f"`{command}` exited with {result.returncode}:\n{result.stdout[-6000:]}"
    return result.stdout


def start_docker():
    socket = Path.cwd() / "docker.sock"
    os.environ.update(DOCKER_HOST=f"unix://{socket}", DOCKER_BUILDKIT="0")
    options = f"--host unix://{socket} --data-root /etc/docker/data --exec-root /etc/docker/run --pidfile /etc/docker/pid"
    with Path("dockerd.log").open("w") as log:
        daemon = subprocess.Popen(f"dockerd {options} --storage-driver vfs --bridge none --iptables=false".split(), stdout=log, stderr=log)
    atexit.register(lambda: (daemon.terminate(), daemon.wait()))
    eventually(lambda: "Server Version" in run("docker info", code=None), 120, description="Docker")


def write_image(version, command='["/sample-service", "--port", "80"]'):
    """Writes the Docker asset. Its server answers on port 80 with `version`."""
    folder = Path("app")
    if not folder.exists():
        folder.mkdir()
        run(f"strip -o app/sample-service {shutil.which('sample-service')}")
    (folder / "Dockerfile").write_text(f"FROM scratch\nCOPY sample-service /\nENV VERSION={version}\nCMD {command}\n")


def cdk(arguments, code=0):
    began = time.monotonic()
    output = run(f"cdk --app 'node {HERE}/app.cjs' --no-notices --no-color {arguments}", code)
    print(f"{time.monotonic() - began:5.1f} s  cdk {arguments}")
    return output


def stack(name):
    return cloudformation.describe_stacks(StackName=name)["Stacks"][0]


def output(name, part):
    return next(output["OutputValue"] for output in stack(name)["Outputs"] if part in output["OutputKey"])


def events(name):
    return cloudformation.get_paginator("describe_stack_events").paginate(StackName=name).build_full_result()["StackEvents"]


def get(host, port=80):
    """Returns the body of a successful response, or else describes the failure."""
    try:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)) as connection:
            connection.request("GET", "/", headers={"Host": host})
            response = connection.getresponse()
            return response.read().decode() if response.status == 200 else f"failed: status {response.status}"
    except (OSError, http.client.HTTPException) as error:
        return f"failed: {error!r}"


@contextlib.contextmanager
def traffic(host):
    """Sends 20 requests a second, and fails if any of them does."""
    answers, is_over = [], threading.Event()

    def send():
        while not is_over.wait(0.05):
            answers.append(get(host))

    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield answers
    finally:
        is_over.set()
        thread.join()

    failed = [answer for answer in answers if answer.startswith("failed")]
    print(f"{len(failed)} of {len(answers)} requests failed")
    assert answers and not failed, failed[:5]


def inventory():
    """Lists the resources that stacks create."""
    ec2, elb = boto3.client("ec2"), boto3.client("elbv2")
    lists = {
        "ClusterArns": ecs.list_clusters()["clusterArns"],
        "Definitions": ecs.list_task_definitions()["taskDefinitionArns"],
        "Gateways": [gateway for gateway in ec2.describe_nat_gateways()["NatGateways"] if gateway["State"] != "deleted"],
    }
    for call, field in [
        (ec2.describe_vpcs, "Vpcs"),
        (ec2.describe_subnets, "Subnets"),
        (ec2.describe_security_groups, "SecurityGroups"),
        (ec2.describe_route_tables, "RouteTables"),
        (ec2.describe_addresses, "Addresses"),
        (ec2.describe_internet_gateways, "InternetGateways"),
        (elb.describe_load_balancers, "LoadBalancers"),
        (elb.describe_target_groups, "TargetGroups"),
        (boto3.client("iam").list_roles, "Roles"),
        (boto3.client("logs").describe_log_groups, "logGroups"),
        (boto3.client("ecr").describe_repositories, "repositories"),
        (boto3.client("events").list_rules, "Rules"),
        (boto3.client("sns").list_topics, "Topics"),
        (boto3.client("cloudwatch").describe_alarms, "MetricAlarms"),
        (boto3.client("autoscaling").describe_auto_scaling_groups, "AutoScalingGroups"),
        (cloudformation.describe_stacks, "Stacks"),
    ]:
        lists[field] = call()[field]
    return {name: len(items) for name, items in lists.items()}


for variable in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]
os.environ.update(query("aws env"))
os.environ["PATH"] = f"{MODULES}/.bin:{ROOT}/target/python/bin:{os.environ['PATH']}"

Path("/etc/docker").mkdir(exist_ok=True)
run("mount -t tmpfs tmpfs /etc/docker")
start_docker()

# On its own host, `ctl aws env` chooses HTTP. The registry's login installs the certificate authority for the same port.
ADDRESS = subprocess.check_output(["ctl", "registry", "login"], stderr=subprocess.DEVNULL, text=True).strip()
AUTHORITY = f"/etc/docker/certs.d/{ADDRESS}/roadstead.crt"
os.environ.update(
    AWS_ENDPOINT_URL=f"https://{ADDRESS}",
    AWS_REGION="eu-west-1",
    AWS_DEFAULT_REGION="eu-west-1",
    AWS_CA_BUNDLE=AUTHORITY,
    NODE_EXTRA_CA_CERTS=AUTHORITY,
    AWS_EC2_METADATA_DISABLED="true",
    CDK_DISABLE_CLI_TELEMETRY="true",
    JSII_SILENCE_WARNING_DEPRECATED_NODE_VERSION="1",
    NODE_NO_WARNINGS="1",
    NODE_PATH=str(MODULES),
)
cloudformation, ecs = boto3.client("cloudformation"), boto3.client("ecs")
run("ctl setting set load-balancer-domain localhost")
