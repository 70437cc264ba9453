"""Lists everything on a running server, and yields the queries that describe it."""

import json
from collections.abc import Iterator

from installation import CENTURY, Installation


def aws(api: str, operation: str, /, **parameters: object) -> str:
    return f"aws {api} {operation} {json.dumps(parameters)}"


def of_0_1_0(host: Installation) -> Iterator[str]:
    yield from ("ctl cluster list", "ctl task-definition families", "ctl load-balancer list", "ctl target-group list", "ctl certificate list")
    for status in ("ACTIVE", "INACTIVE"):
        yield f"ctl task-definition list --status {status}"
        for arn in host.json(f"task-definition list --status {status}").get("taskDefinitionArns", []):
            yield f"ctl task-definition describe {arn}"
    for cluster in host.json("cluster list")["clusterArns"]:
        yield f"ctl cluster describe {cluster}"
        for noun, flags, field in (
            ("service", "", "serviceArns"),
            ("instance", "", "containerInstanceArns"),
            ("task", "", "taskArns"),
            ("task", "--desired-status STOPPED", "taskArns"),
        ):
            if arns := host.json(f"{noun} list --cluster {cluster} {flags}").get(field):
                yield f"ctl {noun} describe --cluster {cluster} {' '.join(arns)}"
    for balancer in host.json("load-balancer list")["LoadBalancers"]:
        yield f"ctl listener list {balancer['LoadBalancerName']}"
        for listener in host.json(f"listener list {balancer['LoadBalancerName']}")["Listeners"]:
            if listener["Protocol"] not in ("TCP", "UDP"):
                yield f"ctl rule list {listener['ListenerArn']}"
            if listener["Protocol"] == "HTTPS":
                yield f"ctl listener certificates {listener['ListenerArn']}"
    for group in host.json("target-group list")["TargetGroups"]:
        yield f"ctl target-group health {group['TargetGroupName']}"
    for certificate in host.json("certificate list")["CertificateSummaryList"]:
        yield f"ctl certificate describe {certificate['CertificateArn']}"


def of_0_2_0(host: Installation) -> Iterator[str]:
    yield from of_0_1_0(host)
    for noun in ("secret", "parameter", "environment-file", "volume", "log-group", "access-key", "operator", "dns", "scaling", "schedule"):
        yield f"ctl {noun} list"
    yield from ("ctl registry describe", "ctl network describe", "ctl operator provider", "ctl status")
    yield from (f"ctl events --since {CENTURY}", f"ctl audit --since {CENTURY}")
    yield from ecs(host)
    yield from load_balancing(host)
    yield from secrets(host)
    yield from iam(host)
    yield from registry(host)
    yield from (aws("ec2", "describe_security_groups"), aws("ec2", "describe_security_group_rules"))
    for operation in ("scalable_targets", "scaling_policies", "scheduled_actions", "scaling_activities"):
        yield aws("application-autoscaling", f"describe_{operation}", ServiceNamespace="ecs")
    yield aws("cloudwatch", "describe_alarms")
    yield from (aws("servicediscovery", "list_namespaces"), aws("servicediscovery", "list_services"))
    for group in host.aws("logs", "describe_log_groups")["logGroups"]:
        yield aws("logs", "filter_log_events", logGroupName=group["logGroupName"])


def ecs(host: Installation) -> Iterator[str]:
    clusters = host.json("cluster list")["clusterArns"]
    yield aws("ecs", "describe_clusters", clusters=clusters, include=["TAGS", "SETTINGS", "CONFIGURATIONS"])
    yield aws("ecs", "describe_capacity_providers", include=["TAGS"])
    yield aws("ecs", "list_account_settings")
    for cluster in clusters:
        if services := host.json(f"service list --cluster {cluster}")["serviceArns"]:
            yield aws("ecs", "describe_services", cluster=cluster, services=services, include=["TAGS"])


def load_balancing(host: Installation) -> Iterator[str]:
    for balancer in host.json("load-balancer list")["LoadBalancers"]:
        yield aws("elbv2", "describe_load_balancer_attributes", LoadBalancerArn=balancer["LoadBalancerArn"])
        yield aws("elbv2", "describe_tags", ResourceArns=[balancer["LoadBalancerArn"]])
    for group in host.json("target-group list")["TargetGroups"]:
        yield aws("elbv2", "describe_target_group_attributes", TargetGroupArn=group["TargetGroupArn"])


