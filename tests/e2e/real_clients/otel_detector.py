"""OpenTelemetry's ECS resource detector agrees with the ECS and Logs APIs."""

from harness import (
    LOG_GROUP,
    describe,
    logs,
    network,
    python,
    register,
    result,
    start,
    stream,
)

for mode, fields in {"bridge": {}, "awsvpc": {"networkConfiguration": network()}}.items():
    arn = start(register(mode, python("detect.py"), networkMode=mode), **fields)
    attributes, metadata = result(arn)
    task = describe(arn)
    [log_stream] = logs.describe_log_streams(logGroupName=LOG_GROUP, logStreamNamePrefix=stream(arn))["logStreams"]
    expected = {
        "cloud.platform": "aws_ecs",
        "aws.ecs.cluster.arn": task["clusterArn"],
        "aws.ecs.container.arn": task["containers"][0]["containerArn"],
        "aws.ecs.launchtype": "ec2",
        "aws.ecs.task.arn": arn,
        "aws.ecs.task.family": mode,
        "aws.ecs.task.revision": "1",
        "aws.log.group.names": [LOG_GROUP],
        "aws.log.stream.names": [stream(arn)],
        "aws.log.stream.arns": [log_stream["arn"]],
    }
    for name, value in expected.items():
        assert attributes.get(name) == value, f"{name} is {attributes.get(name)}, not {value}"

    # Python's detector does not read the zone or the address.
    assert metadata["AvailabilityZone"] == task["availabilityZone"], metadata
    [interface] = metadata["Containers"][0]["Networks"]
    assert interface["NetworkMode"] == mode and interface["IPv4Addresses"], interface
