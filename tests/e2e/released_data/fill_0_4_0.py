"""Creates what release 0.4.0 added. All keys and passwords here are made up."""

import json

import fill
import fill_0_3_0
from fill import IMAGE
from installation import Installation, wait_for

COMPOSE = f"""
x-roadstead: {{generate: [PASSWORD]}}
services:
  app:
    image: {IMAGE}
    command: [/busybox, sleep, 1d]
    stop_grace_period: 1s
    mem_limit: 32m
    healthcheck: {{test: [CMD, /busybox, "true"], interval: 1s}}
    environment: {{PASSWORD: $PASSWORD, VERSION: first}}
"""
VOLUME = """\
    volumes: [files:/files]
volumes: {files: {}}
"""


def everything(host: Installation) -> dict[str, list[str]]:
    """Returns the queries that cannot be derived from the server's lists, by role."""
    queries = fill_0_3_0.everything(host)
    for part in (releases, deleted_volume, express):
        queries["server"] += part(host)
    host.ctl("listener update public:8080 --trusted-proxies 198.51.100.0/24")
    fill.wait_for_web(host)
    return queries


def deploy(host: Installation, project: str, compose: str) -> None:
    (host.directory / project).mkdir(exist_ok=True)
    (host.directory / project / "compose.yaml").write_text(compose)
    host.ctl(f"up --file {project}/compose.yaml")


def releases(host: Installation) -> list[str]:
    deploy(host, "wiki", COMPOSE)
    deploy(host, "wiki", COMPOSE.replace("first", "second"))
    return ["ctl ps --project wiki", "ctl ps --project wiki --releases"]


def deleted_volume(host: Installation) -> list[str]:
    """No recorded answer has the volume, because it expires after seven days. The server must still read its record."""
    deploy(host, "retired", COMPOSE + VOLUME)
    host.ctl("down --project retired --volumes --yes")
    return []


def express(host: Installation) -> list[str]:
    role = "arn:aws:iam::000000000000:role/job"
    command = ["/busybox", "httpd", "-f", "-p", "8080", "-h", "/etc"]
    arn = host.ecs(
        "CreateExpressGatewayService",
        serviceName="express",
        executionRoleArn=role,
        infrastructureRoleArn=role,
        primaryContainer={"image": IMAGE, "containerPort": 8080, "command": command},
        healthCheckPath="/hosts",
        cpu="256",
        memory="64",
    )["service"]["serviceArn"]

    def is_deployed() -> bool:
        return host.json("service describe express")["services"][0]["deployments"][0]["rolloutState"] == "COMPLETED"

    wait_for("the Express service", is_deployed)
    return [f"ecs DescribeExpressGatewayService {json.dumps({'serviceArn': arn})}"]
