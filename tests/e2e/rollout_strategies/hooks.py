"""A blue/green deployment as users of ECS write it: two groups in one rule, a test listener, hooks, an alarm.

Calls of ECS are signed by botocore without its model, which in Debian 12 is older than these members.
"""

import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest

server, test_port, revision = os.environ["AWS_ENDPOINT_URL"], int(sys.argv[1]), sys.argv[2]
session = boto3.Session()
elb, cloudwatch = (session.client(name, endpoint_url=server) for name in ["elbv2", "cloudwatch"])


def ecs(operation, **members):
    headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"AmazonEC2ContainerServiceV20141113.{operation}"}
    request = AWSRequest("POST", server, headers, json.dumps(members).encode())
    SigV4Auth(session.get_credentials(), "ecs", session.region_name).add_auth(request)
    try:
        return json.load(urlopen(Request(server, request.data, dict(request.headers))))
    except HTTPError as refusal:
        return json.load(refusal)


def deploy(**members):
    answer = ecs("UpdateService", service="web", forceNewDeployment=True, **members)
    assert "service" in answer, answer
    return ecs("ListServiceDeployments", service="web")["serviceDeployments"][0]["serviceDeploymentArn"]


def wait(arn, word):
    deadline = time.monotonic() + 60
    while True:
        found = ecs("DescribeServiceDeployments", serviceDeploymentArns=[arn])["serviceDeployments"][0]
        if word in [found["status"], found.get("lifecycleStage")]:
            return found
        assert time.monotonic() < deadline, found
        time.sleep(0.05)


def version(port):
    return urlopen(f"http://127.0.0.1:{port}/").read().split()[0].decode()


def weights():
    groups = elb.describe_rules(RuleArns=[rule])["Rules"][0]["Actions"][0]["ForwardConfig"]["TargetGroups"]
    return {one["TargetGroupArn"]: one["Weight"] for one in groups}


calls, answers = [], [{"hookStatus": "IN_PROGRESS", "callBackDelay": 1}, {"hookStatus": "SUCCEEDED"}, {"hookStatus": "FAILED"}]


class Hook(BaseHTTPRequestHandler):
    def do_POST(self):
        calls.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(answers.pop(0)).encode())


hook = HTTPServer(("127.0.0.1", 0), Hook)
threading.Thread(target=hook.serve_forever, daemon=True).start()

blue, green = (elb.describe_target_groups(Names=[name])["TargetGroups"][0]["TargetGroupArn"] for name in ["web", "web-green"])
balancer = elb.describe_load_balancers()["LoadBalancers"][0]["LoadBalancerArn"]
listener = elb.describe_listeners(LoadBalancerArn=balancer)["Listeners"][0]
groups = [{"TargetGroupArn": blue, "Weight": 1}, {"TargetGroupArn": green, "Weight": 0}]
both = [{"Type": "forward", "ForwardConfig": {"TargetGroups": groups}}]
elb.modify_listener(ListenerArn=listener["ListenerArn"], DefaultActions=both)
rule = elb.describe_rules(ListenerArn=listener["ListenerArn"])["Rules"][0]["RuleArn"]
test = elb.create_listener(LoadBalancerArn=balancer, Protocol="HTTP", Port=test_port, DefaultActions=both)["Listeners"][0]

details = {"suite": ["smoke", ""], "retries": 2, "strict": True}
hooks = [
    {"hookTargetArn": f"http://127.0.0.1:{hook.server_port}/", "lifecycleStages": ["PRE_SCALE_UP"], "hookDetails": details},
    {"targetType": "PAUSE", "lifecycleStages": ["POST_TEST_TRAFFIC_SHIFT"]},
]
advanced = {"alternateTargetGroupArn": green, "productionListenerRule": rule, "testListenerRule": test["ListenerArn"]}
arn = deploy(
    taskDefinition=revision,
    loadBalancers=[{"targetGroupArn": blue, "containerName": "web", "containerPort": 8080, "advancedConfiguration": advanced}],
    deploymentConfiguration={"strategy": "BLUE_GREEN", "bakeTimeInMinutes": 0, "lifecycleHooks": hooks},
)
called, paused = wait(arn, "POST_TEST_TRAFFIC_SHIFT")["lifecycleHookDetails"]
assert (called["status"], paused["status"]) == ("SUCCEEDED", "AWAITING_ACTION")
assert [(one["resourceArn"], one["hookDetails"]) for one in calls] == [(arn, details)] * 2, calls
assert (version(listener["Port"]), version(test_port), weights()) == ("v1", "v2", {blue: 100, green: 0})
assert "hookId must" in str(ecs("ContinueServiceDeployment", serviceDeploymentArn=arn, hookId=called["hookId"]))
ecs("ContinueServiceDeployment", serviceDeploymentArn=arn, hookId=paused["hookId"])
wait(arn, "SUCCESSFUL")
assert "ConflictException" in str(ecs("StopServiceDeployment", serviceDeploymentArn=arn))

# Whoever writes the rule again, as Terraform does, sends no request to the empty group.
elb.modify_listener(ListenerArn=listener["ListenerArn"], DefaultActions=both)
assert (version(listener["Port"]), weights()) == ("v2", {blue: 0, green: 100})

assert "hook at PRE_SCALE_UP failed" in wait(deploy(), "ROLLBACK_SUCCESSFUL")["rollback"]["reason"]

cloudwatch.put_metric_alarm(
    AlarmName="orders",
    Namespace="Shop",
    MetricName="LostOrders",
    Statistic="Sum",
    Period=60,
    EvaluationPeriods=1,
    Threshold=0,
    ComparisonOperator="GreaterThanThreshold",
    TreatMissingData="ignore",
)
alarms = {"alarmNames": ["orders"], "enable": True, "rollback": True}
arn = deploy(deploymentConfiguration={"bakeTimeInMinutes": 10, "lifecycleHooks": [], "alarms": alarms})
wait(arn, "BAKE_TIME")
assert weights() == {blue: 100, green: 0}
cloudwatch.set_alarm_state(AlarmName="orders", StateValue="ALARM", StateReason="orders are lost")
assert wait(arn, "ROLLBACK_SUCCESSFUL")["alarms"]["triggeredAlarmNames"] == ["orders"]
assert weights() == {blue: 0, green: 100}

# An alarm that is on already does not stop the cure.
wait(deploy(deploymentConfiguration={"bakeTimeInMinutes": 0}), "SUCCESSFUL")
