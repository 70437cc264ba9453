"""Searches, queries and metric filters, through ctl and boto3."""

import json
import time
from pathlib import Path

from harness import container, run_task
from testkit import contains, ctl, eventually_contains
from testkit.aws import client

logs, cloudwatch, start = client("logs"), client("cloudwatch"), int(time.time())
REQUESTS = """
import json
for n in range(100):
    print(json.dumps({"n": n, "path": f"/{n % 2}", "http": {"status": 500 if n % 25 == 7 else 200}}))
"""
TRACE = "2026-03-02 08:00:01 ERROR failed\njava.io.IOException\n\tat Shop.pay"


def messages(flags):
    return [json.loads(line)["message"] for line in ctl(f"logs {flags} -o json").splitlines() if not line.startswith("note:")]


def numbers(flags):
    return [json.loads(message)["n"] for message in messages(f"api {flags}")]


def awslogs(group, **options):
    return {"logDriver": "awslogs", "options": {"awslogs-group": group, "awslogs-region": "eu-west-1", **options}}


def counted():
    points = cloudwatch.get_metric_statistics(
        Namespace="Shop", MetricName="Errors", Dimensions=[{"Name": "path", "Value": "/1"}],
        StartTime=start - 60, EndTime=start + 600, Period=60, Statistics=["Sum"],
    )
    return [sum(point["Sum"] for point in points["Datapoints"])]


logs.create_log_group(logGroupName="/ecs/api")
transformation = {"metricNamespace": "Shop", "metricName": "Errors", "metricValue": "1", "dimensions": {"path": "$.path"}}
logs.put_metric_filter(logGroupName="/ecs/api", filterName="errors", filterPattern="{ $.http.status >= 500 }", metricTransformations=[transformation])
run_task("api", container(REQUESTS, logConfiguration=awslogs("/ecs/api")))
eventually_contains(counted, 2)
assert numbers("--field http.status>=500") == [7, 32, 57, 82]
assert numbers("--field http.status=500 --field path=/1 --limit 1 -C 1") == [56, 57, 58]
assert numbers("""--regex '"N": 9[89],' -i""") == [98, 99]
assert numbers("--until 1h") == []
assert sum(map(int, json.loads(ctl("logs api --histogram --filter 500 -o json"))["counts"])) == 4
contains(ctl("logs api --query 'dedup n'", code=1), "dedup is not supported")

query = "filter http.status = 500 | stats count(*) as errors, max(n) as last by path | sort last desc | limit 1"
query_id = logs.start_query(logGroupName="/ecs/api", startTime=start, endTime=start + 600, queryString=query)["queryId"]
eventually_contains(lambda: logs.get_query_results(queryId=query_id)["status"], "Complete")
rows = [{cell["field"]: cell["value"] for cell in row} for row in logs.get_query_results(queryId=query_id)["results"]]
assert rows == json.loads(ctl(f"logs api --query '{query}' -o json")) == [{"path": "/0", "errors": "2", "last": "82"}], rows

multiline = awslogs("/ecs/java", **{"awslogs-datetime-format": "%Y-%m-%d %H:%M:%S"})
run_task("java", container(f"print({TRACE!r}); print('2026-03-02 08:00:02 INFO 500 done')", logConfiguration=multiline))
eventually_contains("ctl logs java", "done")
assert [event["message"] for event in logs.filter_log_events(logGroupName="/ecs/java", filterPattern="ERROR %IOExc.*n%")["events"]] == [TRACE]
assert len(messages("api java --filter 500")) == 5
contains(ctl("logs api jaav --limit 1"), "no logs of jaav")

Path("compose.yaml").write_text(json.dumps({"name": "shop", "services": {"a": {"image": "sample:v1"}, "b": {"image": "sample:v2"}}}))
ctl("apply compose.yaml --no-wait")
for flags in ["", "--tail 5"]:
    for version in ["v1", "v2"]:
        eventually_contains(f"ctl logs --project shop {flags}", f"{version} serves")

# This is more than a host keeps.
run_task("busy", container("print('the first line')\nfor n in range(30_000): print(f'{n:999}')\nprint('the last line')"))
eventually_contains("ctl logs busy --filter line", "the last line")
assert messages("busy --filter line") == ["the first line", "the last line"]
contains(ctl("logs busy --query 'stats count(*)'"), "30002")
