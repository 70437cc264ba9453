"""Sends requests to the service `web` of two tasks, and finds them again by each way to read metrics.

clients.py CTL ADDRESS-OF-WEB
"""

import base64
import http.client
import json
import shlex
import subprocess
import sys
import time
import urllib.parse

import boto3
import botocore.session
from botocore.exceptions import ClientError

CTL, WEB = sys.argv[1:]
START = int(time.time()) // 60 * 60 - 600
SPAN = {"StartTime": START, "EndTime": START + 1200}


def ctl(line, code=0):
    done = subprocess.run([CTL, *shlex.split(line)], capture_output=True, text=True)
    print(f"$ ctl {line}\n{done.stdout if line != 'aws env' else ''}{done.stderr}")
    assert done.returncode == code
    return done.stderr if code else done.stdout


AWS = dict(word.split("=", 1) for word in shlex.split(ctl("aws env"), comments=True) if "=" in word)
URL, KEY = AWS["AWS_ENDPOINT_URL"], (AWS["AWS_ACCESS_KEY_ID"], AWS["AWS_SECRET_ACCESS_KEY"])


def client(service, protocol=None):
    session = botocore.session.get_session()
    if protocol:
        model = session.get_component("data_loader").load_service_model(service, "service-2", api_version=None)
        model["metadata"].update(protocol=protocol, protocols=[protocol])
    return boto3.Session(*KEY, region_name="us-east-1", botocore_session=session).client(service, endpoint_url=URL)


def get(address, path, **headers):
    connection = http.client.HTTPConnection(address, timeout=10)
    connection.request("GET", path, headers=headers)
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def prometheus(path, key=KEY, **parameters):
    basic = base64.b64encode(":".join(key).encode()).decode()
    return get(urllib.parse.urlparse(URL).netloc, f"{path}?{urllib.parse.urlencode(parameters)}", Authorization=f"Basic {basic}")


def data(path, **parameters):
    status, text = prometheus(f"/api/v1/{path}", **parameters)
    assert status == 200, text
    return json.loads(text)["data"]


def eventually(what, condition):
    deadline = time.monotonic() + 45
    while not condition():
        assert time.monotonic() < deadline, f"gave up on {what}"
        time.sleep(0.2)


def wait_for(query):
    eventually(query, lambda: data("query", query=query)["result"])


def metric(namespace, name, **dimensions):
    return {"Namespace": namespace, "MetricName": name, "Dimensions": [{"Name": one, "Value": dimensions[one]} for one in dimensions]}


def statistic(watch, named, stat):
    query = {"Id": "a", "MetricStat": {"Metric": named, "Period": 1200, "Stat": stat}}
    [result] = watch.get_metric_data(MetricDataQueries=[query], **SPAN)["MetricDataResults"]
    assert [at.timestamp() for at in result["Timestamps"]] == [START], (named, result)
    return result["Values"][0]


def refused(words, call, **request):
    try:
        call(**request)
    except ClientError as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"not refused: {request}")


def own_metrics_add_up(watch, queue):
    depth = metric("Shop", "Depth", Queue=queue, Zone='a"\\<b>')
    datum = {"MetricName": "Depth", "Dimensions": depth["Dimensions"][::-1]}
    # So many that the SDK compresses them.
    watch.put_metric_data(Namespace="Shop", MetricData=[{**datum, "Value": 1}] * 200)
    watch.put_metric_data(Namespace="Shop", MetricData=[{**datum, "Values": [-2, 5], "Counts": [1, 3], "Timestamp": START + 5}])
    refused("a day ago", watch.put_metric_data, Namespace="Shop", MetricData=[{**datum, "Value": 1}, {**datum, "Value": 1, "Timestamp": 5}])
    refused("exactly one", watch.put_metric_data, Namespace="Shop", MetricData=[datum])
    refused("another Namespace", watch.put_metric_data, Namespace="AWS/ECS", MetricData=[{**datum, "Value": 1}])
    refused("multiple of 10", watch.get_metric_statistics, **depth, **SPAN, Period=7, Statistics=["Sum"])
    assert [statistic(watch, depth, one) for one in ("SampleCount", "Sum", "Minimum", "Maximum")] == [204, 213, -2, 5]
    assert watch.list_metrics(Dimensions=[{"Name": "Queue", "Value": queue}])["Metrics"] == [depth]


