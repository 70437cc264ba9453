"""What an SDK sees of Roadstead: each answer is read by AWS's own model of it."""

import base64
import datetime
import json
import os
import subprocess

import boto3
from answers import watch
from botocore.config import Config
from botocore.exceptions import ClientError, SSLError
from issuer import Issuer

PLAIN = Config(retries={"max_attempts": 1})


def client(service, key=None, secret=None, region=None, token=None):
    made = boto3.client(
        service,
        # Older SDKs do not know the variable.
        endpoint_url=os.environ["AWS_ENDPOINT_URL"],
        aws_access_key_id=key or os.environ["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=secret or os.environ["AWS_SECRET_ACCESS_KEY"],
        aws_session_token=token,
        region_name=region,
        config=PLAIN,
    )
    return watch(made)


def refused(code, call, **parameters):
    try:
        call(**parameters)
    except ClientError as error:
        found = error.response["Error"]["Code"]
        assert found == code, f"{found} instead of {code}: {error}"
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] < 500, error
    else:
        raise AssertionError(f"{code} was expected")


def identities():
    identity = client("sts").get_caller_identity()
    assert identity["Arn"] == f"arn:aws:iam::{identity['Account']}:user/{identity['UserId']}", identity
    other = client("sts", region="eu-west-1").get_caller_identity()
    assert other["Arn"] == identity["Arn"]
    refused("SignatureDoesNotMatch", client("sts", secret="wrong").get_caller_identity)
    refused("InvalidSignatureException", client("ecs", secret="wrong").list_clusters)
    refused("UnrecognizedClientException", client("ecs", key="AKIANOBODY").list_clusters)


def access_keys():
    iam = client("iam")
    refused("NoSuchEntity", iam.create_access_key, UserName="pipeline")
    iam.create_user(UserName="pipeline")
    key = iam.create_access_key(UserName="pipeline")["AccessKey"]
    sts = client("sts", key=key["AccessKeyId"], secret=key["SecretAccessKey"])
    assert sts.get_caller_identity()["Arn"].endswith(":user/pipeline")
    listed = iam.list_access_keys(UserName="pipeline")["AccessKeyMetadata"]
    assert [one["AccessKeyId"] for one in listed] == [key["AccessKeyId"]], listed
    named = {"UserName": "pipeline", "AccessKeyId": key["AccessKeyId"]}
    refused("NoSuchEntity", iam.delete_access_key, AccessKeyId=key["AccessKeyId"])
    iam.update_access_key(**named, Status="Inactive")
    refused("InvalidClientTokenId", sts.get_caller_identity)
    iam.update_access_key(**named, Status="Active")
    sts.get_caller_identity()
    iam.delete_access_key(**named)
    refused("InvalidClientTokenId", sts.get_caller_identity)
    iam.delete_user(UserName="pipeline")


def services():
    ecs = client("ecs")
    ecs.create_cluster(
        clusterName="shop",
        settings=[{"name": "containerInsights", "value": "enabled"}],
        tags=[{"key": "team", "value": "a & b"}],
    )
    described = ecs.describe_clusters(clusters=["shop"], include=["TAGS", "SETTINGS"])["clusters"][0]
    assert described["settings"] == [{"name": "containerInsights", "value": "enabled"}], described
    assert described["tags"] == [{"key": "team", "value": "a & b"}], described
    arn = described["clusterArn"]
    ecs.tag_resource(resourceArn=arn, tags=[{"key": "team", "value": ""}, {"key": "tier", "value": "1"}])
    ecs.untag_resource(resourceArn=arn, tagKeys=["tier"])
    assert ecs.list_tags_for_resource(resourceArn=arn)["tags"] == [{"key": "team", "value": ""}]
    container = {"name": "web", "image": "web:1", "memory": 64, "environment": [{"name": "TEXT", "value": "<ü>"}]}
    registered = ecs.register_task_definition(family="web", containerDefinitions=[container])["taskDefinition"]
    assert registered["containerDefinitions"][0]["environment"][0]["value"] == "<ü>"
    # The SDK for Go sends what is empty too.
    created = ecs.create_service(
        cluster="shop", serviceName="web", taskDefinition="web", desiredCount=0, capacityProviderStrategy=[], vpcLatticeConfigurations=[]
    )["service"]
    assert created["taskDefinition"] == registered["taskDefinitionArn"], created
    ecs.get_waiter("services_stable").wait(cluster="shop", services=["web"], WaiterConfig={"Delay": 1, "MaxAttempts": 30})
    pages = ecs.get_paginator("list_services").paginate(cluster="shop")
    assert [arn for page in pages for arn in page["serviceArns"]] == [created["serviceArn"]]
    refused("ClusterContainsServicesException", ecs.delete_cluster, cluster="shop")
    refused("ClusterNotFoundException", ecs.list_services, cluster="nowhere")
    refused("UnknownOperationException", ecs.list_services_by_namespace, namespace="a")
    ecs.delete_service(cluster="shop", service="web")
    ecs.get_waiter("services_inactive").wait(cluster="shop", services=["web"], WaiterConfig={"Delay": 1, "MaxAttempts": 30})
    assert ecs.delete_cluster(cluster="shop")["cluster"]["status"] == "INACTIVE"


