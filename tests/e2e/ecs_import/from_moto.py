"""Imports a cluster from moto, applies it, and checks that no restricted route has opened."""

import json
import logging
import os
import urllib.error
import urllib.request
from pathlib import Path

import boto3
from moto.secretsmanager import utils as moto_secrets
from moto.server import ThreadedMotoServer
from testkit import ctl

ENDPOINT = "http://127.0.0.1:5000"
REGION = "eu-west-1"
SECRET = "correct-horse"


def client(service):
    return boto3.client(service, REGION, endpoint_url=ENDPOINT, aws_access_key_id="test", aws_secret_access_key="test")


def create_routing():
    """Returns the target group's ARN, and its label for scaling."""
    ec2, elb = client("ec2"), client("elbv2")
    subnet = ec2.describe_subnets()["Subnets"][0]
    firewall = ec2.create_security_group(GroupName="front", Description="front", VpcId=subnet["VpcId"])["GroupId"]
    for port, clients in [(8080, "0.0.0.0/0"), (8081, "203.0.113.0/24"), (8082, "0.0.0.0/0")]:
        ec2.authorize_security_group_ingress(GroupId=firewall, IpProtocol="tcp", FromPort=port, ToPort=port, CidrIp=clients)
    group = elb.create_target_group(
        Name="web", Protocol="HTTP", Port=8080, VpcId=subnet["VpcId"], HealthCheckIntervalSeconds=5, HealthCheckTimeoutSeconds=2, HealthyThresholdCount=2
    )["TargetGroups"][0]["TargetGroupArn"]
    forward = {"Type": "forward", "TargetGroupArn": group, "Order": 2}

    def balancer(name):
        return elb.create_load_balancer(Name=name, Subnets=[subnet["SubnetId"]], SecurityGroups=[firewall])["LoadBalancers"][0]["LoadBalancerArn"]

    def listener(arn, port):
        return elb.create_listener(LoadBalancerArn=arn, Protocol="HTTP", Port=port, DefaultActions=[forward])["Listeners"][0]["ListenerArn"]

    shop, guarded = balancer("shop"), balancer("guarded")
    public = listener(shop, 8080)
    listener(shop, 8081)
    listener(guarded, 8082)
    provider = dict.fromkeys(["Issuer", "AuthorizationEndpoint", "TokenEndpoint", "UserInfoEndpoint"], "https://login.example")
    login = {"Type": "authenticate-oidc", "Order": 1, "AuthenticateOidcConfig": {**provider, "ClientId": "shop", "ClientSecret": SECRET}}
    elb.create_rule(ListenerArn=public, Priority=10, Conditions=[{"Field": "path-pattern", "Values": ["/headers"]}], Actions=[login, forward])
    waf = client("wafv2")
    visibility = {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False, "MetricName": "office"}
    acl = waf.create_web_acl(Name="office", Scope="REGIONAL", DefaultAction={"Block": {}}, VisibilityConfig=visibility)
    waf.associate_web_acl(WebACLArn=acl["Summary"]["ARN"], ResourceArn=guarded)
    return group, f"{shop.split(':loadbalancer/')[1]}/{group.split(':')[-1]}"


def create_services(group):
    ecs = client("ecs")
    secret = client("secretsmanager").create_secret(Name="shop/db", SecretString=json.dumps({"password": SECRET}))["ARN"]
    client("ssm").put_parameter(Name="/shop/token", Value=SECRET, Type="SecureString")
    container = {
        "name": "web",
        "image": "sample:v1",
        "memory": 32,
        "portMappings": [{"containerPort": 8080}],
        "secrets": [{"name": "PASSWORD", "valueFrom": f"{secret}:password::"}, {"name": "TOKEN", "valueFrom": "/shop/token"}],
        "logConfiguration": {"logDriver": "splunk", "options": {"splunk-token": SECRET}},
    }
    ecs.create_cluster(clusterName="shop")
    ecs.register_task_definition(family="web", containerDefinitions=[container])
    target = {"targetGroupArn": group, "containerName": "web", "containerPort": 8080}
    ecs.create_service(cluster="shop", serviceName="web", taskDefinition="web", desiredCount=1, loadBalancers=[target])
    ecs.register_task_definition(family="idle", containerDefinitions=[{**container, "portMappings": []}])
    # More than DescribeServices accepts in one request.
    for number in range(11):
        ecs.create_service(cluster="shop", serviceName=f"idle-{number}", taskDefinition="idle", desiredCount=0)


