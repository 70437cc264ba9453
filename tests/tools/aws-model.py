#!/usr/bin/env python3
"""Writes what AWS's services take, out of botocore's model: names of operations and of the members of their requests.

    pip install --no-deps --target DIRECTORY botocore==VERSION
    PYTHONPATH=DIRECTORY tests/tools/aws-model.py > controlplane/project/src/terraform/model.json

docs/reference/aws-compatibility.md compares it with what Roadstead serves. Of Amazon EC2 only operations on what is there have their members.
"""

import json
import re

import botocore
from botocore.loaders import Loader

SERVICES = {
    "ecs": "ecs",
    "iam": "iam",
    "sts": "sts",
    "logs": "logs",
    "secretsmanager": "secretsmanager",
    "ssm": "ssm",
    "acm": "acm",
    "elbv2": "elasticloadbalancing",
    "ec2": "ec2",
    "ecr": "ecr",
    "application-autoscaling": "application-autoscaling",
    "cloudwatch": "monitoring",
    "servicediscovery": "servicediscovery",
    "route53": "route53",
    "autoscaling": "autoscaling",
    "codedeploy": "codedeploy",
    "wafv2": "wafv2",
    "kms": "kms",
    "sns": "sns",
    "events": "events",
    "scheduler": "scheduler",
    "efs": "elasticfilesystem",
    "cloudformation": "cloudformation",
}
# Systems Manager has many services in one.
OF_SSM = re.compile("Parameter|^(AddTagsToResource|RemoveTagsFromResource|ListTagsForResource)$")
OF_EC2 = re.compile(
    "VpcPeeringConnection|DhcpOptions|ManagedPrefixList|"
    "NatGatewayAddress$|^DescribeVpcEndpointServices$|"
    "SecurityGroup|^[A-Z][a-z]+(Vpc|Subnet|Route|RouteTable|NetworkAcl|(EgressOnly)?InternetGateway|NatGateway|Address|VpcEndpoint|KeyPair"
    "|LaunchTemplate|FlowLog|Tag)(e?s)?(Attribute|CidrBlock|Association|Entry|Versions?)?$"
    "|^Describe(Regions|AvailabilityZones|Images|Instances|PrefixLists|NetworkInterfaces|VpnGateways)$"
)


def members(model, name, inside=()):
    """Returns the paths of all members of a structure as they stand in requests."""
    shape = model["shapes"][name]
    if name in inside:
        return []
    # WAF's statements nest, and have thousands of paths.
    if name == "Statement":
        return [""]
    if shape["type"] == "list":
        return [f"[]{path}" for path in members(model, shape["member"]["shape"], inside) or [""]]
    if shape["type"] != "structure":
        return [""]
    paths = []
    for member, value in shape["members"].items():
        if model["metadata"]["protocol"] == "ec2":
            location = value.get("locationName", member)
            member = value.get("queryName", location[0].upper() + location[1:])
        elif model["metadata"]["protocol"] == "rest-xml":
            member = value.get("locationName", member)
        below = members(model, value["shape"], (*inside, name))
        paths += [member + (f".{path}" if path and not path.startswith("[") else path) for path in below]
    return paths


def main():
    print(f'{{"botocore": "{botocore.__version__}", "services": {{')
    for at, (directory, service) in enumerate(SERVICES.items()):
        model = Loader().load_service_model(directory, "service-2")
        print(f'{"," if at else ""}"{service}": {{')
        lines = []
        for operation, value in sorted(model["operations"].items()):
            wanted = {"ssm": OF_SSM, "ec2": OF_EC2}.get(service)
            if wanted and not wanted.search(operation):
                continue
            paths = members(model, value["input"]["shape"]) if "input" in value else []
            lines.append(f"{json.dumps(operation)}: {json.dumps([path for path in paths if path])}")
        print(",\n".join(lines) + "}")
    print("}}")


main()
