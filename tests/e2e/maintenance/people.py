"""People with roles, by a token and by a login; what each may do, by `ctl` and by AWS's API; and the audit log of it."""
import http.server
import json
import os
import socket
import subprocess
import threading

import boto3
import botocore.exceptions
from commands import CTL, ctl, eventually, refused, running, told
from issuer import Issuer, openssl

SERVER = "https://127.0.0.1:7443"
DEFINITION = {"family": "web", "containerDefinitions": [{"name": "web", "image": "localhost/web", "memory": 32}]}


def person(name):
    return {"ROADSTEAD_CONTEXT": os.path.abspath(f"{name}.toml"), "ROADSTEAD_ENDPOINT": ""}


def add(name, flags):
    ctl(f"join --server {SERVER}", ctl(f"operator create {name} {flags}"), **person(name))
    return person(name)


def roles():
    ctl("secret set db --file -", "hunter2")
    ctl("task-definition register --file -", json.dumps(DEFINITION))
    for cluster in "default", "prod":
        ctl(f"cluster create {cluster}")
        ctl(f"service create web --cluster {cluster} --task-definition web --desired-count 0")
    viewer, operator = add("vera", "--role viewer"), add("otto", "--role operator --cluster prod")
    for line in "status", "service describe web", "service list", "task list", "instance list", "events", "secret list", "console":
        ctl(line, **viewer)
    for line in "service delete web", "cluster create x", "token create --role operator", "audit", "access-key create", "console --user otto":
        refused(line, "is not authorized", **viewer)
    refused("backup b", "roadstead:CreateBackup", ROADSTEAD_BACKUP_PASSPHRASE="x", **viewer)
    refused("operator grant vera --role admin", "roadstead:PutOperator", **viewer)

    ctl("task-definition register --file -", json.dumps(DEFINITION), **operator)
    ctl("service update web --cluster prod --task-definition web:2", **operator)
    ctl("schedule list --cluster prod", **operator)
    for line in "service update web --task-definition web:2", "service list", "events", "cluster delete prod", "secret delete db":
        refused(line, "is not authorized", **operator)
    on_the_host = DEFINITION | {"volumes": [{"name": "all", "host": {"sourcePath": "/"}}]}
    refused("task-definition register --file -", "roadstead:UseHost", json.dumps(on_the_host), **operator)
    # Nor by a revision that an admin has registered, unless the service has it.
    ctl("task-definition register --file -", json.dumps(on_the_host))
    for line in "create own --desired-count 0", "update web":
        refused(f"service {line} --cluster prod --task-definition web:3", "roadstead:UseHost", **operator)
    ctl("service update web --cluster prod --task-definition web:3")
    ctl("service update web --cluster prod --task-definition web:3", **operator)
    ctl("operator grant vera --role viewer --cluster prod", **add("ada", "--role admin"))
    return operator


def the_same_policies_hold_by_aws(operator):
    key = told("access-key create otto")["AccessKey"]
    ecs = boto3.client("ecs", endpoint_url="http://127.0.0.1:7480", region_name="us-east-1",
                       aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])

    def code(cluster):
        try:
            return ecs.update_service(cluster=cluster, service="web", desiredCount=0) and "done"
        except botocore.exceptions.ClientError as error:
            return error.response["Error"]["Code"]

    assert (code("prod"), code("default")) == ("done", "AccessDeniedException")
    following = subprocess.Popen([CTL, "events", "-f", "--cluster", "prod"], env=os.environ | operator, stdout=subprocess.PIPE)
    following.stdout.readline()
    ctl("operator delete otto")
    assert following.wait(30) != 0
    assert code("prod") == "UnrecognizedClientException"
    # The name is given again, and the old certificate stays out.
    ctl("operator grant otto --role admin")
    refused("status", "is revoked", **operator)

    ctl(f"join --server {SERVER} --name bob", ctl("token create --role operator"), **person("bob"))
    ctl("cluster create bobs", **person("bob"))
    ctl("operator delete bob")
    refused("cluster list", "is revoked", **person("bob"))


def logins():
    issuer = Issuer()

    def who(email, **more):
        issuer.tokens = [{"error": "authorization_pending"}, {"id_token": issuer.token(**{"aud": "ctl", "email": email} | more)}]

    provider = told(f"operator provider --issuer {issuer.url} --client-id ctl")
    first = f"login --server {provider['server']} --authority={provider['authorityDigest']}"
    ctl("operator grant lea@example.com --role viewer")
    for email, claims, reason in [
        ("eve@example.com", {}, "has no role here"),
        ("lea@example.com", {"aud": "other"}, "for another client"),
        ("lea@example.com", {"email_verified": False}, "has not verified"),
    ]:
        who(email, **claims)
        refused(first, reason, **person("lea"))
    for line in first, "login":
        who("lea@example.com")
        assert "as lea@example.com" in ctl(line, **person("lea"))
    ctl("service list", **person("lea"))
    refused("cluster create leas", "is not authorized", **person("lea"))
    ctl("operator grant LEA@example.com --role operator")
    who("Lea@Example.com")
    assert "as lea@example.com" in ctl("login", **person("lea"))
    assert "LEA" not in ctl("operator list")
    groups(issuer, first)


