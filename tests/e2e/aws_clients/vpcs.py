"""Tasks in two VPCs: isolation, rules for ranges, network ACLs, private zones, and services that stay with AWS."""

import json
import subprocess

from answers import watch
from testkit import eventually_contains, try_output
from testkit.aws import client, rejected

ecs, elb, ec2, route53 = client("ecs"), client("elbv2"), client("ec2"), watch(client("route53"))


class Service:
    """One task in a subnet of its own, behind a load balancer in that subnet. A sidecar answers the health checks."""

    def __init__(self, name, vpc, cidr, port, scheme="internet-facing"):
        self.name, self.port = name, port
        self.subnet = ec2.create_subnet(VpcId=vpc, CidrBlock=cidr)["Subnet"]["SubnetId"]
        self.group = ec2.create_security_group(GroupName=name, Description=name, VpcId=vpc)["GroupId"]
        self.admit(cidr)
        [self.balancer] = elb.create_load_balancer(Name=name, Subnets=[self.subnet], Scheme=scheme)["LoadBalancers"]
        assert self.balancer["VpcId"] == vpc, self.balancer
        [targets] = elb.create_target_group(Name=name, Protocol="HTTP", Port=8080, HealthCheckPort="9090")["TargetGroups"]
        forward = {"Type": "forward", "TargetGroupArn": targets["TargetGroupArn"]}
        elb.create_listener(LoadBalancerArn=self.balancer["LoadBalancerArn"], Protocol="HTTP", Port=port, DefaultActions=[forward])
        base = {"image": "sample:v1", "memory": 32}
        app = {**base, "name": "app", "portMappings": [{"containerPort": 8080}], "environment": [{"name": "VERSION", "value": name}]}
        sidecar = {**base, "name": "health", "environment": [{"name": "PORT", "value": "9090"}]}
        ecs.register_task_definition(family=name, networkMode="awsvpc", containerDefinitions=[app, sidecar])
        ecs.create_service(
            serviceName=name,
            taskDefinition=name,
            desiredCount=1,
            networkConfiguration={"awsvpcConfiguration": {"subnets": [self.subnet], "securityGroups": [self.group]}},
            loadBalancers=[{"targetGroupArn": targets["TargetGroupArn"], "containerName": "app", "containerPort": 8080}],
        )

    def admit(self, cidr):
        ec2.authorize_security_group_ingress(GroupId=self.group, IpProtocol="tcp", FromPort=8080, ToPort=9090, CidrIp=cidr)

    def via(self, address):
        return f"curl --silent --include http://127.0.0.1:{self.port}/via/{address}/"

    def reaches(self, other, address=None):
        eventually_contains(self.via(address or f"{other.name}:8080"), f"\n{other.name} ")

    def is_blocked_from(self, address):
        response = try_output(self.via(address))
        assert response.startswith("HTTP/1.1 502"), response


# Both VPCs have the same range, as those of two environments often do.
production, staging = (ec2.create_vpc(CidrBlock="10.0.0.0/16")["Vpc"]["VpcId"] for _ in range(2))
web = Service("web", production, "10.0.1.0/24", 8001)
api = Service("api", production, "10.0.2.0/24", 8002, "internal")
test = Service("test", staging, "10.0.1.0/24", 8003)
for service in (web, api, test):
    eventually_contains(f"ctl target-group health {service.name}", " healthy")
    service.reaches(service)

web.is_blocked_from("api:8080")
api.admit("10.0.1.0/24")
web.reaches(api)
for service in (test, web):
    service.admit("0.0.0.0/0")
api.reaches(web)
test.is_blocked_from("web:8080")
web.is_blocked_from("test:8080")

internal = f"{api.balancer['DNSName']}:8002"
web.reaches(api, internal)
test.is_blocked_from(internal)

zone = route53.create_hosted_zone(Name="corp.test", CallerReference="1", VPC={"VPCId": production})["HostedZone"]["Id"]
alias = {"DNSName": web.balancer["DNSName"], "HostedZoneId": web.balancer["CanonicalHostedZoneId"], "EvaluateTargetHealth": False}
records = [
    {"Name": "www.corp.test", "Type": "A", "AliasTarget": alias},
    {"Name": "*.api.corp.test", "Type": "CNAME", "TTL": 1, "ResourceRecords": [{"Value": "api.default.internal."}]},
]
changes = [{"Action": "CREATE", "ResourceRecordSet": record} for record in records]
route53.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})
assert len(route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]) == 4
api.reaches(web, "www.corp.test:8001")
web.reaches(api, "v1.api.corp.test:8080")
test.is_blocked_from("www.corp.test:8001")
route53.associate_vpc_with_hosted_zone(HostedZoneId=zone, VPC={"VPCId": staging})
test.reaches(web, "www.corp.test:8001")

