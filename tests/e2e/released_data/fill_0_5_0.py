"""Creates what release 0.5.0 added. All keys and passwords here are made up."""

import json

import fill
import fill_0_4_0
from fill import IMAGE, TAGS
from installation import Installation, wait_for
from queries import aws

COMPOSE = f"""
name: notes
x-roadstead:
  environments: {{staging: {{}}}}
services:
  app:
    image: {IMAGE}
    command: [/busybox, httpd, -f, -p, "8080", -h, /www]
    stop_grace_period: 1s
    mem_limit: 32m
    labels: {{roadstead.priority: low}}
    x-roadstead: {{host: notes.example, port: 8080, redirect_from: www.notes.example, allow: 203.0.113.0/24, sticky: 1h}}
"""


def everything(host: Installation) -> dict[str, list[str]]:
    """Returns the queries that cannot be derived from the server's lists, by role."""
    queries = fill_0_4_0.everything(host)
    for part in (environments, stack, network):
        queries["server"] += part(host)
    fill.wait_for_web(host)
    queries["lb"].append("https 443 www.notes.example /")
    return queries


def environments(host: Installation) -> list[str]:
    (host.directory / "notes").mkdir()
    (host.directory / "notes/compose.yaml").write_text(COMPOSE)
    for name in ("notes.example", "www.notes.example", "staging.notes.example"):
        fill.create_certificate(host.directory, name)
        host.ctl(f"certificate import --certificate {name}.pem --private-key {name}.key")

    queries = []
    for environment in ("production", "staging"):
        place = f"--project notes --environment {environment}"
        host.ctl(f"up --file notes/compose.yaml --environment {environment}")
        host.ctl(f"env set STAGE={environment} {place}")
        queries += [f"ctl ps {place}", f"ctl releases {place}", f"ctl env {place}"]
    host.ctl("env set --secret PAYMENT_KEY --project notes", "made-up-key")
    return queries


def template(value: str) -> str:
    return json.dumps({
        "Parameters": {"Team": {"Type": "String", "Default": "shop"}},
        "Resources": {"Setting": {"Type": "AWS::SSM::Parameter", "Properties": {"Name": "/stack/setting", "Type": "String", "Value": value}}},
        "Outputs": {"Name": {"Value": {"Ref": "Setting"}, "Export": {"Name": "setting-name"}}},
    })


def stack(host: Installation) -> list[str]:
    name = {"StackName": "settings"}
    host.aws("cloudformation", "create_stack", **name, TemplateBody=template("first"), Tags=TAGS)
    wait_for("the stack", lambda: host.aws("cloudformation", "describe_stacks", **name)["Stacks"][0]["StackStatus"] == "CREATE_COMPLETE")

    change_set = {**name, "ChangeSetName": "pending"}
    host.aws("cloudformation", "create_change_set", **change_set, TemplateBody=template("second"))
    wait_for("the change set", lambda: host.aws("cloudformation", "describe_change_set", **change_set)["Status"] == "CREATE_COMPLETE")

    operations = ("describe_stacks", "describe_stack_resources", "describe_stack_events", "get_template")
    return [
        *(aws("cloudformation", operation, **name) for operation in operations),
        aws("cloudformation", "describe_change_set", **change_set),
        aws("cloudformation", "list_exports"),
    ]


def network(host: Installation) -> list[str]:
    entries = [{"Cidr": "198.51.100.0/24", "Description": "office"}]
    created = host.aws("ec2", "create_managed_prefix_list", PrefixListName="offices", AddressFamily="IPv4", MaxEntries=5, Entries=entries)
    host.aws("ec2", "create_dhcp_options", DhcpConfigurations=[{"Key": "domain-name", "Values": ["shop.example"]}])

    first, second = (host.aws("ec2", "create_vpc", CidrBlock=block)["Vpc"]["VpcId"] for block in ("10.50.0.0/16", "10.51.0.0/16"))
    peering = host.aws("ec2", "create_vpc_peering_connection", VpcId=first, PeerVpcId=second)["VpcPeeringConnection"]
    host.aws("ec2", "accept_vpc_peering_connection", VpcPeeringConnectionId=peering["VpcPeeringConnectionId"])

    return [
        *(aws("ec2", f"describe_{noun}") for noun in ("managed_prefix_lists", "dhcp_options", "vpc_peering_connections")),
        aws("ec2", "get_managed_prefix_list_entries", PrefixListId=created["PrefixList"]["PrefixListId"]),
    ]
