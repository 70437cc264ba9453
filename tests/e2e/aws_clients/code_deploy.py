"""CodeDeploy deployments: an approval, a stop, a broken revision, and the permissions that a deployer needs."""

import json

from answers import watch
from testkit import eventually_contains, try_output
from testkit.aws import client, rejected

ecs, elb, iam, code_deploy = client("ecs"), client("elbv2"), client("iam"), watch(client("codedeploy"))
GROUP = {"applicationName": "shop", "deploymentGroupName": "web"}
PRODUCTION, TEST = (f"curl --silent http://127.0.0.1:{port}/" for port in (8001, 8002))
APP_SPEC = """\ufeffversion: 0.0\r
Resources:\r
  - TargetService:\r
      Type: AWS::ECS::Service\r
      Properties:\r
        TaskDefinition: "%s"\r
        LoadBalancerInfo: {ContainerName: app, ContainerPort: 8080}\r
"""


def register(**settings):
    container = {"name": "app", "image": "sample:v1", "memory": 32, "portMappings": [{"containerPort": 8080}], **settings}
    return ecs.register_task_definition(family="web", containerDefinitions=[container])["taskDefinition"]["taskDefinitionArn"]


def deploy(definition, caller=code_deploy, more=""):
    revision = {"revisionType": "AppSpecContent", "appSpecContent": {"content": APP_SPEC % definition + more}}
    return caller.create_deployment(**GROUP, revision=revision)["deploymentId"]


def wait_for(deployment, status):
    eventually_contains(lambda: code_deploy.get_deployment(deploymentId=deployment)["deploymentInfo"]["status"], status)


def route(port, group):
    forward = {"Type": "forward", "TargetGroupArn": group}
    [listener] = elb.create_listener(LoadBalancerArn=balancer, Protocol="HTTP", Port=port, DefaultActions=[forward])["Listeners"]
    return {"listenerArns": [listener["ListenerArn"]]}


balancer = elb.create_load_balancer(Name="web")["LoadBalancers"][0]["LoadBalancerArn"]
blue, green = (elb.create_target_group(Name=name)["TargetGroups"][0]["TargetGroupArn"] for name in ("blue", "green"))
pair = {"targetGroups": [{"name": "green"}, {"name": "blue"}], "prodTrafficRoute": route(8001, blue), "testTrafficRoute": route(8002, green)}
v1, v2 = register(), register(image="sample:v2")
created = ecs.create_service(
    serviceName="web",
    taskDefinition=v1,
    desiredCount=1,
    deploymentController={"type": "CODE_DEPLOY"},
    loadBalancers=[{"targetGroupArn": blue, "containerName": "app", "containerPort": 8080}],
)["service"]
settings = {
    "serviceRoleArn": "arn:aws:iam::000000000000:role/deploy",
    "ecsServices": [{"clusterName": "default", "serviceName": "web"}],
    "loadBalancerInfo": {"targetGroupPairInfoList": [pair]},
    "autoRollbackConfiguration": {"enabled": True, "events": ["DEPLOYMENT_FAILURE"]},
    "blueGreenDeploymentConfiguration": {
        "deploymentReadyOption": {"actionOnTimeout": "STOP_DEPLOYMENT", "waitTimeInMinutes": 5},
        "terminateBlueInstancesOnDeploymentSuccess": {"action": "TERMINATE"},
    },
}
code_deploy.create_application(applicationName="shop", computePlatform="ECS")
code_deploy.create_deployment_group(**GROUP, **settings)
assert code_deploy.get_deployment_group(**GROUP)["deploymentGroupInfo"]["loadBalancerInfo"] == settings["loadBalancerInfo"]
eventually_contains("ctl service describe web -o json", "COMPLETED")

deployment = deploy(v2)
wait_for(deployment, "Ready")
eventually_contains(TEST, "v2 ")
assert try_output(PRODUCTION).startswith("v1 ")
rejected(deploy, deployment, definition=v1)
code_deploy.continue_deployment(deploymentId=deployment)
wait_for(deployment, "Succeeded")
assert try_output(PRODUCTION).startswith("v2 ")

# Terraform would try to remove any settings that the deployment has added.
[service] = ecs.describe_services(services=["web"])["services"]
for field in ("deploymentConfiguration", "loadBalancers", "deploymentController"):
    assert service[field] == created[field], (service[field], created[field])

deployment = deploy(v1)
wait_for(deployment, "Ready")
code_deploy.stop_deployment(deploymentId=deployment)
wait_for(deployment, "Stopped")
eventually_contains(TEST, "v2 ")

wait_for(deploy(register(command=["--no-such-flag"])), "Failed")
assert try_output(PRODUCTION).startswith("v2 ")
rejected(deploy, "Lambda", definition=v1, more="Hooks: [{BeforeInstall: check}]")

iam.create_user(UserName="pipeline")
policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "codedeploy:*", "Resource": "*"}]}
iam.put_user_policy(UserName="pipeline", PolicyName="deploy", PolicyDocument=json.dumps(policy))
key = iam.create_access_key(UserName="pipeline")["AccessKey"]
pipeline = client("codedeploy", key["AccessKeyId"], key["SecretAccessKey"])
rejected(deploy, "roadstead:UseHost", definition=register(privileged=True), caller=pipeline)
change = {"currentDeploymentGroupName": "web", "deploymentConfigName": "CodeDeployDefault.ECSLinear10PercentEvery3Minutes"}
rejected(pipeline.update_deployment_group, "ecs:UpdateService", applicationName="shop", **change)
wait_for(deploy(v1, pipeline), "Ready")
