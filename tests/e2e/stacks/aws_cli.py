"""`aws cloudformation package` and `deploy` with a nested stack, bindings from a mock of AWS, and the types against AWS's schemas."""

import json
import re
import subprocess
from pathlib import Path

import boto3
from botocore.exceptions import ClientError
from cfnlint.schema import PROVIDER_SCHEMA_MANAGER
from harness import ROOT, cloudformation, output, run, stack
from testkit import eventually

CHILD = """\ufeffParameters:
  Greeting: {Type: String}
Resources:
  Value: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: !Ref Greeting}}
Outputs:
  Value: {Value: !GetAtt Value.Value}
"""
PARENT = """
Parameters:
  Greeting: {Type: String}
Resources:
  Child: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: child.yaml, Parameters: {Greeting: !Ref Greeting}}}
Outputs:
  Value: {Value: !GetAtt Child.Outputs.Value}
"""
MIXED = {
    "Resources": {
        "Queue": {"Type": "AWS::SQS::Queue"},
        "Role": {
            "Type": "AWS::IAM::Role",
            "Properties": {
                "Path": "/app/",
                "AssumeRolePolicyDocument": {
                    "Version": "2012-10-17",
                    "Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ecs-tasks.amazonaws.com"}}],
                },
                "Policies": [
                    {
                        "PolicyName": "queue",
                        "PolicyDocument": {
                            "Version": "2012-10-17",
                            "Statement": [{"Effect": "Allow", "Action": "sqs:*", "Resource": {"Fn::GetAtt": ["Queue", "Arn"]}}],
                        },
                    }
                ],
            },
        },
        "Definition": {
            "Type": "AWS::ECS::TaskDefinition",
            "Properties": {
                "Family": "worker",
                "TaskRoleArn": {"Fn::GetAtt": ["Role", "Arn"]},
                "ContainerDefinitions": [{"Name": "worker", "Image": "sample:v1", "Memory": 64}],
            },
        },
        "Database": {
            "Type": "AWS::RDS::DBInstance",
            "Properties": {"Engine": "postgres", "DBInstanceClass": "db.t3.micro", "AllocatedStorage": "20", "MasterUsername": "app"},
        },
    },
    "Outputs": {
        "Queue": {"Value": {"Fn::GetAtt": ["Queue", "Arn"]}},
        "Role": {"Value": {"Fn::GetAtt": ["Role", "Arn"]}},
        "Database": {"Value": {"Fn::GetAtt": ["Database", "Endpoint.Address"]}},
    },
}
REPLACEMENTS = ("createOnlyProperties", "conditionalCreateOnlyProperties")
# AWS replaces a resource for these, and Roadstead changes it in place.
IN_PLACE = {
    "AWS::EC2::SubnetNetworkAclAssociation": {"NetworkAclId"},
    "AWS::EC2::SubnetRouteTableAssociation": {"RouteTableId"},
    "AWS::EC2::VPCGatewayAttachment": {"VpcId"},
    "AWS::ECS::ExpressGatewayService": {"Tags"},
}
# The schemas do not list these as replacing. Roadstead's API cannot change them, and their resources hold no data.
REPLACING = {
    "AWS::CertificateManager::Certificate": {"ValidationMethod"},
    "AWS::ServiceDiscovery::Service": {"DnsConfig/NamespaceId"},
}
# The schemas have a default for these that is not Roadstead's, or that does not apply when a template removes the property.
OTHER_DEFAULTS = {
    "AWS::ECS::ExpressGatewayService": {"HealthCheckPath"},
    "AWS::ECS::Service": {"AvailabilityZoneRebalancing"},
    "AWS::KMS::Key": {"KeyPolicy"},
}