def roles():
    iam = client("iam")
    statement = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ecs-tasks.amazonaws.com"}}
    trust = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    refused("MalformedPolicyDocument", iam.create_role, RoleName="web", AssumeRolePolicyDocument=trust.replace("Allow", "allow"))
    role = iam.create_role(RoleName="web", AssumeRolePolicyDocument=trust, Tags=[{"Key": "a", "Value": "b"}])["Role"]
    assert role["AssumeRolePolicyDocument"]["Statement"] == [statement] and role["MaxSessionDuration"] == 3600, role
    policy = "arn:aws:iam::aws:policy/service-role/AmazonECSTaskExecutionRolePolicy"
    iam.attach_role_policy(RoleName="web", PolicyArn=policy)
    assert iam.list_attached_role_policies(RoleName="web")["AttachedPolicies"][0]["PolicyArn"] == policy
    own = {"Statement": {"Effect": "Allow", "Action": "ecs:ListClusters", "Resource": "*"}}
    iam.put_role_policy(RoleName="web", PolicyName="own", PolicyDocument=json.dumps(own))
    assert iam.get_role_policy(RoleName="web", PolicyName="own")["PolicyDocument"] == own
    refused("DeleteConflict", iam.delete_role, RoleName="web")
    refused("EntityAlreadyExists", iam.create_role, RoleName="web", AssumeRolePolicyDocument=trust)
    refused("MalformedPolicyDocument", iam.create_role, RoleName="other", AssumeRolePolicyDocument="{")
    iam.detach_role_policy(RoleName="web", PolicyArn=policy)
    iam.delete_role_policy(RoleName="web", PolicyName="own")
    iam.delete_role(RoleName="web")
    refused("NoSuchEntity", iam.get_role, RoleName="web")
    linked = iam.create_service_linked_role(AWSServiceName="ecs.amazonaws.com")["Role"]
    assert linked["Arn"].endswith(":role/aws-service-role/ecs.amazonaws.com/AWSServiceRoleForECS"), linked
    deletion = iam.delete_service_linked_role(RoleName=linked["RoleName"])["DeletionTaskId"]
    assert iam.get_service_linked_role_deletion_status(DeletionTaskId=deletion)["Status"] == "SUCCEEDED"


def log_groups():
    logs = client("logs")
    logs.create_log_group(logGroupName="/ecs/web", tags={"team": "a"})
    refused("ResourceAlreadyExistsException", logs.create_log_group, logGroupName="/ecs/web")
    logs.put_retention_policy(logGroupName="/ecs/web", retentionInDays=7)
    group = logs.describe_log_groups(logGroupNamePrefix="/ecs/")["logGroups"][0]
    assert (group["retentionInDays"], group["logGroupName"]) == (7, "/ecs/web"), group
    assert logs.list_tags_for_resource(resourceArn=group["arn"].removesuffix(":*"))["tags"] == {"team": "a"}
    logs.tag_resource(resourceArn=group["arn"], tags={"team": "", "tier": "1"})
    logs.untag_resource(resourceArn=group["arn"], tagKeys=["tier"])
    assert logs.list_tags_for_resource(resourceArn=group["arn"])["tags"] == {"team": ""}
    logs.delete_log_group(logGroupName="/ecs/web")
    assert logs.describe_log_groups(logGroupNamePrefix="/ecs/")["logGroups"] == []
    refused("ResourceNotFoundException", logs.delete_log_group, logGroupName="/ecs/web")