def create_scaling(label):
    scaling = client("application-autoscaling")
    web = {"ServiceNamespace": "ecs", "ResourceId": "service/shop/web", "ScalableDimension": "ecs:service:DesiredCount"}
    scaling.register_scalable_target(**web, MinCapacity=1, MaxCapacity=3)
    tracking = {"TargetValue": 500, "PredefinedMetricSpecification": {"PredefinedMetricType": "ALBRequestCountPerTarget", "ResourceLabel": label}}
    scaling.put_scaling_policy(**web, PolicyName="requests", PolicyType="TargetTrackingScaling", TargetTrackingScalingPolicyConfiguration=tracking)
    steps = {"AdjustmentType": "ChangeInCapacity", "StepAdjustments": [{"MetricIntervalLowerBound": 0, "ScalingAdjustment": 1}]}
    policy = scaling.put_scaling_policy(**web, PolicyName="burst", PolicyType="StepScaling", StepScalingPolicyConfiguration=steps)
    client("cloudwatch").put_metric_alarm(
        AlarmName="web-busy",
        AlarmActions=[policy["PolicyARN"]],
        Namespace="AWS/ECS",
        MetricName="CPUUtilization",
        Dimensions=[{"Name": "ClusterName", "Value": "shop"}, {"Name": "ServiceName", "Value": "web"}],
        Statistic="Average",
        Period=60,
        EvaluationPeriods=3,
        Threshold=80,
        ComparisonOperator="GreaterThanThreshold",
    )
    scaling.put_scheduled_action(**web, ScheduledActionName="night", Schedule="cron(0 22 * * ? *)", ScalableTargetAction={"MaxCapacity": 2})


def start_source():
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    # One random suffix in 200 looks like a word of the secret's name.
    moto_secrets.generate_str_id = lambda **_: "qwzxvb"
    ThreadedMotoServer("127.0.0.1", 5000, verbose=False).start()
    group, label = create_routing()
    create_services(group)
    create_scaling(label)


def status(port, path="/"):
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{port}{path}", timeout=10).status
    except urllib.error.HTTPError as error:
        return error.code
    except ConnectionError:
        return None
    except urllib.error.URLError as error:
        assert isinstance(error.reason, ConnectionError), error
        return None


def main():
    start_source()
    Path("credentials").write_text("[old]\naws_access_key_id = test\naws_secret_access_key = test\n")
    os.environ.update(AWS_SHARED_CREDENTIALS_FILE="credentials", AWS_CONFIG_FILE="config")
    source = f"--profile old --region {REGION} --source-endpoint {ENDPOINT}"
    assert "ClusterNotFoundException" in ctl(f"import ecs missing {source}", code=1)
    report = ctl(f"import ecs shop {source} --copy-secrets")
    for expected in ["authenticate-oidc", "web ACL office", "203.0.113.0/24", "splunk", "12 services"]:
        assert expected in report, report
    assert SECRET not in report + Path("shop.yaml").read_text()
    assert SECRET in ctl("parameter get /shop/token")

    ctl("apply shop.yaml")
    statuses = [status(8080), status(8080, "/headers"), status(8081), status(8082)]
    assert statuses == [200, 403, None, None], statuses
    scaling = ctl("scaling describe web --cluster shop -o json")
    for expected in ["requests", "burst", "web-busy", "night"]:
        assert expected in scaling, scaling
    again = ctl("apply shop.yaml --dry-run")
    assert "no changes" in again, again


if __name__ == "__main__":
    main()
