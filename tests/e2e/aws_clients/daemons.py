"""Constraints, daemons, and the tags of scaling as an SDK sees them; each answer is held against AWS's own model."""

import json
import os
import sys

import boto3
from answers import watch
from botocore.exceptions import ClientError

# Also test what only a recent boto3 knows.
RECENT = "--recent" in sys.argv
CONTAINERS = [{"name": "app", "image": "app", "memory": 32}]
ON_SSD = [{"type": "memberOf", "expression": "attribute:disk == ssd"}]


def client(service, **keys):
    return watch(boto3.client(service, endpoint_url=os.environ["AWS_ENDPOINT_URL"], **keys))


def refused(words, call, **parameters):
    try:
        call(**parameters)
    except ClientError as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"{words} was expected")


def services():
    registered = ecs.register_task_definition(family="app", containerDefinitions=CONTAINERS, placementConstraints=ON_SSD)
    assert registered["taskDefinition"]["placementConstraints"] == ON_SSD
    web = dict(serviceName="web", taskDefinition="app", desiredCount=0, placementConstraints=ON_SSD, placementStrategy=[{"type": "random"}])
    for _ in range(2):
        created = ecs.create_service(**web)["service"]
    assert (created["placementStrategy"], created["availabilityZoneRebalancing"]) == ([{"type": "random"}], "ENABLED")
    assert ecs.update_service(service="web", desiredCount=1)["service"]["placementConstraints"] == ON_SSD
    assert ecs.update_service(service="web", placementConstraints=[])["service"]["placementConstraints"] == []
    refused("expected a value", ecs.list_container_instances, filter="attribute:disk ==")
    logs = dict(serviceName="logs", taskDefinition="app", schedulingStrategy="DAEMON")
    refused("desired count", ecs.create_service, **logs, desiredCount=2)
    refused("maximumPercent", ecs.create_service, **logs, deploymentConfiguration={"maximumPercent": 200})
    arn = ecs.create_service(**logs)["service"]["serviceArn"]
    assert ecs.list_services(schedulingStrategy="DAEMON")["serviceArns"] == [arn]


def tags_of_a_target_and_an_alarm():
    scaling, cloudwatch = client("application-autoscaling"), client("cloudwatch")
    web = dict(ServiceNamespace="ecs", ScalableDimension="ecs:service:DesiredCount", ResourceId="service/default/web")
    target = scaling.register_scalable_target(**web, MinCapacity=0, MaxCapacity=2)
    if RECENT:
        arn = target["ScalableTargetARN"]
        scaling.tag_resource(ResourceARN=arn, Tags={"team": "shop", "old": "yes"})
        scaling.untag_resource(ResourceARN=arn, TagKeys=["old"])
        assert scaling.list_tags_for_resource(ResourceARN=arn)["Tags"] == {"team": "shop"}
        refused("ResourceNotFoundException", scaling.untag_resource, ResourceARN=arn + "0", TagKeys=["old"])

    cpu = {"TargetValue": 60, "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"}}
    scaling.put_scaling_policy(**web, PolicyName="cpu", PolicyType="TargetTrackingScaling", TargetTrackingScalingPolicyConfiguration=cpu)
    cloudwatch.put_metric_alarm(
        AlarmName="queue", Namespace="shop", MetricName="queue", Statistic="Sum",
        Period=60, EvaluationPeriods=1, Threshold=1, ComparisonOperator="GreaterThanThreshold",
    )
    of_policy, _, arn = sorted(one["AlarmArn"] for one in cloudwatch.describe_alarms()["MetricAlarms"])
    tags = [{"Key": "team", "Value": "shop"}, {"Key": "old", "Value": "yes"}]
    cloudwatch.tag_resource(ResourceARN=arn, Tags=tags)
    cloudwatch.untag_resource(ResourceARN=arn, TagKeys=["old"])
    assert cloudwatch.list_tags_for_resource(ResourceARN=arn)["Tags"] == tags[:1]
    refused("cannot be tagged", cloudwatch.tag_resource, ResourceARN=of_policy, Tags=tags)