def secrets():
    manager, parameters = client("secretsmanager"), client("ssm")
    manager.create_secret(Name="shop/db", SecretString="hunter2")
    assert manager.get_secret_value(SecretId="shop/db")["SecretString"] == "hunter2"
    parameters.put_parameter(Name="/shop/url", Value="x", Type="String")
    assert parameters.get_parameter(Name="/shop/url")["Parameter"]["Value"] == "x"


def users():
    """What a policy does not allow is refused, and changes nothing."""
    iam, ecs = client("iam"), client("ecs")
    ecs.create_cluster(clusterName="prod")
    iam.create_user(UserName="reader", Tags=[{"Key": "team", "Value": "a"}])
    own = {"Statement": [{"Effect": "Allow", "Action": "ecs:Describe*", "Resource": "*"}]}
    iam.put_user_policy(UserName="reader", PolicyName="own", PolicyDocument=json.dumps(own))
    key = iam.create_access_key(UserName="reader")["AccessKey"]
    keys = {"key": key["AccessKeyId"], "secret": key["SecretAccessKey"]}
    reader = client("ecs", **keys)
    assert reader.describe_clusters(clusters=["prod"])["clusters"][0]["status"] == "ACTIVE"
    refused("AccessDeniedException", reader.delete_cluster, cluster="prod")
    refused("AccessDenied", client("iam", **keys).create_access_key, UserName="nobody")
    refused("UnauthorizedOperation", client("ec2", **keys).describe_vpcs)
    assert ecs.describe_clusters(clusters=["prod"])["clusters"][0]["status"] == "ACTIVE"
    policy = iam.create_policy(
        PolicyName="cleaner",
        PolicyDocument=json.dumps({"Statement": [{"Effect": "Allow", "Action": "ecs:*", "Resource": "arn:aws:ecs:*:*:cluster/prod"}]}),
    )["Policy"]["Arn"]
    iam.attach_user_policy(UserName="reader", PolicyArn=policy)
    refused("DeleteConflict", iam.delete_policy, PolicyArn=policy)
    refused("NoSuchEntity", iam.get_policy, PolicyArn=policy.replace("policy/", "policy/other/"))
    refused("NoSuchEntity", client("iam").delete_access_key, UserName="somebody", AccessKeyId=key["AccessKeyId"])
    assert reader.delete_cluster(cluster="prod")["cluster"]["status"] == "INACTIVE"
    refused("DeleteConflict", iam.delete_user, UserName="reader")
    iam.delete_access_key(UserName="reader", AccessKeyId=key["AccessKeyId"])
    iam.detach_user_policy(UserName="reader", PolicyArn=policy)
    iam.delete_policy(PolicyArn=policy)
    iam.delete_user_policy(UserName="reader", PolicyName="own")
    iam.delete_user(UserName="reader")


def sessions():
    """Whom a role trusts gets keys that end, and the rights of the role."""
    iam, sts = client("iam"), client("sts")
    account = sts.get_caller_identity()["Account"]
    trust = {"Effect": "Allow", "Action": ["sts:AssumeRole", "sts:TagSession"], "Principal": {"AWS": f"arn:aws:iam::{account}:root"}}
    role = iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=json.dumps({"Statement": [trust]}))["Role"]["Arn"]
    iam.attach_role_policy(RoleName="deploy", PolicyArn="arn:aws:iam::aws:policy/AmazonECS_FullAccess")
    assumed = sts.assume_role(RoleArn=role, RoleSessionName="GitHubActions", Tags=[{"Key": "GitHub", "Value": "Actions"}])
    assert assumed["Credentials"]["Expiration"] > datetime.datetime.now(datetime.timezone.utc), assumed
    taken = assumed["Credentials"]
    keys = {"key": taken["AccessKeyId"], "secret": taken["SecretAccessKey"], "token": taken["SessionToken"]}
    assert client("sts", **keys).get_caller_identity()["Arn"] == f"arn:aws:sts::{account}:assumed-role/deploy/GitHubActions"
    client("ecs", **keys).list_clusters()
    refused("AccessDenied", client("iam", **keys).create_role, RoleName="more", AssumeRolePolicyDocument="{}")
    refused("InvalidClientTokenId", client("sts", **{**keys, "token": "other"}).get_caller_identity)
    refused("AccessDenied", sts.assume_role, RoleArn=role + "s", RoleSessionName="GitHubActions")
    # A role that trusts the account is for those whom a policy of their own allows to take it.
    iam.create_user(UserName="guest")
    guest = iam.create_access_key(UserName="guest")["AccessKey"]
    own = client("sts", key=guest["AccessKeyId"], secret=guest["SecretAccessKey"])
    refused("AccessDenied", own.assume_role, RoleArn=role, RoleSessionName="guest")
    allowed = {"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": role}}
    iam.put_user_policy(UserName="guest", PolicyName="take", PolicyDocument=json.dumps(allowed))
    assert own.assume_role(RoleArn=role, RoleSessionName="guest")["Credentials"]
    iam.delete_access_key(UserName="guest", AccessKeyId=guest["AccessKeyId"])
    iam.delete_user_policy(UserName="guest", PolicyName="take")
    iam.delete_user(UserName="guest")
    iam.detach_role_policy(RoleName="deploy", PolicyArn="arn:aws:iam::aws:policy/AmazonECS_FullAccess")
    refused("AccessDeniedException", client("ecs", **keys).list_clusters)
    iam.delete_role(RoleName="deploy")