def nested_stack():
    Path("child.yaml").write_text(CHILD)
    Path("parent.yaml").write_text(PARENT)
    deploy = "aws cloudformation deploy --stack-name nested --template-file packaged.yaml --s3-bucket artifacts --s3-prefix 'a b'"

    run("aws cloudformation package --template-file parent.yaml --s3-bucket artifacts --output-template-file packaged.yaml")
    run(f"{deploy} --parameter-overrides 'Greeting=<grüß & \"hello\">'")
    assert output("nested", "Value") == '<grüß & "hello">'
    assert "No changes to deploy" in run(f"{deploy} --no-fail-on-empty-changeset")
    run(f"{deploy} --parameter-overrides Greeting=again")
    assert output("nested", "Value") == "again"

    assert "Roadstead does not serve s3" in run("aws s3 cp parent.yaml s3://artifacts/report.yaml", code=1)
    try:
        cloudformation.create_stack(StackName="nested", TemplateBody=CHILD)
        raise AssertionError("the stack was created twice")
    except ClientError as error:
        assert isinstance(error, cloudformation.exceptions.AlreadyExistsException), error

    identifier = stack("nested")["StackId"]
    run("aws cloudformation delete-stack --stack-name nested")
    eventually(lambda: stack(identifier)["StackStatus"] == "DELETE_COMPLETE", 120, description="the deletion")
    assert not cloudformation.describe_stacks()["Stacks"]


def bindings():
    endpoint = "http://127.0.0.1:5000"
    Path("mixed.json").write_text(json.dumps(MIXED))
    deploy = "aws cloudformation deploy --stack-name mixed --template-file mixed.json --capabilities CAPABILITY_IAM"

    with subprocess.Popen(["moto_server", "--port", "5000"], stderr=subprocess.DEVNULL) as mock:
        try:
            eventually(lambda: run(f"curl --silent --output /dev/null {endpoint} && echo up", code=None), 120, description="the mock")
            aws = boto3.client("cloudformation", endpoint_url=endpoint)
            aws.create_stack(StackName="mixed", TemplateBody=json.dumps(MIXED), Capabilities=["CAPABILITY_IAM"])
            expected = aws.describe_stacks(StackName="mixed")["Stacks"][0]["Outputs"]

            assert "Queue (AWS::SQS::Queue)" in run(deploy, code=255)
            run(f"ctl stack bind mixed --from-aws --source-endpoint {endpoint}")
        finally:
            mock.kill()

    run(deploy)
    for entry in expected:
        assert output("mixed", entry["OutputKey"]) == entry["OutputValue"], (entry, stack("mixed")["Outputs"])
    assert "Role" in run("ctl stack bindings mixed")
    assert not boto3.client("iam").list_roles(PathPrefix="/app/")["Roles"]


def read_cell(cell):
    """Returns the properties in a cell of the reference, with their defaults."""
    entries = (entry.partition(" ") for entry in cell.split(", ") if entry)
    return {name.replace(".", "/"): json.loads(default.strip("`") or "null") for name, _, default in entries}


def schemas():
    faults = []
    page = (ROOT / "docs/reference/cloudformation.md").read_text()
    rows = re.findall(r"^\| `(AWS::\S+)` \| (.*) \| (.*) \| (.*) \| (.*) \|$", page, re.MULTILINE)
    assert len(rows) > 60

    for name, *cells, attributes in rows:
        replacing, unchangeable, updatable = map(read_cell, cells)
        conditional = {path.removesuffix("†") for path in replacing if path.endswith("†")}
        defaults = {path.removesuffix("†"): default for path, default in (replacing | unchangeable | updatable).items()}
        replacing = {path for path in replacing if not path.endswith("†")}

        schema = PROVIDER_SCHEMA_MANAGER.get_resource_schema("us-east-1", name).schema
        properties = schema["properties"]
        always, sometimes = ({path.removeprefix("/properties/") for path in schema.get(kind, [])} for kind in REPLACEMENTS)
        known = set(PROVIDER_SCHEMA_MANAGER.get_type_getatts(name, "us-east-1")) | {"Outputs.*"}
        other_defaults = {path for path, default in defaults.items() if properties.get(path, {}).get("default", default) != default}

        differences = {
            "unknown properties": {path.split("/")[0] for path in defaults} - set(properties),
            "unknown attributes": set(filter(None, attributes.split(", "))) - known - set(properties),
            "should replace": ((set(defaults) - replacing) & always) - IN_PLACE.get(name, set()),
            "should not always replace": replacing - always - REPLACING.get(name, set()),
            "should never replace": conditional - sometimes,
            "other defaults": other_defaults - OTHER_DEFAULTS.get(name, set()),
        }
        faults += [f"{name}: {kind}: {sorted(names)}" for kind, names in differences.items() if names]
    assert not faults, "\n".join(faults)


nested_stack()
bindings()
schemas()
