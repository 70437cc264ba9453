"""Two services in a new cluster of another region, behind two load balancers on port 80. Each answers at its own name.

They share an EFS file system.
"""

from answers import watch
from testkit import eventually_contains, try_output
from testkit.aws import client, rejected

ecs, elb, ec2, efs = client("ecs"), client("elbv2"), client("ec2"), watch(client("efs"))


def deploy(name, subnets, file_system):
    """Returns the DNS name of the service's load balancer."""
    balancer = elb.create_load_balancer(Name=name, Subnets=subnets)["LoadBalancers"][0]
    assert balancer["CanonicalHostedZoneId"].startswith("Z") and ":eu-west-1:" in balancer["LoadBalancerArn"], balancer
    group = elb.create_target_group(Name=name, Protocol="HTTP", Port=8080, TargetType="ip")["TargetGroups"][0]["TargetGroupArn"]
    forward = {"Type": "forward", "TargetGroupArn": group}
    elb.create_listener(LoadBalancerArn=balancer["LoadBalancerArn"], Protocol="HTTP", Port=80, DefaultActions=[forward])
    container = {
        "name": "app",
        "image": "sample:v1",
        "portMappings": [{"containerPort": 8080}],
        "environment": [{"name": "VERSION", "value": name}],
        "mountPoints": [{"sourceVolume": "files", "containerPath": "/files"}],
    }
    ecs.register_task_definition(
        family=name,
        networkMode="awsvpc",
        requiresCompatibilities=["FARGATE"],
        cpu="256",
        memory="512",
        containerDefinitions=[container],
        volumes=[{"name": "files", "efsVolumeConfiguration": {"fileSystemId": file_system}}],
    )
    ecs.create_service(
        cluster="production",
        serviceName=name,
        taskDefinition=name,
        desiredCount=1,
        launchType="FARGATE",
        networkConfiguration={"awsvpcConfiguration": {"subnets": subnets}},
        loadBalancers=[{"targetGroupArn": group, "containerName": "app", "containerPort": 8080}],
    )
    return balancer["DNSName"]


assert "localhost" in try_output("ctl setting set load-balancer-domain localhost")
ecs.create_cluster(clusterName="production")
zones = {"Name": "availability-zone", "Values": ["eu-west-1a", "eu-west-1b"]}
subnets = [subnet["SubnetId"] for subnet in ec2.describe_subnets(Filters=[zones])["Subnets"]]
assert len(subnets) == 2, subnets
file_system = efs.create_file_system()["FileSystemId"]
mount_target = efs.create_mount_target(FileSystemId=file_system, SubnetId=subnets[0])["MountTargetId"]
names = {service: deploy(service, subnets, file_system) for service in ("shop", "blog")}
for service, name in names.items():
    eventually_contains(f"curl --silent http://{name}/", f"{service} ")
    try_output(f"curl --silent http://{name}/write?file=/files/log")
eventually_contains("curl --silent http://127.0.0.1/", "shop ")

# A task finds the services of its own cluster by their short names.
eventually_contains(f"curl --silent http://{names['shop']}/via/blog:8080/", "blog ")
eventually_contains("ctl --cluster production logs blog", "blog serves")
assert "run on the hosts of cluster default" in try_output("ctl cluster describe production")
assert ecs.list_tasks(cluster="default")["taskArns"] == []

# A borrowed host can be described and named in the borrowing cluster, but not drained.
tasks = ecs.list_tasks(cluster="production")["taskArns"]
host = [ecs.describe_tasks(cluster="production", tasks=tasks)["tasks"][0]["containerInstanceArn"]]
[described] = ecs.describe_container_instances(cluster="production", containerInstances=host)["containerInstances"]
assert "blog" in try_output(f"ctl --cluster production task list --instance {described['ec2InstanceId']}")
[failure] = ecs.update_container_instances_state(cluster="production", containerInstances=host, status="DRAINING")["failures"]
assert failure["reason"] == "MISSING", failure

for service in names:
    ecs.delete_service(cluster="production", service=service, force=True)
    eventually_contains(f"ctl --cluster production service describe {service}", "INACTIVE")

# The file has a line from each service, and outlives the tasks and the file system.
rejected(efs.delete_file_system, "FileSystemInUse", FileSystemId=file_system)
efs.delete_mount_target(MountTargetId=mount_target)
efs.delete_file_system(FileSystemId=file_system)
try_output(f"ctl --cluster production volume backup {file_system} files.tar")
assert try_output("tar --extract --to-stdout --file files.tar") == "written\n" * 2
try_output(f"ctl --cluster production volume delete {file_system}")

ecs.delete_cluster(cluster="production")
assert len(ecs.list_container_instances(cluster="default", status="ACTIVE")["containerInstanceArns"]) == 1