def web_identities():
    """A workflow's token is checked with the keys of its issuer, here one of our own."""
    issuer = Issuer()
    iam, sts = client("iam"), client("sts")
    provider = iam.create_open_id_connect_provider(Url=issuer.url, ClientIDList=["sts.amazonaws.com"])["OpenIDConnectProviderArn"]
    name = issuer.url.removeprefix("https://")
    trust = {
        "Effect": "Allow",
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Principal": {"Federated": provider},
        "Condition": {"StringLike": {f"{name}:sub": "repo:shop/web:*"}, "StringEquals": {f"{name}:aud": "sts.amazonaws.com"}},
    }
    role = iam.create_role(RoleName="workflow", AssumeRolePolicyDocument=json.dumps({"Statement": [trust]}))["Role"]["Arn"]

    def assume(**claims):
        return sts.assume_role_with_web_identity(RoleArn=role, RoleSessionName="run-1", WebIdentityToken=issuer.token(**claims))

    good = assume(sub="repo:shop/web:ref:refs/heads/main")
    assert good["SubjectFromWebIdentityToken"] == "repo:shop/web:ref:refs/heads/main", good
    refused("AccessDenied", assume, sub="repo:other/web:ref:refs/heads/main")
    refused("InvalidIdentityToken", assume, sub="repo:shop/web:x", aud="somebody")
    refused("ExpiredTokenException", assume, sub="repo:shop/web:x", exp=1)
    deploy(good["Credentials"], role)
    iam.delete_role(RoleName="workflow")
    iam.delete_open_id_connect_provider(OpenIDConnectProviderArn=provider)


def deploy(taken, role):
    """What GitHub's actions of AWS ask for in a deployment, in their order, with the rights of a workflow."""
    ecs, iam = client("ecs"), client("iam")
    container = {"name": "web", "image": "web:1", "memory": 64}
    ecs.create_cluster(clusterName="shop")
    ecs.register_task_definition(family="shop", containerDefinitions=[container], tags=[{"key": "team", "value": "a"}])
    ecs.create_service(cluster="shop", serviceName="web", taskDefinition="shop", desiredCount=0)
    own = [
        {"Effect": "Allow", "Action": ["ecs:RegisterTaskDefinition", "ecs:DescribeTaskDefinition"], "Resource": "*"},
        {"Effect": "Allow", "Action": ["ecs:DescribeServices", "ecs:UpdateService"], "Resource": "arn:aws:ecs:*:*:service/shop/web"},
    ]
    iam.put_role_policy(RoleName="workflow", PolicyName="deploy", PolicyDocument=json.dumps({"Statement": own}))
    keys = {"key": taken["AccessKeyId"], "secret": taken["SecretAccessKey"], "token": taken["SessionToken"]}
    assert client("sts", **keys).get_caller_identity()["Account"] in role
    workflow = client("ecs", **keys)
    answer = workflow.describe_task_definition(taskDefinition="shop", include=["TAGS"])
    definition = answer["taskDefinition"]
    told = ["compatibilities", "taskDefinitionArn", "requiresAttributes", "revision", "status", "registeredAt"]
    definition = {name: value for name, value in definition.items() if name not in told and value}
    definition["containerDefinitions"][0]["image"] = "web:2"
    registered = workflow.register_task_definition(**definition, tags=answer["tags"])["taskDefinition"]["taskDefinitionArn"]
    assert registered.endswith("shop:2"), registered
    described = workflow.describe_services(cluster="shop", services=["web"])
    assert not described["failures"] and described["services"][0]["status"] == "ACTIVE", described
    updated = workflow.update_service(
        cluster="shop", service="web", taskDefinition=registered, forceNewDeployment=False, volumeConfigurations=[]
    )["service"]
    workflow.get_waiter("services_stable").wait(cluster="shop", services=["web"], WaiterConfig={"Delay": 1, "MaxAttempts": 30})
    deployments = workflow.describe_services(cluster="shop", services=["web"])["services"][0]["deployments"]
    primary = next(one["id"] for one in updated["deployments"] if one["status"] == "PRIMARY")
    assert any(one["id"] == primary and one["rolloutState"] != "FAILED" for one in deployments), deployments
    refused("AccessDeniedException", workflow.delete_service, cluster="shop", service="web")
    command_line()
    ecs.delete_service(cluster="shop", service="web")
    iam.delete_role_policy(RoleName="workflow", PolicyName="deploy")


