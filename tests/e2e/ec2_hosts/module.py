"""Applies the Terraform module in packaging/ec2 to moto."""

import base64
import json
import os
import shutil
import subprocess
import threading
from pathlib import Path

import boto3
import cloud
from botocore.exceptions import ClientError
from cloud import ACCOUNT, REGION, client
from moto.autoscaling.models import LifecycleHook
from moto.autoscaling.responses import AutoScalingResponse
from moto.ec2.models.instances import Instance
from moto.ssm.responses import SimpleSystemManagerResponse

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[2]
GROUP = "roadstead-agents"
AUTHORITY, TOKEN = "/roadstead/roadstead/authority", "/roadstead/roadstead/server-token"
METADATA_HOST, METADATA_PORT = "127.0.0.2", 8169

# moto would check these services' requests against the resource "*".
SimpleSystemManagerResponse._determine_resource = lambda self: f"arn:aws:ssm:{REGION}:{ACCOUNT}:parameter{self._get_param('Name')}"
AutoScalingResponse._determine_resource = lambda self: (
    f"arn:aws:autoscaling:{REGION}:{ACCOUNT}:autoScalingGroup:id:autoScalingGroupName/{self._get_param('AutoScalingGroupName')}"
)
# moto gives every hook example ARNs, which Terraform would plan to remove.
LifecycleHook.role_arn = LifecycleHook.notification_target_arn = property(lambda _: None, lambda *_: None)


def terminate_and_detach(instance, terminate=Instance.terminate):
    """EC2 detaches the interfaces of a terminated instance, and moto does not."""
    state = terminate(instance)
    for interface in instance.nics.values():
        interface.instance, interface.attachment_id, interface.status = None, None, "available"
    return state


Instance.terminate = terminate_and_detach


class Moto(cloud.Moto):
    """Serves one request at a time across listeners, because the switch for policy checks is global."""

    lock = threading.Lock()

    def respond(self, environ, start_response):
        with self.lock:
            return super().respond(environ, start_response)


def run(*command, code=0, **options):
    result = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False, **options)
    assert code in (None, result.returncode), f"{command} exited with code {result.returncode}:\n{result.stdout[-9000:]}{result.stderr}"
    return " ".join(result.stderr.split()) if code else result.stdout


class Deployment:
    def __init__(self, **inputs):
        ec2 = client("ec2")
        vpc = ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"]
        subnets = [ec2.create_subnet(VpcId=vpc, CidrBlock=f"10.0.{index}.0/24", AvailabilityZone=REGION + zone) for index, zone in enumerate("abc")]
        self.images = [image["ImageId"] for image in ec2.describe_images(Owners=["amazon"])["Images"]]
        self.inputs = {
            "ami_id": self.images[0],
            "backup": None,
            "ecr_repository_arns": [],
            "identity_certificate": cloud.certificate(),
            "listener_ports": [80],
            "metadata_address": f"{METADATA_HOST}:{METADATA_PORT}",
            "min_agents": 1,
            "package_sha256": "0" * 64,
            "package_url": "http://127.0.0.1:8000/roadstead.deb",
            "subnet_ids": [subnet["Subnet"]["SubnetId"] for subnet in subnets],
            "task_role_arns": [],
            **inputs,
        }
        shutil.copytree(REPOSITORY / "packaging/ec2", "ec2")
        shutil.copy(HERE / "module.tf", ".")
        self.terraform("init")

    def terraform(self, line, code=0, **changes):
        Path("terraform.tfvars.json").write_text(json.dumps({"inputs": {**self.inputs, **changes}}))
        script = '. "$0" && exec terraform "$@"'
        environment = {**os.environ, "AWS_ENDPOINT_URL": cloud.ENDPOINT}
        return run("bash", "-c", script, HERE.parent / "aws_clients/terraform_setup.sh", *line.split(), code=code, env=environment)

    def apply(self, flags="", **changes):
        self.terraform(f"apply -auto-approve {flags}", **changes)
        return json.loads(self.terraform("output -json module"))


def group():
    return client("autoscaling").describe_auto_scaling_groups(AutoScalingGroupNames=[GROUP])["AutoScalingGroups"][0]


def launch_template():
    versions = client("ec2").describe_launch_template_versions(LaunchTemplateName="roadstead-agent", Versions=[group()["LaunchTemplate"]["Version"]])
    return versions["LaunchTemplateVersions"][0]["LaunchTemplateData"]


def user_data(instance):
    return base64.b64decode(client("ec2").describe_instance_attribute(InstanceId=instance, Attribute="userData")["UserData"]["Value"]).decode()


def role_keys(role):
    return client("sts").assume_role(RoleArn=f"arn:aws:iam::{ACCOUNT}:role/roadstead-{role}", RoleSessionName="instance")["Credentials"]


def is_allowed(role, service, operation, **arguments):
    keys = role_keys(role)
    session = boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"], REGION)
    try:
        getattr(session.client(service, endpoint_url=cloud.ENDPOINT), operation)(**arguments)
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, error
        return False
    return True


