"""Lines reach rsyslog, an OTLP receiver and a FireLens router, once and in order."""

from pathlib import Path

from harness import Endpoint, container, register, run_task, running
from opentelemetry.proto.collector.logs.v1 import logs_service_pb2
from testkit import contains, ctl, eventually_contains
from testkit.aws import client, rejected

LINES = [f"{n} <13>1 größe" for n in range(20_000)]
WRITER = "print('\\n'.join(f'{n} <13>1 größe' for n in range(20_000)))"
RSYSLOG = """
module(load="imptcp")
input(type="imptcp" address="127.0.0.1" port="514")
template(name="line" type="string" string="%app-name% %msg%\\n")
if $inputname == "imptcp" then action(type="omfile" file="{}" template="line")
"""
# Stands in for Fluent Bit, which Debian does not have.
ROUTER = """
import msgpack, os, signal, socket
signal.signal(signal.SIGTERM, lambda *_: exit())
print(os.path.expandvars(open('/fluent-bit/etc/fluent-bit.conf').read()))
listener = socket.create_server('/var/run/fluent.sock', family=socket.AF_UNIX)
while True:
    with listener.accept()[0] as connection, connection.makefile('rb') as stream:
        for tag, events in msgpack.Unpacker(stream):
            print('\\n'.join(f"{tag} routed {event['log']}" for _, event in events))
"""


def collect_until(collector, line):
    while line not in collector.next().body:
        pass


def destinations_catch_up_after_an_outage():
    collector, received = Endpoint(), Path("syslog").resolve()
    collector.status = 503
    ctl(f"log-destination set otel {collector.origin} --group shop* --header -", "Authorization: Bearer hunter2\n")
    ctl("log-destination set siem syslog://127.0.0.1 --group shop")
    run_task("private", container("print('not for them')"))
    run_task("shop", container(WRITER))
    eventually_contains("ctl log-destination list", "refused")
    eventually_contains("ctl status", "503")
    assert "hunter2" not in ctl("log-destination list -o json") + ctl("audit -o json")

    collector.status = 200
    received.touch()
    Path("rsyslog.conf").write_text(RSYSLOG.format(received))
    with running("rsyslogd -n -i NONE -f rsyslog.conf"):
        eventually_contains(lambda: received.read_bytes()[-50:], f"{LINES[-1]}\n".encode())
    assert received.read_text().splitlines() == [f"shop {line}" for line in LINES]
    lines = []
    while len(lines) < len(LINES):
        request = collector.next()
        assert (request.path, request.headers["authorization"]) == ("/v1/logs", "Bearer hunter2")
        [resource] = logs_service_pb2.ExportLogsServiceRequest.FromString(request.body).resource_logs
        assert {pair.key: pair.value.string_value for pair in resource.resource.attributes}["service.name"] == "shop"
        lines += [record.body.string_value for record in resource.scope_logs[0].log_records]
    assert lines == LINES

    collector.status = 400
    run_task("shop-2", container("print(1); print(2)"))
    eventually_contains("ctl log-destination list", "2 lines were not delivered")

    # A batch that the collector cannot process delays no other container, and only its bad line is lost.
    collector.status, collector.poison_status = 200, 500
    run_task("shop-3", container("print('before\\npoison\\nafter')"))
    eventually_contains("ctl log-destination list", "500")
    run_task("shop-4", container("print('neighbour')"))
    collect_until(collector, b"neighbour")
    collector.poison_status = 400
    eventually_contains("ctl log-destination list", "3 lines were not delivered")
    collect_until(collector, b"after")


def a_router_gets_its_secrets_and_the_last_lines():
    secret = client("secretsmanager").create_secret(Name="datadog", SecretString="hunter2")["ARN"]
    log = {"logDriver": "awsfirelens", "options": {"Name": "datadog"}, "secretOptions": [{"name": "apikey", "valueFrom": secret}]}
    app, router = container(WRITER, logConfiguration=log), container(ROUTER, "log_router", firelensConfiguration={"type": "fluentbit"})
    for mode in ["bridge", "awsvpc"]:
        run_task(mode, app, router, networkMode=mode)
        eventually_contains(f"ctl logs {mode} --filter routed --limit 1", LINES[-1])
        output = ctl(f"logs {mode}")
        contains(output, "Match app-firelens*", "Name datadog", "apikey hunter2", " app-firelens-")
        assert [line.split(" routed ")[1] for line in output.splitlines() if " routed " in line] == LINES
    rejected(lambda: register("a", app), "needs a firelensConfiguration")
    log["options"]["Host"] = "a\n[OUTPUT]"
    rejected(lambda: register("a", app, router), "line breaks")
    router["firelensConfiguration"]["options"] = {"config-file-type": "s3", "config-file-value": "arn:aws:s3:::a/b"}
    rejected(lambda: register("a", app, router), "S3 are not supported")


destinations_catch_up_after_an_outage()
a_router_gets_its_secrets_and_the_last_lines()