def command_line():
    """The same by the AWS CLI."""

    def aws(*arguments):
        asked = ["aws", "--endpoint-url", os.environ["AWS_ENDPOINT_URL"], "ecs", *arguments, "--cluster", "shop"]
        return subprocess.run(asked, check=True, stdout=subprocess.PIPE).stdout

    aws("update-service", "--service", "web", "--force-new-deployment")
    aws("wait", "services-stable", "--services", "web")
    listed = json.loads(aws("list-services", "--output", "json"))["serviceArns"]
    assert listed[0].endswith(":service/shop/web"), listed


def balancers():
    """A service without its load balancer keeps nobody from work on others."""
    ecs, elb = client("ecs"), client("elbv2")
    ecs.create_cluster(clusterName="shop")
    group = elb.create_target_group(Name="web", Protocol="HTTP", Port=80)["TargetGroups"][0]["TargetGroupArn"]
    balancers = [elb.create_load_balancer(Name=name)["LoadBalancers"][0]["LoadBalancerArn"] for name in ["one", "two"]]
    refusal = {"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "404"}}
    listeners = [
        elb.create_listener(LoadBalancerArn=balancer, Protocol="HTTP", Port=port, DefaultActions=[action])["Listeners"][0]["ListenerArn"]
        for balancer, port, action in zip(balancers, [8080, 8081], [{"Type": "forward", "TargetGroupArn": group}, refusal], strict=True)
    ]
    container = {"name": "web", "image": "web:1", "memory": 64, "portMappings": [{"containerPort": 80}]}
    ecs.register_task_definition(family="balanced", containerDefinitions=[container])
    target = {"targetGroupArn": group, "containerName": "web", "containerPort": 80}
    ecs.create_service(cluster="shop", serviceName="web", taskDefinition="balanced", desiredCount=0, loadBalancers=[target])
    found = [elb.describe_target_groups(LoadBalancerArn=one)["TargetGroups"] for one in balancers]
    assert [len(one) for one in found] == [1, 0], found
    assert len(list(elb.get_paginator("describe_load_balancers").paginate(PaginationConfig={"PageSize": 1}))) == 1
    for _ in range(2):
        elb.delete_load_balancer(LoadBalancerArn=balancers[0])
    path = {"Field": "path-pattern", "PathPatternConfig": {"Values": ["/c"]}}
    rule = elb.create_rule(ListenerArn=listeners[1], Priority=3, Conditions=[path], Actions=[refusal])["Rules"][0]
    assert rule["Priority"] == "3", rule
    ecs.delete_service(cluster="shop", service="web", force=True)
    elb.delete_load_balancer(LoadBalancerArn=balancers[1])
    elb.delete_target_group(TargetGroupArn=group)


def deletions():
    """What nobody needs any more goes."""
    ecs, manager, ssm = client("ecs"), client("secretsmanager"), client("ssm")
    container = {"name": "old", "image": "old:1", "memory": 64}
    arn = ecs.register_task_definition(family="old", containerDefinitions=[container])["taskDefinition"]["taskDefinitionArn"]
    failure = ecs.delete_task_definitions(taskDefinitions=[arn])["failures"][0]
    assert failure["arn"] == arn and "ACTIVE" in failure["reason"], failure
    ecs.deregister_task_definition(taskDefinition=arn)
    deleted = ecs.delete_task_definitions(taskDefinitions=[arn])["taskDefinitions"][0]
    assert deleted["status"] == "DELETE_IN_PROGRESS" and deleted["deleteRequestedAt"], deleted
    for name in ["one", "two"]:
        manager.create_secret(Name=name, SecretString=manager.get_random_password(PasswordLength=20)["RandomPassword"])
    values = manager.batch_get_secret_value(SecretIdList=["one", "two", "three"])
    assert [len(one["SecretString"]) for one in values["SecretValues"]] == [20, 20], values
    assert [one["ErrorCode"] for one in values["Errors"]] == ["ResourceNotFoundException"], values
    listed = manager.list_secrets(Filters=[{"Key": "name", "Values": ["tw"]}])["SecretList"]
    assert [one["Name"] for one in listed] == ["two"], listed
    assert manager.list_secret_version_ids(SecretId="one")["Versions"][0]["VersionStages"] == ["AWSCURRENT"]
    for name in ["one", "two"]:
        manager.delete_secret(SecretId=name, ForceDeleteWithoutRecovery=True)
    refused("ValidationException", ssm.put_parameter, Name="/old", Value="x")
    for name in ["/old", "/app/new"]:
        ssm.put_parameter(Name=name, Value="x", Type="String")
    assert ssm.get_parameter(Name="/old:1")["Parameter"]["Value"] == "x"
    refused("ParameterVersionNotFound", ssm.get_parameter, Name="/old:2")
    below = [{"Key": "Path", "Option": "Recursive", "Values": ["/app"]}]
    found = ssm.describe_parameters(ParameterFilters=below)["Parameters"]
    assert [one["Name"] for one in found] == ["/app/new"], found
    gone = ssm.delete_parameters(Names=["/old", "/never", "/app/new"])
    assert (gone["DeletedParameters"], gone["InvalidParameters"]) == (["/old", "/app/new"], ["/never"]), gone


def alarms():
    cloudwatch = client("cloudwatch")
    cloudwatch.put_metric_alarm(
        AlarmName="errors", MetricName="5xx", Namespace="shop", ComparisonOperator="GreaterThanThreshold", Threshold=1.5, EvaluationPeriods=1
    )
    alarm = cloudwatch.describe_alarms(AlarmNames=["errors"])["MetricAlarms"][0]
    assert (alarm["Threshold"], alarm["StateValue"], alarm["AlarmConfigurationUpdatedTimestamp"].year >= 2026) == (1.5, "INSUFFICIENT_DATA", True), alarm
    cloudwatch.set_alarm_state(AlarmName="errors", StateValue="ALARM", StateReason="a <test>")
    cloudwatch.disable_alarm_actions(AlarmNames=["errors"])
    [alarm] = cloudwatch.describe_alarms(StateValue="ALARM")["MetricAlarms"]
    assert (alarm["StateReason"], alarm["ActionsEnabled"]) == ("a <test>", False), alarm
    cloudwatch.set_alarm_state(AlarmName="errors", StateValue="OK", StateReason="over")
    pages = cloudwatch.get_paginator("describe_alarm_history").paginate(AlarmName="errors", PaginationConfig={"PageSize": 1})
    assert [one.split(": ")[1] for one in pages.search("AlarmHistoryItems[].HistorySummary")] == ["over", "a <test>"]
    cloudwatch.delete_alarms(AlarmNames=["errors"])
    refused("ResourceNotFound", cloudwatch.set_alarm_state, AlarmName="errors", StateValue="OK", StateReason="gone")


def scaling():
    ecs, cloudwatch, scaler = client("ecs"), client("cloudwatch"), client("application-autoscaling")
    ecs.create_cluster(clusterName="scaled")
    ecs.register_task_definition(family="scaled", containerDefinitions=[{"name": "main", "image": "box:1", "memory": 64}])
    ecs.create_service(cluster="scaled", serviceName="web", taskDefinition="scaled", desiredCount=0)
    web = {"ServiceNamespace": "ecs", "ResourceId": "service/scaled/web", "ScalableDimension": "ecs:service:DesiredCount"}
    for least in [1, 2]:
        scaler.register_scalable_target(**web, MinCapacity=least, MaxCapacity=5)
    pages = scaler.get_paginator("describe_scaling_activities").paginate(**web, PaginationConfig={"PageSize": 1})
    assert list(pages.search("ScalingActivities[].StatusCode")) == ["InProgress", "Overridden"]
    tracking = {"TargetValue": 60, "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageMemoryUtilization"}}
    policy = scaler.put_scaling_policy(**web, PolicyName="memory", PolicyType="TargetTrackingScaling", TargetTrackingScalingPolicyConfiguration=tracking)
    names = [one["AlarmName"] for one in policy["Alarms"]]
    found = cloudwatch.describe_alarms(AlarmNames=names)["MetricAlarms"]
    assert [(one["Threshold"], one["EvaluationPeriods"]) for one in found] == [(60, 3), (54, 15)], found
    refused("ValidationError", cloudwatch.delete_alarms, AlarmNames=names)
    overlapping = {"StepAdjustments": [{"MetricIntervalLowerBound": bound, "ScalingAdjustment": 1} for bound in [0, 10]]}
    refused("ValidationException", scaler.put_scaling_policy, **web, PolicyName="out", StepScalingPolicyConfiguration=overlapping)
    refused("ValidationException", scaler.put_scheduled_action, **web, ScheduledActionName="night", Schedule="daily", ScalableTargetAction={"MinCapacity": 1})
    scaler.deregister_scalable_target(**web)
    assert not cloudwatch.describe_alarms(AlarmNames=names)["MetricAlarms"]