def check_invalid_inputs(deployment):
    invalid = {
        "backup": {"bucket": "backups", "recipient": "AGE-SECRET-KEY-1"},
        "identity_certificate": cloud.certificate() + Path("aws.key").read_text(),
        "listener_ports": [7443],
        "min_agents": 11,
        "package_sha256": "abc",
        "package_url": "https://user:password@127.0.0.1/roadstead.deb",
        "task_role_arns": ["*"],
    }
    errors = deployment.terraform("plan", code=1, **invalid)
    assert errors.count("Invalid value for variable") == len(invalid), errors


def check_hosts(outputs):
    ec2, servers, template = client("ec2"), outputs["server_instance_ids"], launch_template()
    instances = [reservation["Instances"][0] for reservation in ec2.describe_instances(InstanceIds=servers)["Reservations"]]
    assert len({instance["SubnetId"] for instance in instances}) == 3
    for host in [*instances, template]:
        assert (host["MetadataOptions"]["HttpTokens"], host["MetadataOptions"]["HttpPutResponseHopLimit"]) == ("required", 1)
    volumes = ec2.describe_volumes(Filters=[{"Name": "attachment.instance-id", "Values": servers}])["Volumes"]
    assert [disk["Encrypted"] for disk in [*volumes, template["BlockDeviceMappings"][0]["Ebs"]]] == [True] * 4
    rules = ec2.describe_security_group_rules(Filters=[{"Name": "group-id", "Values": list(outputs["security_group_ids"].values())}])["SecurityGroupRules"]
    assert [rule["ToPort"] for rule in rules if not rule["IsEgress"] and rule.get("CidrIpv4") == "0.0.0.0/0"] == [80]
    internal = [rule["ReferencedGroupInfo"]["GroupId"] for rule in rules if rule.get("ToPort") == 8081]
    assert internal == [outputs["security_group_ids"]["agent"]], rules
    for instance in [servers[0], group()["Instances"][0]["InstanceId"]]:
        assert 0 < len(user_data(instance).encode()) < 16 << 10


def check_permissions(task_role):
    assert is_allowed("server", "ssm", "put_parameter", Name=AUTHORITY, Value="digest", Type="String", Overwrite=True)
    assert is_allowed("server", "ssm", "put_parameter", Name=TOKEN, Value="a secret token", Type="SecureString")
    assert is_allowed("agent", "ssm", "get_parameter", Name=AUTHORITY)
    assert not is_allowed("agent", "ssm", "get_parameter", Name=TOKEN)
    assert not is_allowed("agent", "ssm", "put_parameter", Name=AUTHORITY, Value="pending", Type="String", Overwrite=True)
    assert is_allowed("agent", "ecr", "get_authorization_token")
    assert is_allowed("server", "sts", "assume_role", RoleArn=task_role, RoleSessionName="task")
    assert not is_allowed("agent", "sts", "assume_role", RoleArn=task_role, RoleSessionName="task")
    assert not is_allowed("server", "sts", "assume_role", RoleArn=cloud.role("unlisted", "s3:*"), RoleSessionName="task")
    assert is_allowed("server", "autoscaling", "set_desired_capacity", AutoScalingGroupName=GROUP, DesiredCapacity=3)
    assert not is_allowed("server", "autoscaling", "set_desired_capacity", AutoScalingGroupName="other", DesiredCapacity=3)


def main():
    Moto()
    task_role = cloud.role("web", "s3:GetObject")
    deployment = Deployment(task_role_arns=[task_role], ecr_repository_arns=[f"arn:aws:ecr:{REGION}:{ACCOUNT}:repository/web"])
    deployment.terraform("fmt -check -diff -recursive")
    deployment.terraform("validate")
    check_invalid_inputs(deployment)
    outputs = deployment.apply()
    check_hosts(outputs)
    # This also changes the parameters and the desired capacity, as the servers do.
    check_permissions(task_role)
    deployment.terraform("plan -detailed-exitcode")

    changes = {"ami_id": deployment.images[1], "package_sha256": "1" * 64, "subnet_ids": deployment.inputs["subnet_ids"][::-1]}
    assert deployment.apply(**changes) == outputs
    assert "0" * 64 in user_data(outputs["server_instance_ids"][0])
    assert (launch_template()["ImageId"], group()["DesiredCapacity"]) == (changes["ami_id"], 3)
    assert "a secret token" not in Path("terraform.tfstate").read_text()

    replaced = deployment.apply("-replace=module.roadstead.aws_instance.server[0]", **changes)
    assert (replaced["server_addresses"], replaced["server_instance_ids"][1:]) == (outputs["server_addresses"], outputs["server_instance_ids"][1:])
    assert "1" * 64 in user_data(replaced["server_instance_ids"][0])
    assert client("ssm").get_parameter(Name=AUTHORITY)["Parameter"]["Value"] == "digest"

    deployment.terraform("destroy -auto-approve", **changes)
    servers = client("ec2").describe_instances(InstanceIds=replaced["server_instance_ids"])["Reservations"]
    assert [server["Instances"][0]["State"]["Name"] for server in servers] == ["terminated"] * 3
    # moto ignores ForceDelete, and leaves the group's protected instances running.
    assert not client("autoscaling").describe_auto_scaling_groups()["AutoScalingGroups"]
    assert not client("ssm").get_parameters(Names=[AUTHORITY])["Parameters"]