# Peering opens one pair of VPCs, and a prefix list stands for its ranges.
tools = ec2.create_vpc(CidrBlock="10.1.0.0/16")["Vpc"]["VpcId"]
admin = Service("admin", tools, "10.1.1.0/24", 8004)
eventually_contains("ctl target-group health admin", " healthy")
ranges = ec2.create_managed_prefix_list(PrefixListName="tools", AddressFamily="IPv4", MaxEntries=1, Entries=[{"Cidr": "10.1.0.0/16"}])["PrefixList"]
permission = {"IpProtocol": "tcp", "FromPort": 8080, "ToPort": 8080, "PrefixListIds": [{"PrefixListId": ranges["PrefixListId"]}]}
ec2.authorize_security_group_ingress(GroupId=api.group, IpPermissions=[permission])
peering = ec2.create_vpc_peering_connection(VpcId=tools, PeerVpcId=production)["VpcPeeringConnection"]["VpcPeeringConnectionId"]
admin.is_blocked_from("web:8080")
ec2.accept_vpc_peering_connection(VpcPeeringConnectionId=peering)
admin.reaches(web)
admin.reaches(api)
admin.reaches(api, internal)
admin.is_blocked_from("test:8080")
ec2.delete_vpc_peering_connection(VpcPeeringConnectionId=peering)
eventually_contains(admin.via("web:8080"), "HTTP/1.1 502")

[default_acl] = ec2.describe_network_acls(Filters=[{"Name": "association.subnet-id", "Values": [api.subnet]}])["NetworkAcls"]
[association] = [entry["NetworkAclAssociationId"] for entry in default_acl["Associations"] if entry["SubnetId"] == api.subnet]
empty_acl = ec2.create_network_acl(VpcId=production)["NetworkAcl"]["NetworkAclId"]
ec2.replace_network_acl_association(AssociationId=association, NetworkAclId=empty_acl)
eventually_contains(web.via("api:8080"), "HTTP/1.1 502")
eventually_contains("ctl doctor", f"Network ACL {empty_acl} blocks all traffic of service api")
eventually_contains("ctl doctor", "note: availability zones of subnets")

network = {"awsvpcConfiguration": {"subnets": [web.subnet]}}
ecs.register_task_definition(family="bridged", containerDefinitions=[{"name": "app", "image": "sample:v1", "memory": 32}])
rejected(ecs.run_task, "networkMode awsvpc", taskDefinition="bridged", networkConfiguration=network)
rejected(ecs.create_service, "networkMode awsvpc", serviceName="b", taskDefinition="bridged", desiredCount=1, networkConfiguration=network)
rejected(ecs.update_service, "networkMode awsvpc", service="web", taskDefinition="bridged")

jobs = ec2.create_subnet(VpcId=production, CidrBlock="10.0.9.0/24")["Subnet"]["SubnetId"]
job = json.dumps({"networkConfiguration": {"awsvpcConfiguration": {"subnets": [jobs]}}})
subprocess.run(["ctl", "schedule", "set", "nightly", "web", "--when=rate(2 days)", "--file=-"], input=job, text=True, check=True)
rejected(ec2.delete_subnet, "schedule nightly", SubnetId=jobs)

public = route53.create_hosted_zone(Name="shop.test", CallerReference="2")["HostedZone"]["Id"]
try_output("ctl dns set shop.test 192.0.2.1 --standby")
record = {"Name": "shop.test", "Type": "A", "TTL": 5, "ResourceRecords": [{"Value": "192.0.2.1"}]}
upsert = {"Changes": [{"Action": "UPSERT", "ResourceRecordSet": record}]}
rejected(route53.change_resource_record_sets, "would be lost", HostedZoneId=public, ChangeBatch=upsert)

rejected(client("s3").create_bucket, "Roadstead does not serve s3", Bucket="assets")
rejected(client("lambda").list_functions, "Roadstead does not serve lambda")
rejected(client("cloudfront").list_distributions, "Roadstead does not serve cloudfront")
rejected(client("rds").describe_db_instances, "Roadstead does not serve rds")
rejected(client("dynamodb").list_tables, "Roadstead does not serve dynamodb")
rejected(client("sqs").list_queues, "Roadstead does not serve sqs")