def secrets(host: Installation) -> Iterator[str]:
    for secret in host.aws("secretsmanager", "list_secrets")["SecretList"]:
        described = host.aws("secretsmanager", "describe_secret", SecretId=secret["Name"])
        yield aws("secretsmanager", "describe_secret", SecretId=secret["Name"])
        for version in described["VersionIdsToStages"]:
            yield aws("secretsmanager", "get_secret_value", SecretId=secret["Name"], VersionId=version)
    for parameter in host.aws("ssm", "describe_parameters")["Parameters"]:
        yield aws("ssm", "get_parameter", Name=parameter["Name"], WithDecryption=True)


def iam(host: Installation) -> Iterator[str]:
    yield aws("sts", "get_caller_identity")
    for noun, title in (("user", "User"), ("role", "Role")):
        for principal in host.aws("iam", f"list_{noun}s")[f"{title}s"]:
            name = {f"{title}Name": principal[f"{title}Name"]}
            yield aws("iam", f"get_{noun}", **name)
            yield aws("iam", f"list_attached_{noun}_policies", **name)
            for policy in host.aws("iam", f"list_{noun}_policies", **name)["PolicyNames"]:
                yield aws("iam", f"get_{noun}_policy", **name, PolicyName=policy)
    for policy in host.aws("iam", "list_policies", Scope="Local")["Policies"]:
        yield aws("iam", "get_policy", PolicyArn=policy["Arn"])
        yield aws("iam", "get_policy_version", PolicyArn=policy["Arn"], VersionId=policy["DefaultVersionId"])
    for provider in host.aws("iam", "list_open_id_connect_providers")["OpenIDConnectProviderList"]:
        yield aws("iam", "get_open_id_connect_provider", OpenIDConnectProviderArn=provider["Arn"])


def registry(host: Installation) -> Iterator[str]:
    yield aws("ecr", "describe_repositories")
    for repository in host.aws("ecr", "describe_repositories")["repositories"]:
        name = repository["repositoryName"]
        yield aws("ecr", "describe_images", repositoryName=name)
        for image_id in host.aws("ecr", "list_images", repositoryName=name)["imageIds"]:
            [image] = host.aws("ecr", "batch_get_image", repositoryName=name, imageIds=[image_id])["images"]
            yield f"blob /v2/{name}/manifests/{image_id['imageDigest']}"
            manifest = json.loads(image["imageManifest"])
            for blob in (manifest["config"], *manifest["layers"]):
                yield f"blob /v2/{name}/blobs/{blob['digest']}"


def of_0_3_0(host: Installation) -> Iterator[str]:
    yield from of_0_2_0(host)
    # Reading a secret adds an audit event, so these must follow `ctl audit`.
    yield from ("ctl volume repositories data", aws("ssm", "get_parameter", Name="/shop/versions:1", WithDecryption=True))
    yield from ("ctl setting list", "ctl notify list", "ctl log-destination list")
    for noun in ("vpcs", "subnets", "internet_gateways", "route_tables", "addresses", "nat_gateways", "network_acls", "launch_templates"):
        yield aws("ec2", f"describe_{noun}")
    yield from (aws("efs", "describe_file_systems"), aws("efs", "describe_access_points"))
    for files in host.aws("efs", "describe_file_systems")["FileSystems"]:
        yield aws("efs", "describe_mount_targets", FileSystemId=files["FileSystemId"])
    yield aws("route53", "list_hosted_zones")
    for zone in host.aws("route53", "list_hosted_zones")["HostedZones"]:
        yield aws("route53", "list_resource_record_sets", HostedZoneId=zone["Id"])
    yield aws("kms", "list_aliases")
    for key in host.aws("kms", "list_keys")["Keys"]:
        yield aws("kms", "describe_key", KeyId=key["KeyId"])
    yield from (aws("logs", "describe_metric_filters"), aws("logs", "describe_query_definitions"))
    yield from (aws("sns", "list_subscriptions"), aws("events", "list_rules"), aws("scheduler", "list_schedule_groups"))
    for topic in host.aws("sns", "list_topics")["Topics"]:
        yield aws("sns", "get_topic_attributes", TopicArn=topic["TopicArn"])