def groups(issuer, login):
    """The name and the groups come from UserInfo."""
    def member(email, *names):
        issuer.tokens = [{"id_token": issuer.token(aud="ctl", sub="1"), "access_token": "access"}]
        issuer.user_info = {"sub": "1", "email": email, "groups": names}

    gus = person("gus")
    ctl("operator grant --group platform --role admin")
    ctl(f"operator provider --issuer {issuer.url} --client-id ctl --scope groups")
    member("gus@example.com", "sales", "platform")
    ctl(login, **gus)
    assert "gus@example.com (in platform)" in ctl("operator list", **gus)
    ctl("operator grant --group platform --role viewer")
    refused("operator list", "is not authorized", **gus)
    ctl("service list", **gus)
    member("gus@example.com", "sales")
    refused(login, "has no role here", **gus)
    refused("service list", "is not authorized", **gus)
    # An existing IAM user without a role may be a program's.
    ctl("operator grant robot --role none")
    member("robot", "platform")
    refused(login, "has no role here", **gus)
    issuer.tokens = [{"id_token": issuer.token(aud="ctl", email="lea@example.com"), "access_token": "access"}]
    issuer.user_info = {"error": "invalid_token"}
    assert "as lea@example.com" in ctl(login, **person("lea"))


def who_retires_an_authority_stays_in():
    for line in "authority rotate", "authority retire --force", "cluster list":
        ctl(line, **person("ada"))


def audit():
    """Returns the ids of all events."""
    events = told("audit --since 1h")["events"]
    seen = {(one["who"].split("/")[-1], one["action"], one["from"].split(":")[0], one["outcome"]) for one in events}
    for expected in [
        ("user 0 of this host", "secretsmanager:CreateSecret", "socket", "done"),
        ("otto", "ecs:UpdateService", "127.0.0.1", "done"),
        ("otto", "ecs:UpdateService", "127.0.0.1", "AccessDeniedException"),
        ("bob.operator.roadstead", "ecs:CreateCluster", "127.0.0.1", "done"),
        ("bob.operator.roadstead", "ecs:ListClusters", "127.0.0.1", "AccessDeniedException"),
        ("ada", "roadstead:RenewCertificate", "127.0.0.1", "done"),
        ("eve@example.com", "roadstead:Login", "127.0.0.1", "AccessDeniedException"),
        ("user 0 of this host", "ecs:DeleteCluster", "socket", "ClusterNotFoundException"),
    ]:
        assert expected in seen, (expected, seen)
    assert "hunter2" not in json.dumps(events)
    assert not [one for one in events if "Describe" in one["action"] and one["outcome"] == "done"]
    assert "service/prod/web" in ctl("audit --who otto --action updateservice")
    return {one["id"] for one in events}


def shipped_by_syslog(listener, ids):
    while ids:
        connection, _ = listener.accept()
        for line in connection.makefile():
            head, event = line.split(" - audit - ")
            assert head.startswith("<110>1 ")
            ids.discard(json.loads(event)["id"])


def shipped_by_http():
    """The receiver is away when the write is made."""
    posted = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            posted.extend(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(204)
            self.end_headers()

    with running("controlplane --data-dir server --audit-url http://127.0.0.1:8080/audit"):
        ctl("cluster create late")
        eventually("a failure", lambda: "cannot ship the audit log" in open("role.log").read())
        threading.Thread(target=http.server.HTTPServer(("127.0.0.1", 8080), Handler).serve_forever, daemon=True).start()
        eventually("the event", lambda: any("cluster/late" in json.dumps(one) for one in posted))
    assert not [one for one in posted if one["action"] == "secretsmanager:CreateSecret"]


openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "key.pem", "-out", "certificate.pem", "-subj", "/CN=localhost",
        "-addext", "subjectAltName=DNS:localhost", "-addext", "basicConstraints=critical,CA:FALSE")
os.environ.update(HOME=os.getcwd(), ISSUER=os.getcwd(), SSL_CERT_FILE=os.path.abspath("certificate.pem"),
                  ROADSTEAD_ENDPOINT=f"unix:{os.getcwd()}/server/server.sock")
ctl("server init --address 127.0.0.1 --data-dir server")
syslog = socket.create_server(("127.0.0.1", 6514), backlog=1024)
syslog.settimeout(60)
with running("controlplane --data-dir server --aws-bind 0.0.0.0:7480 --audit-url syslog+tcp://127.0.0.1:6514"):
    the_same_policies_hold_by_aws(roles())
    logins()
    who_retires_an_authority_stays_in()
    refused("cluster delete none", "ClusterNotFound")
    shipped_by_syslog(syslog, audit())
shipped_by_http()
