"""A pipeline deploys with boto3, and takes its result from the newest service deployment."""

from harness import container, ecs, register, wait_until_stable, web_server
from testkit import eventually


def newest_if_finished():
    newest = ecs.list_service_deployments(service="web")["serviceDeployments"][0]
    [deployment] = ecs.describe_service_deployments(serviceDeploymentArns=[newest["serviceDeploymentArn"]])["serviceDeployments"]
    return None if deployment["status"].endswith(("PENDING", "REQUESTED", "IN_PROGRESS")) else deployment


def deploy(definition):
    ecs.update_service(service="web", taskDefinition=definition)
    return eventually(newest_if_finished, 180, description="the deployment to finish")


def task_definition(revision):
    return ecs.describe_service_revisions(serviceRevisionArns=[revision])["serviceRevisions"][0]["taskDefinition"]


good, bad, fixed = (register("web", version) for version in (web_server("v1"), container(["missing"]), web_server("v3")))
breaker = {"deploymentCircuitBreaker": {"enable": True, "rollback": True}}
ecs.create_service(serviceName="web", taskDefinition=good, desiredCount=1, deploymentConfiguration=breaker)
wait_until_stable("web")

failed = deploy(bad)
assert failed["status"] == "ROLLBACK_SUCCESSFUL", failed
assert task_definition(failed["targetServiceRevision"]["arn"]) == bad, failed
assert task_definition(failed["rollback"]["serviceRevisionArn"]) == good, failed
assert ecs.describe_services(services=["web"])["services"][0]["taskDefinition"] == good

assert deploy(fixed)["status"] == "SUCCESSFUL"
history = [deployment["status"] for deployment in ecs.list_service_deployments(service="web")["serviceDeployments"]]
assert history == ["SUCCESSFUL", "ROLLBACK_SUCCESSFUL", "SUCCESSFUL"], history
