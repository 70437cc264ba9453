"""Traefik's ECS provider discovers bridge and awsvpc tasks in two clusters, and follows their deployments."""

from harness import REGION, ecs, get, network, register, running, web_server
from testkit import eventually

TRAEFIK = [
    "traefik",
    "--global.checkNewVersion=false",
    "--global.sendAnonymousUsage=false",
    "--entryPoints.web.address=127.0.0.1:8000",
    f"--providers.ecs.region={REGION}",
    "--providers.ecs.autoDiscoverClusters",
    "--providers.ecs.refreshSeconds=1",
]
CLUSTERS = {"bridge": "shop", "awsvpc": "default"}


def release(mode, version):
    labels = {f"traefik.http.routers.{mode}.rule": f"Host(`{mode}.test`)"}
    return register(mode, web_server(f"{mode}-{version}", dockerLabels=labels), networkMode=mode)


def wait_for(mode, text):
    eventually(lambda: text in get("http://127.0.0.1:8000/", f"{mode}.test"), 180, description=f"{mode}.test to respond with {text}")


ecs.create_cluster(clusterName="shop")
for mode, cluster in CLUSTERS.items():
    fields = {"networkConfiguration": network()} if mode == "awsvpc" else {}
    ecs.create_service(cluster=cluster, serviceName=mode, taskDefinition=release(mode, 1), desiredCount=2, **fields)

with running(TRAEFIK):
    for mode, cluster in CLUSTERS.items():
        wait_for(mode, f"{mode}-1")
        ecs.update_service(cluster=cluster, service=mode, taskDefinition=release(mode, 2))
        wait_for(mode, f"{mode}-2")
        ecs.delete_service(cluster=cluster, service=mode, force=True)
        wait_for(mode, "404 page not found")
