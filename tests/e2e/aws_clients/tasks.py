"""What a task hears of itself at 169.254.170.2, by commands that run in it as `aws ecs execute-command` runs them."""

import json
import os

import boto3
from answers import watch
from plugin import Plugin

server = os.environ["AWS_ENDPOINT_URL"]
ecs, iam, sts = (watch(boto3.client(name, endpoint_url=server)) for name in ["ecs", "iam", "sts"])


def execute(task, command):
    session = ecs.execute_command(cluster="default", task=task, command=command, interactive=True)["session"]
    written, told = Plugin(session).run()
    assert not told, told
    return written


trust = {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ecs-tasks.amazonaws.com"}}
role = iam.create_role(RoleName="worker", AssumeRolePolicyDocument=json.dumps({"Statement": [trust]}))["Role"]["Arn"]
container = {"name": "main", "image": "box:v1", "memory": 64, "command": ["sleep", "86399"], "stopTimeout": 2}
ecs.register_task_definition(family="worker", taskRoleArn=role, networkMode="awsvpc", containerDefinitions=[container])
service = ecs.create_service(cluster="default", serviceName="worker", taskDefinition="worker", desiredCount=1, enableExecuteCommand=True)["service"]
ecs.get_waiter("services_stable").wait(cluster="default", services=["worker"], WaiterConfig={"Delay": 1, "MaxAttempts": 30})
task = ecs.list_tasks(cluster="default", serviceName="worker")["taskArns"][0]

assert execute(task, "cat /srv/index.html") == "from inside"
told = json.loads(execute(task, "wget -qO- $ECS_CONTAINER_METADATA_URI_V4/task"))
assert (told["TaskARN"], told["Family"], told["KnownStatus"]) == (task, "worker", "RUNNING"), told
stats = json.loads(execute(task, "wget -qO- $ECS_CONTAINER_METADATA_URI_V4/task/stats"))
assert set(stats) == {container["DockerId"] for container in told["Containers"]}, stats
stats = json.loads(execute(task, "wget -qO- $ECS_CONTAINER_METADATA_URI_V4/stats"))
assert stats["cpu_stats"]["cpu_usage"]["total_usage"] > stats["precpu_stats"]["cpu_usage"]["total_usage"] > 0, stats
assert 0 < stats["memory_stats"]["usage"] < stats["memory_stats"]["limit"], stats
told = json.loads(execute(task, "wget -qO- $ECS_CONTAINER_METADATA_URI_V4"))
assert told["Name"] == "main" and told["Networks"][0]["IPv4Addresses"], told

keys = json.loads(execute(task, "wget -qO- http://169.254.170.2$AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"))
own = boto3.client(
    "sts",
    endpoint_url=server,
    aws_access_key_id=keys["AccessKeyId"],
    aws_secret_access_key=keys["SecretAccessKey"],
    aws_session_token=keys["Token"],
)
assert own.get_caller_identity()["Arn"].endswith(f":assumed-role/worker/{task.rsplit('/')[-1]}")

# The shell of a user ends with the user, and so does a token that is not used yet.
guest = {"UserName": "shell"}
iam.create_user(**guest)
iam.put_user_policy(**guest, PolicyName="own", PolicyDocument=json.dumps({"Statement": [{"Effect": "Allow", "Action": "ecs:*", "Resource": "*"}]}))
key = iam.create_access_key(**guest)["AccessKey"]
as_guest = boto3.client("ecs", endpoint_url=server, aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])
shell, unused = (as_guest.execute_command(task=task, command="echo in; sleep 600", interactive=True)["session"] for _ in range(2))


def remove_guest():
    iam.delete_access_key(**guest, AccessKeyId=key["AccessKeyId"])
    iam.delete_user_policy(**guest, PolicyName="own")
    iam.delete_user(**guest)


assert Plugin(shell).run(remove_guest)[1].endswith("user/shell was removed.")
assert "not valid any more" in Plugin(unused).run()[1]

# A task where a user wants it, with another role than its definition says.
other = iam.create_role(RoleName="other", AssumeRolePolicyDocument=json.dumps({"Statement": [trust]}))["Role"]["Arn"]
instance = ecs.list_container_instances()["containerInstanceArns"][0]
ecs.put_attributes(attributes=[{"name": "rack", "value": "a", "targetId": instance}])
listed = ecs.list_attributes(targetType="container-instance", attributeName="rack")["attributes"]
assert [one["value"] for one in listed] == ["a"], listed
ecs.delete_attributes(attributes=[{"name": "rack", "targetId": instance}])
started = ecs.start_task(
    containerInstances=[instance, "nowhere"], taskDefinition="worker", overrides={"taskRoleArn": other}, enableExecuteCommand=True
)
assert [one["reason"] for one in started["failures"]] == ["MISSING"], started
chosen = started["tasks"][0]["taskArn"]
ecs.get_waiter("tasks_running").wait(tasks=[chosen], WaiterConfig={"Delay": 1, "MaxAttempts": 30})
told = json.loads(execute(chosen, "wget -qO- http://169.254.170.2$AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"))
assert told["RoleArn"] == other, told["RoleArn"]
ecs.stop_task(task=chosen)

protected = ecs.update_task_protection(cluster="default", tasks=[task], protectionEnabled=True, expiresInMinutes=5)
assert protected["protectedTasks"][0]["protectionEnabled"], protected
state = json.loads(execute(task, "wget -qO- $ECS_AGENT_URI/task-protection/v1/state"))["protection"]
assert state["ProtectionEnabled"] and state["TaskArn"] == task, state
ecs.update_service(cluster="default", service="worker", desiredCount=0)
deployment = ecs.list_service_deployments(cluster="default", service="worker")["serviceDeployments"][0]
described = ecs.describe_service_deployments(serviceDeploymentArns=[deployment["serviceDeploymentArn"]])["serviceDeployments"][0]
assert described["targetServiceRevision"]["arn"] == deployment["targetServiceRevisionArn"], described
assert ecs.describe_tasks(cluster="default", tasks=[task])["tasks"][0]["desiredStatus"] == "RUNNING", "it is protected"
ecs.update_task_protection(cluster="default", tasks=[task], protectionEnabled=False)
ecs.get_waiter("tasks_stopped").wait(cluster="default", tasks=[task], WaiterConfig={"Delay": 1, "MaxAttempts": 60})
print("tasks know who they are")
