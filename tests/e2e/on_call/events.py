"""SNS, EventBridge and Scheduler through boto3."""

import json
from datetime import UTC, datetime, timedelta

from harness import Endpoint, MailServer, container, ecs, register
from testkit import contains, ctl, eventually_contains
from testkit.aws import client

sns, events, scheduler, cloudwatch, logs = map(client, ["sns", "events", "scheduler", "cloudwatch", "logs"])


def topic(name, **attributes):
    arn, endpoint = sns.create_topic(Name=name)["TopicArn"], Endpoint()
    sns.subscribe(TopicArn=arn, Protocol="http", Endpoint=endpoint.url, Attributes=attributes)
    return arn, endpoint


def rule(name, detail_type, detail, **target):
    arn, endpoint = topic(name, RawMessageDelivery="true")
    events.put_rule(Name=name, EventPattern=json.dumps({"source": ["aws.ecs"], "detail-type": [detail_type], "detail": detail}))
    events.put_targets(Rule=name, Targets=[{"Id": "topic", "Arn": arn, **target}])
    return endpoint


def alarms_reach_subscribers():
    arn, endpoint = topic("alarms")
    sns.subscribe(TopicArn=arn, Protocol="email", Endpoint="team@shop.example")
    eventually_contains("ctl status", "ctl notify add mail")
    mail = MailServer(25)
    ctl(f"notify add mail smtp://{mail.address}?tls=none --from roadstead@shop.example --to ops@shop.example")
    ctl("notify silence *")
    cloudwatch.put_metric_data(Namespace="Shop", MetricData=[{"MetricName": "Jobs", "Value": 3, "StorageResolution": 1}])
    jobs = {"Id": "jobs", "ReturnData": False, "MetricStat": {"Metric": {"Namespace": "Shop", "MetricName": "Jobs"}, "Period": 10, "Stat": "Sum"}}
    cloudwatch.put_metric_alarm(
        AlarmName="backlog", Metrics=[jobs, {"Id": "weighted", "Expression": "IF(jobs > 2, jobs * 10, 0)"}], AlarmActions=[arn],
        EvaluationPeriods=6, DatapointsToAlarm=1, ComparisonOperator="GreaterThanThreshold", Threshold=20,
    )
    request = endpoint.next()
    assert request.headers["x-amz-sns-message-type"] == "Notification"
    alarm = json.loads(json.loads(request.body)["Message"])
    assert (alarm["AlarmName"], alarm["NewStateValue"]) == ("backlog", "ALARM"), alarm
    message = mail.next()
    assert message["To"] == "team@shop.example" and message["Subject"].startswith('ALARM: "backlog"'), message

    only_rules = {"Effect": "Allow", "Principal": {"Service": "events.amazonaws.com"}, "Action": "sns:Publish", "Resource": arn}
    sns.set_topic_attributes(TopicArn=arn, AttributeName="Policy", AttributeValue=json.dumps({"Statement": [only_rules]}))
    for state in ["OK", "ALARM"]:
        cloudwatch.set_alarm_state(AlarmName="backlog", StateValue=state, StateReason="test")
    eventually_contains("ctl status", "Alarm backlog could not publish")
    assert endpoint.empty()


def messages_are_filtered_and_retried():
    arn, endpoint = topic("orders", RawMessageDelivery="true", FilterPolicy='{"total": [{"numeric": [">", 10]}]}')
    endpoint.status = 500
    for total in ["5", "50"]:
        sns.publish(TopicArn=arn, Message=total, MessageAttributes={"total": {"DataType": "Number", "StringValue": total}})
    eventually_contains("ctl status", "SNS topic orders")
    endpoint.status = 200
    assert endpoint.next().body == b"50"


def schedules_run_tasks_whose_events_match_rules():
    failures = rule("failures", "ECS Task State Change", {"lastStatus": ["STOPPED"], "containers": {"exitCode": [{"anything-but": 0}]}})
    cluster = ecs.describe_clusters()["clusters"][0]["clusterArn"]
    task = {"Arn": cluster, "EcsParameters": {"TaskDefinitionArn": register("job", container("print('cleaned up')"))}}
    logs.create_log_group(logGroupName="/aws/events/ecs")
    group = logs.describe_log_groups(logGroupNamePrefix="/aws/events")["logGroups"][0]["arn"]
    events.put_targets(Rule="failures", Targets=[{"Id": "log", "Arn": group}, {"Id": "cleanup", **task}])
    overrides = {"containerOverrides": [{"name": "app", "command": ["python3", "-c", "exit(9)"]}]}
    scheduler.create_schedule(
        Name="once", ScheduleExpression=f"at({datetime.now(UTC) + timedelta(seconds=6):%Y-%m-%dT%H:%M:%S})", FlexibleTimeWindow={"Mode": "OFF"},
        Target={**task, "RoleArn": "arn:aws:iam::123456789012:role/scheduler", "Input": json.dumps(overrides)},
    )
    event = json.loads(failures.next().body)
    assert event["detail"]["containers"][0]["exitCode"] == 9 and event["resources"] == [event["detail"]["taskArn"]], event
    assert datetime.fromisoformat(event["detail"]["stoppedAt"]) < datetime.now(UTC)
    eventually_contains("ctl logs /aws/events/ecs", event["id"])
    eventually_contains("ctl logs job", "cleaned up")
    events.put_rule(Name="nightly", ScheduleExpression="cron(0 3 * * ? *)")
    events.put_targets(Rule="nightly", Targets=[{"Id": "job", **task}])
    contains(ctl("schedule list"), "once-", "nightly-")
    scheduler.delete_schedule(Name="once")
    events.remove_targets(Rule="nightly", Ids=["job"])
    assert "job" not in ctl("schedule list") and failures.empty()


def deployments_and_instances_send_events():
    transformer = {"InputPathsMap": {"service": "$.resources[0]"}, "InputTemplate": '{"text": "<service> is live"}'}
    deployments = rule("live", "ECS Deployment State Change", {"eventName": ["SERVICE_DEPLOYMENT_COMPLETED"]}, InputTransformer=transformer)
    instances = rule("draining", "ECS Container Instance State Change", {"status": ["DRAINING"]})
    ctl("service create web --image sample:v1 --min-ready 1s")
    contains(json.loads(deployments.next().body)["text"], "service/default/web is live")
    ecs.update_container_instances_state(containerInstances=ecs.list_container_instances()["containerInstanceArns"], status="DRAINING")
    assert json.loads(instances.next().body)["detail"]["agentConnected"] is True


alarms_reach_subscribers()
messages_are_filtered_and_retried()
schedules_run_tasks_whose_events_match_rules()
deployments_and_instances_send_events()