def only_allowed_keys_read():
    iam = client("iam")
    iam.create_user(UserName="grafana")
    made = iam.create_access_key(UserName="grafana")["AccessKey"]
    key = made["AccessKeyId"], made["SecretAccessKey"]
    assert [prometheus("/metrics", one)[0] for one in ((), (KEY[0], "wrong"), key)] == [401, 401, 403]
    policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "cloudwatch:GetMetricData", "Resource": "*"}]}
    iam.put_user_policy(UserName="grafana", PolicyName="read", PolicyDocument=json.dumps(policy))
    assert prometheus("/metrics", key)[0] == 200


def cloudwatch_tells(watch):
    [group] = client("elbv2").describe_target_groups()["TargetGroups"]
    balancer = {"LoadBalancer": group["LoadBalancerArns"][0].split("/", 1)[1]}
    both = {"TargetGroup": group["TargetGroupArn"].split(":")[-1], **balancer}
    for name, of, count in ("RequestCount", balancer, 24), ("RequestCountPerTarget", both, 12), ("HTTPCode_Target_4XX_Count", both, 3):
        assert statistic(watch, metric("AWS/ApplicationELB", name, **of), "Sum") == count, name
    times = metric("AWS/ApplicationELB", "TargetResponseTime", **both)
    [point] = watch.get_metric_statistics(**times, **SPAN, Period=1200, ExtendedStatistics=["p50", "p99"])["Datapoints"]
    assert point["ExtendedStatistics"]["p50"] < 0.5 < point["ExtendedStatistics"]["p99"] and point["Unit"] == "Seconds", point
    web = {"ClusterName": "default", "ServiceName": "web"}
    used = statistic(watch, metric("ECS/ContainerInsights", "MemoryUtilized", **web), "Maximum")
    assert 0 < used < 32 and abs(statistic(watch, metric("AWS/ECS", "MemoryUtilization", **web), "Maximum") - used / 0.32) < 0.01
    assert 0 < statistic(watch, metric("AWS/ECS", "CPUUtilization", **web), "Average") < 50
    assert statistic(watch, metric("ECS/ContainerInsights", "NetworkRxBytes", **web), "Maximum") > 0
    for listed in watch.list_metrics()["Metrics"]:
        assert statistic(watch, listed, "SampleCount") > 0


def prometheus_tells():
    page = prometheus("/metrics")[1]
    assert 'roadstead_target_group_answer_seconds_bucket{target_group="web",le="+Inf"} 24 ' in page, page
    assert data("label/service/values", **{"match[]": "roadstead_task_memory_bytes"}) == ["web"]
    [tasks] = data("query_range", query="count(roadstead_task_memory_bytes)", start=START, end=time.time(), step="1s")["result"]
    assert tasks["values"][-1][1] == "2"
    assert prometheus("/api/v1/query_range", query="1", start=0, end=START, step=1)[0] == 400


def ctl_tells():
    assert "requests/s of web:1" in ctl("metrics service web --since 1m")
    assert "disk % of" in ctl("metrics instances --since 30d")
    assert "roadstead_instance_disk_written_bytes_total" in ctl("metrics list")
    assert "at character 5" in ctl("metrics query sum(", 1)


def a_proposed_size_is_applied():
    assert "set-price" in ctl("cost")
    assert "without a currency" in ctl("cost set-price $40", 1)
    assert "no host nowhere" in ctl("cost set-price 40 nowhere", 1)
    ctl("cost set-price 40000")
    assert "too few samples" in ctl("cost apply web", 1)
    assert "16 MiB" in ctl("cost --since 20s")
    [before] = json.loads(ctl("cost --since 20s -o json"))["groups"]
    assert 0 < before["unused"] < before["cost"]
    ctl("cost apply web --since 20s")
    promised = before["cost"] - before["proposal"]["saving"]
    eventually("the saving", lambda: abs(json.loads(ctl("cost -o json"))["groups"][0]["cost"] - promised) < 0.02)


protocols = client("cloudwatch").meta.service_model.metadata.get("protocols", ["query"])
watches = {protocol: client("cloudwatch", protocol) for protocol in protocols}
for protocol, watch in watches.items():
    assert watch.meta.service_model.protocol == protocol
    own_metrics_add_up(watch, protocol)
only_allowed_keys_read()
wait_for("count(roadstead_task_memory_bytes) == 2")
for path in ["/"] * 20 + ["/absent"] * 3 + ["/slow?ms=600"]:
    get(WEB, path)
wait_for("roadstead_target_group_requests_total == 24")
for watch in watches.values():
    cloudwatch_tells(watch)
prometheus_tells()
ctl_tells()
a_proposed_size_is_applied()
print("CloudWatch was asked in", *protocols)
