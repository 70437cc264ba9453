"""Creates what release 0.3.0 added. All keys, passwords and tokens here are made up, and nothing listens at the URLs."""

import json

import fill
from fill import IMAGE, TAGS, run
from installation import Installation
from queries import aws

WEBHOOK = "http://127.0.0.1:9"
COMPOSE = f"""
name: blog
services:
  app:
    image: {IMAGE}
    command: [/busybox, httpd, -f, -p, "8080", -h, /site]
    stop_grace_period: 1s
    mem_limit: 32m
    environment:
      PASSWORD: ${{PASSWORD}}
    volumes: ["./site:/site:ro"]
  report:
    image: {IMAGE}
    command: [/busybox, "true"]
    mem_limit: 32m
    x-roadstead: {{schedule: "cron(0 3 1 1 ? 2150)", max_runtime: 10m}}
"""


def everything(host: Installation) -> dict[str, list[str]]:
    """Returns the queries that cannot be derived from the server's lists, by role."""
    queries = fill.fill_0_2_0(host)
    for part in (project, volumes, vpc, keys, firewall, logs, hooks, notifications):
        queries["server"] += part(host)
    fill.wait_for_web(host)
    queries["lb"].append("dns api.zone.example")
    return queries


def project(host: Installation) -> list[str]:
    folder = host.directory / "blog"
    (folder / "site").mkdir(parents=True)
    (folder / "site/index.html").write_text("uploaded\n")
    (folder / ".env").write_text("PASSWORD=made-up-password\n")
    (folder / "compose.yaml").write_text(COMPOSE)
    host.ctl("up --file blog/compose.yaml --secret PASSWORD")
    return ["ctl ps --all", "ctl ps --project blog", "ctl schedule describe blog-report"]


def volumes(host: Installation) -> list[str]:
    run(host, """
        volume configure data --snapshot-every off --snapshot-keep 3 --snapshot-before '/busybox sync'
        volume snapshot data
    """)
    return ["ctl volume snapshots data"]


