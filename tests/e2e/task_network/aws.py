"""Security groups and Cloud Map, by AWS's SDK. The first argument names a step, which prints what it has made."""

import json
import os
import sys

import boto3


def client(name):
    return boto3.client(name, endpoint_url=os.environ["AWS_ENDPOINT_URL"])


def port_8080(group):
    return [{"IpProtocol": "tcp", "FromPort": 8080, "ToPort": 8080, "UserIdGroupPairs": [{"GroupId": group}]}]


def create():
    """Anyone may connect to the load balancer, the load balancer to web, and web to the database."""
    ec2, cloud_map = client("ec2"), client("servicediscovery")
    made = {name: ec2.create_security_group(GroupName=name, Description=name)["GroupId"] for name in ["front", "web", "db"]}
    anyone = [{"IpProtocol": "tcp", "FromPort": 80, "ToPort": 80, "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}]
    ec2.authorize_security_group_ingress(GroupId=made["front"], IpPermissions=anyone)
    ec2.authorize_security_group_ingress(GroupId=made["web"], IpPermissions=port_8080(made["front"]))
    ec2.authorize_security_group_ingress(GroupId=made["db"], IpPermissions=port_8080(made["web"]))
    operation = cloud_map.create_private_dns_namespace(Name="shop.local", Vpc="vpc-1")["OperationId"]
    namespace = cloud_map.get_operation(OperationId=operation)["Operation"]["Targets"]["NAMESPACE"]
    records = {"DnsRecords": [{"Type": kind, "TTL": 60} for kind in ["A", "SRV"]]}
    for name in ["orders", "legacy"]:
        made[name] = cloud_map.create_service(Name=name, NamespaceId=namespace, DnsConfig=records)["Service"]["Arn"]
    client("ecs").update_cluster(cluster="default", serviceConnectDefaults={"namespace": "mesh"})
    return made


def instances(arn):
    return client("servicediscovery").list_instances(ServiceId=arn.split("/")[-1])["Instances"]


def ingress(verb, group, source):
    ranges = [{"CidrIp": source}]
    kinds = [("tcp", 8000, 8090), ("udp", 53, 53), ("icmp", 8, -1), ("47", -1, -1)]
    rules = [{"IpProtocol": protocol, "FromPort": first, "ToPort": last, "IpRanges": ranges} for protocol, first, last in kinds]
    getattr(client("ec2"), f"{verb}_security_group_ingress")(GroupId=group, IpPermissions=rules)


def only_to(group, other):
    ec2 = client("ec2")
    ec2.authorize_security_group_egress(GroupId=group, IpPermissions=port_8080(other))
    ec2.revoke_security_group_egress(GroupId=group, IpPermissions=[{"IpProtocol": "-1", "IpRanges": [{"CidrIp": "0.0.0.0/0"}]}])


print(json.dumps(globals()[sys.argv[1]](*sys.argv[2:])))