def daemons():
    content = dict(family="guard", containerDefinitions=CONTAINERS, pidMode="shared")
    first, second = (ecs.register_daemon_task_definition(**content)["daemonTaskDefinitionArn"] for _ in range(2))
    assert ecs.describe_daemon_task_definition(daemonTaskDefinition=first)["daemonTaskDefinition"]["pidMode"] == "shared"
    assert [one["arn"] for one in ecs.list_daemon_task_definitions(revision="LAST_REGISTERED")["daemonTaskDefinitions"]] == [second]
    assert ecs.list_task_definition_families()["families"] == ["app"]
    refused("both", ecs.register_daemon_task_definition, family="app", containerDefinitions=CONTAINERS)

    wanted = dict(daemonTaskDefinitionArn=first, capacityProviderArns=["own"])
    refused("'own' was not found", ecs.create_daemon, daemonName="guard", **wanted)
    ecs.create_capacity_provider(name="own", autoScalingGroupProvider={"autoScalingGroupArn": "own"})
    refused("There is a service", ecs.create_daemon, daemonName="web", **wanted)
    tags = [{"key": "team", "value": "security"}]
    arn = ecs.create_daemon(daemonName="guard", tags=tags, **wanted)["daemonArn"]
    assert ecs.list_tags_for_resource(resourceArn=arn)["tags"] == tags
    assert [one["daemonArn"] for one in ecs.list_daemons()["daemonSummariesList"]] == [arn]
    assert len(ecs.list_services()["serviceArns"]) == 2

    rollout = {"drainPercent": 50.0, "bakeTimeInMinutes": 3, "alarms": {"alarmNames": ["errors"], "enable": True}}
    client("cloudwatch").put_metric_alarm(
        AlarmName="errors", Namespace="guard", MetricName="errors", Statistic="Sum",
        Period=60, EvaluationPeriods=1, Threshold=1, ComparisonOperator="GreaterThanThreshold",
    )
    wanted.update(daemonTaskDefinitionArn=second, deploymentConfiguration=rollout, critical=False)
    deployment = ecs.update_daemon(daemonArn=arn, **wanted)["deploymentArn"]
    assert ecs.describe_daemon(daemonArn=arn)["daemon"]["deploymentArn"] == deployment
    newest, _ = ecs.list_daemon_deployments(daemonArn=arn)["daemonDeployments"]
    assert newest["daemonDeploymentArn"] == deployment
    [described] = ecs.describe_daemon_deployments(daemonDeploymentArns=[deployment])["daemonDeployments"]
    assert described["deploymentConfiguration"] == rollout
    [revision] = ecs.describe_daemon_revisions(daemonRevisionArns=[described["targetDaemonRevision"]["arn"]])["daemonRevisions"]
    assert (revision["daemonTaskDefinitionArn"], revision["critical"]) == (second, False)

    user = user_with(
        {"Effect": "Allow", "Action": "ecs:*", "Resource": "*"},
        {"Effect": "Deny", "Action": "ecs:DeleteDaemon", "Resource": arn},
    )
    user.describe_daemon(daemonArn=arn)
    refused("explicit deny", user.delete_daemon, daemonArn=arn)
    refused("roadstead:UseHost", user.register_daemon_task_definition, **content)
    refused("roadstead:UseHost", user.update_daemon, daemonArn=arn, **wanted)

    ecs.delete_daemon_task_definition(daemonTaskDefinition=first)
    assert len(ecs.list_daemon_task_definitions()["daemonTaskDefinitions"]) == 1
    assert ecs.delete_daemon(daemonArn=arn)["status"] == "DELETE_IN_PROGRESS"
    refused("DaemonNotFoundException", ecs.delete_daemon, daemonArn=arn.replace("guard", "web"))


def user_with(*statements):
    iam = client("iam")
    iam.create_user(UserName="team")
    iam.put_user_policy(UserName="team", PolicyName="own", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": statements}))
    key = iam.create_access_key(UserName="team")["AccessKey"]
    return client("ecs", aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])


ecs = client("ecs")
ecs.create_cluster()
services()
tags_of_a_target_and_an_alarm()
if RECENT:
    daemons()
