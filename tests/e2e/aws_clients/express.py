"""An Express service answers over HTTPS during a good and a bad update, and leaves nothing behind."""

import time
from datetime import UTC, datetime
from pathlib import Path

from answers import check
from testkit import eventually_contains, try_output
from testkit.aws import client

ecs, acm, ec2, elb = client("ecs"), client("acm"), client("ec2"), client("elbv2")
for verb in ("Create", "Describe", "Update", "Delete"):
    ecs.meta.events.register(f"after-call.ecs.{verb}ExpressGatewayService", check)
ROLE = "arn:aws:iam::000000000000:role/express"
ARN = "arn:aws:ecs:eu-west-1:000000000000:service/default/web"


def describe():
    return ecs.describe_express_gateway_service(serviceArn=ARN)["service"]


def deploy(image, version, port, meanwhile=lambda: None):
    """Makes the calls of the GitHub action amazon-ecs-deploy-express-service, and returns the deployment's final status."""
    container = {
        "image": image,
        "containerPort": port,
        "command": ["--port", str(port)],
        "environment": [{"name": "VERSION", "value": version}],
    }
    request = {
        "executionRoleArn": ROLE,
        "primaryContainer": container,
        "healthCheckPath": "/health",
        "memory": "64",
    }
    started, deadline = datetime.now(UTC), time.monotonic() + 180
    if ecs.describe_services(cluster="default", services=["web"])["services"]:
        ecs.update_express_gateway_service(serviceArn=ARN, **request)
    else:
        # The group has no ingress rule.
        network = {
            "securityGroups": [
                ec2.create_security_group(GroupName="web", Description="web")["GroupId"]
            ]
        }
        ecs.create_express_gateway_service(
            serviceName="web",
            infrastructureRoleArn=ROLE,
            networkConfiguration=network,
            **request,
        )
    listed = ecs.list_service_deployments(
        cluster=describe()["cluster"], service=ARN, createdAt={"after": started}
    )
    arns = [
        deployment["serviceDeploymentArn"]
        for deployment in listed["serviceDeployments"]
    ]
    while "IN_PROGRESS" in (
        status := ecs.describe_service_deployments(serviceDeploymentArns=arns)[
            "serviceDeployments"
        ][0]["status"]
    ):
        assert time.monotonic() < deadline, try_output("ctl service describe web")
        meanwhile()
        time.sleep(0.2)
    return status


def answers(*versions):
    answer = try_output(
        f"curl --silent --max-time 10 --cacert authority.pem https://{endpoint}/"
    )
    assert answer.startswith(versions), answer


try_output("ctl setting set load-balancer-domain localhost")
assert deploy("sample:v1", "one", 8080) == "SUCCESSFUL"
endpoint = describe()["activeConfigurations"][0]["ingressPaths"][0]["endpoint"]
[certificate] = acm.list_certificates()["CertificateSummaryList"]
Path("authority.pem").write_text(
    acm.get_certificate(CertificateArn=certificate["CertificateArn"])[
        "CertificateChain"
    ]
)
answers("one")
eventually_contains(
    lambda: str(client("logs").filter_log_events(logGroupName="/aws/ecs/default/web")),
    "one serves",
)

assert deploy("sample:v1", "two", 8081, lambda: answers("one", "two")) == "SUCCESSFUL"
answers("two")

# Nothing listens at this registry's address.
status = deploy("127.0.0.1:1/missing", "three", 8082, lambda: answers("two"))
assert status == "ROLLBACK_SUCCESSFUL", status
eventually_contains(
    lambda: (
        answers("two")
        or try_output(f"ctl ps --releases --project {endpoint.split('.')[0]} -o json")
    ),
    "ROLLED_BACK",
)
container = describe()["activeConfigurations"][0]["primaryContainer"]
assert (container["image"], container["containerPort"]) == ("sample:v1", 8081), (
    container
)
assert "missing" in describe()["status"]["statusReason"], describe()

ecs.delete_express_gateway_service(serviceArn=ARN)
eventually_contains(lambda: describe()["status"]["statusCode"], "INACTIVE")
assert (
    not elb.describe_load_balancers()["LoadBalancers"]
    and not elb.describe_target_groups()["TargetGroups"]
)
assert (
    not acm.list_certificates()["CertificateSummaryList"]
    and not ecs.list_task_definitions()["taskDefinitionArns"]
)