def registries():
    ecr, manager = client("ecr"), client("secretsmanager")
    assert ecr.get_authorization_token()["authorizationData"][0]["proxyEndpoint"] == "https://127.0.0.1:7480"
    registry = {"endpoint": "https://registry.example.com", "password": "hunter2"}
    manager.create_secret(Name="roadstead/registry", SecretString=json.dumps(registry))
    data = ecr.get_authorization_token()["authorizationData"][0]
    assert base64.b64decode(data["authorizationToken"]) == b"AWS:hunter2", data
    repository = ecr.create_repository(repositoryName="shop/web")["repository"]
    assert repository["repositoryUri"] == "registry.example.com/shop/web", repository
    ecr.delete_repository(repositoryName="shop/web")
    manager.delete_secret(SecretId="roadstead/registry", ForceDeleteWithoutRecovery=True)


def other_hosts():
    """An operator elsewhere gets an address with HTTPS, and whom to trust there."""
    token = subprocess.run(["ctl", "token", "create", "--role", "operator"], check=True, capture_output=True).stdout
    elsewhere = {**os.environ, "HOME": os.environ["HOME"] + "/elsewhere"}
    del elsewhere["ROADSTEAD_ENDPOINT"]

    def ctl(*arguments, **more):
        return subprocess.run(["ctl", *arguments], check=True, stdout=subprocess.PIPE, env=elsewhere, **more).stdout

    ctl("join", "--server", "https://localhost:7443", "--name", "alice", input=token)
    variables = json.loads(ctl("aws", "env", "-o", "json"))
    server = variables["AWS_ENDPOINT_URL"]
    assert server.startswith("https://localhost:"), variables
    keys = {"aws_access_key_id": variables["AWS_ACCESS_KEY_ID"], "aws_secret_access_key": variables["AWS_SECRET_ACCESS_KEY"]}

    def ask(trusted):
        return boto3.client("sts", endpoint_url=server, verify=trusted, config=PLAIN, **keys).get_caller_identity()

    assert ask(variables["AWS_CA_BUNDLE"])["Account"]
    try:
        ask(None)
    except SSLError:
        pass
    else:
        raise AssertionError("nobody who is trusted has signed this certificate")


def audit():
    """Whoever was refused has left a line: for its signature, for its token, or by policies."""
    with open("server.log", encoding="utf-8") as log:
        lines = log.read().splitlines()
    for text, outcome in [
        ("refused by", "InvalidSignatureException"),
        ("refused by", "UnrecognizedClientException"),
        ("denied by policies", "AccessDeniedException"),
    ]:
        assert any(text in line and outcome in line and "127.0.0.1" in line for line in lines), (text, outcome)
    assert any("AKIANOBODY" in line for line in lines)


for check in [identities, access_keys, services, roles, log_groups, secrets, users, sessions, web_identities, balancers, deletions, alarms, scaling, registries, other_hosts, audit]:
    check()
    print(check.__name__, "as AWS has them", flush=True)