def vpc(host: Installation) -> list[str]:
    vpc = host.aws("ec2", "create_vpc", CidrBlock="10.40.0.0/16", TagSpecifications=[{"ResourceType": "vpc", "Tags": TAGS}])["Vpc"]["VpcId"]
    subnet = host.aws("ec2", "create_subnet", VpcId=vpc, CidrBlock="10.40.1.0/24")["Subnet"]["SubnetId"]
    gateway = host.aws("ec2", "create_internet_gateway")["InternetGateway"]["InternetGatewayId"]
    host.aws("ec2", "attach_internet_gateway", InternetGatewayId=gateway, VpcId=vpc)
    table = host.aws("ec2", "create_route_table", VpcId=vpc)["RouteTable"]["RouteTableId"]
    host.aws("ec2", "create_route", RouteTableId=table, DestinationCidrBlock="0.0.0.0/0", GatewayId=gateway)
    host.aws("ec2", "associate_route_table", RouteTableId=table, SubnetId=subnet)
    address = host.aws("ec2", "allocate_address", Domain="vpc")["AllocationId"]
    host.aws("ec2", "create_nat_gateway", SubnetId=subnet, AllocationId=address)
    acl = host.aws("ec2", "create_network_acl", VpcId=vpc)["NetworkAcl"]["NetworkAclId"]
    host.aws("ec2", "create_network_acl_entry", NetworkAclId=acl, RuleNumber=100, Protocol="-1", RuleAction="allow", Egress=False, CidrBlock="0.0.0.0/0")
    host.aws("ec2", "create_launch_template", LaunchTemplateName="hosts", LaunchTemplateData={"InstanceType": "t3.small"})

    files = host.aws("efs", "create_file_system", CreationToken="files", Tags=TAGS)["FileSystemId"]
    host.aws("efs", "create_mount_target", FileSystemId=files, SubnetId=subnet)
    host.aws("efs", "create_access_point", FileSystemId=files, PosixUser={"Uid": 1000, "Gid": 1000})

    zone = host.aws("route53", "create_hosted_zone", Name="zone.example", CallerReference="fixture")["HostedZone"]["Id"]
    record = {"Name": "api.zone.example", "Type": "A", "TTL": 60, "ResourceRecords": [{"Value": "192.0.2.2"}]}
    host.aws("route53", "change_resource_record_sets", HostedZoneId=zone, ChangeBatch={"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]})
    return [aws("ec2", "describe_launch_template_versions", LaunchTemplateName="hosts")]


def keys(host: Installation) -> list[str]:
    key = host.aws("kms", "create_key", Description="Shop")["KeyMetadata"]["KeyId"]
    host.aws("kms", "create_alias", AliasName="alias/shop", TargetKeyId=key)
    secret = host.aws("secretsmanager", "create_secret", Name="shop/kms", SecretString="under a KMS key", KmsKeyId="alias/shop")["ARN"]
    statement = fill.policy("secretsmanager:GetSecretValue", Principal={"AWS": "arn:aws:iam::000000000000:role/job"}, Resource="*")
    host.aws("secretsmanager", "put_resource_policy", SecretId=secret, ResourcePolicy=statement)
    for value in ("first", "second"):
        host.aws("ssm", "put_parameter", Name="/shop/versions", Value=value, Type="SecureString", KeyId="alias/shop", Overwrite=True)
    return [aws("secretsmanager", "get_resource_policy", SecretId="shop/kms")]


def firewall(host: Installation) -> list[str]:
    scope = {"Name": "office", "Scope": "REGIONAL"}
    visibility = {"VisibilityConfig": {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False, "MetricName": "office"}}
    addresses = host.aws("wafv2", "create_ip_set", **scope, IPAddressVersion="IPV4", Addresses=["192.0.2.0/24"])["Summary"]
    rule = {"Name": "office", "Priority": 0, "Action": {"Block": {}}, "Statement": {"IPSetReferenceStatement": {"ARN": addresses["ARN"]}}, **visibility}
    acl = host.aws("wafv2", "create_web_acl", **scope, DefaultAction={"Allow": {}}, Rules=[rule], **visibility)["Summary"]
    run(host, """
        target-group create datagrams --udp
        listener create --load-balancer public --port 9001 --udp --target-group datagrams
        setting set load-balancer-domain lb.shop.example
    """)
    return [aws("wafv2", "get_ip_set", **scope, Id=addresses["Id"]), aws("wafv2", "get_web_acl", **scope, Id=acl["Id"])]


def logs(host: Installation) -> list[str]:
    metric = {"metricName": "Errors", "metricNamespace": "shop", "metricValue": "1"}
    host.aws("logs", "put_metric_filter", logGroupName="/shop/writer", filterName="errors", filterPattern="ERROR", metricTransformations=[metric])
    host.aws("logs", "put_query_definition", name="recent", queryString="fields @message | limit 5")
    host.aws("cloudwatch", "put_dashboard", DashboardName="shop", DashboardBody=json.dumps({"widgets": []}))
    host.ctl(f"log-destination set collector {WEBHOOK}/v1/logs --group /shop/unused")
    return [aws("cloudwatch", "get_dashboard", DashboardName="shop")]


def hooks(host: Installation) -> list[str]:
    """This release stores the URLs in clear text."""
    host.ctl(f"service update idle --cluster staging --hook pre-scale-up={WEBHOOK}/hooks/made-up-token --hook post-scale-up --no-wait")
    host.ctl(f"alarm set calls --when 'shop/Errors>5 for 2m' --treat-missing-data ignore --call {WEBHOOK}/alarms/made-up-token")
    return []


def notifications(host: Installation) -> list[str]:
    topic = host.aws("sns", "create_topic", Name="ops", Tags=TAGS)["TopicArn"]
    host.aws("sns", "subscribe", TopicArn=topic, Protocol="http", Endpoint=f"{WEBHOOK}/topics/made-up-token")
    host.aws("events", "put_rule", Name="never", EventPattern=json.dumps({"source": ["aws.ecs"], "detail": {"group": ["service:absent"]}}))
    definition = host.json("task-definition describe job")["taskDefinition"]["taskDefinitionArn"]
    cluster = host.json("cluster describe staging")["clusters"][0]["clusterArn"]
    task = {"Arn": cluster, "RoleArn": "arn:aws:iam::000000000000:role/job", "EcsParameters": {"TaskDefinitionArn": definition}}
    host.aws("events", "put_targets", Rule="never", Targets=[{"Id": "topic", "Arn": topic}, {"Id": "task", **task}])
    host.aws("scheduler", "create_schedule_group", Name="shop")
    schedule = {"Name": "yearly", "GroupName": "shop"}
    host.aws("scheduler", "create_schedule", **schedule, ScheduleExpression="cron(0 3 1 1 ? 2150)", FlexibleTimeWindow={"Mode": "OFF"}, Target=task)
    run(host, f"""
        notify silence * --for 30d --reason fixture
        notify add webhook {WEBHOOK}/channels/made-up-token --name tickets
    """)
    return [aws("events", "list_targets_by_rule", Rule="never"), aws("scheduler", "get_schedule", **schedule)]
