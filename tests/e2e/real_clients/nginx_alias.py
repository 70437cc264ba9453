"""nginx resolves a Service Connect alias once, at startup, and still reaches the service after a deployment."""

import boto3
from harness import (
    HEALTH_CHECK,
    HERE,
    container,
    describe,
    ecs,
    get,
    network,
    register,
    wait_until_stable,
    web_server,
)
from testkit import eventually

NETWORK = network()


def create_service(name, definition, **service_connect):
    ecs.create_service(
        serviceName=name,
        taskDefinition=register(name, definition, networkMode="awsvpc"),
        desiredCount=1,
        networkConfiguration=NETWORK,
        serviceConnectConfiguration={"enabled": True, "namespace": "shop", **service_connect},
    )
    wait_until_stable(name)
    return ecs.list_tasks(serviceName=name)["taskArns"][0]


boto3.client("servicediscovery").create_http_namespace(Name="shop")
backend = create_service("backend", web_server("v1"), services=[{"portName": "http", "clientAliases": [{"dnsName": "api", "port": 8080}]}])
proxy = create_service("proxy", container(["nginx", "-e", "stderr", "-c", f"{HERE}/in_task/nginx.conf"], healthCheck=HEALTH_CHECK))
url = f"http://{describe(proxy)['containers'][0]['networkInterfaces'][0]['privateIpv4Address']}:8080/"
eventually(lambda: get(url) == "v1", 180, description="the first response")


def old_task_stopped():
    response = get(url)
    assert response in ("v1", "v2"), response
    return describe(backend)["lastStatus"] == "STOPPED"


ecs.update_service(service="backend", taskDefinition=register("backend", web_server("v2"), networkMode="awsvpc"))
eventually(old_task_stopped, 180, description="the old task to stop")
responses = {get(url) for _ in range(10)}
assert responses == {"v2"}, responses
assert describe(proxy)["lastStatus"] == "RUNNING"
