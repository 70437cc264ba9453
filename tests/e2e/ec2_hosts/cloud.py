"""Stand-ins for AWS: moto with signature and policy checks, and an IMDSv2 service for each instance."""

import base64
import contextlib
import datetime
import http.client
import http.server
import io
import json
import logging
import os
import subprocess
import threading
import time
import urllib.parse

import boto3
from moto import settings
from moto.moto_server.werkzeug_app import (
    DomainDispatcherApplication,
    create_backend_app,
)
from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response

assert "ROADSTEAD_HOST_NETWORK" in os.environ, "run this through tests/tools/isolate.sh"
logging.getLogger("werkzeug").setLevel(logging.ERROR)

ACCOUNT = "123456789012"
REGION = "eu-west-1"
ENDPOINT = "http://127.0.0.1:5000"
# This host's address in the network that isolate.sh creates.
HOST = "192.0.2.2"


def client(service):
    return boto3.client(service, REGION, endpoint_url=ENDPOINT, aws_access_key_id="test", aws_secret_access_key="test")


def serve(server):
    threading.Thread(target=server.serve_forever, daemon=True).start()


class Moto:
    def __init__(self):
        self.sts_calls = []
        self.sts_latency = 0
        self.parameter_calls = 0
        self.application = DomainDispatcherApplication(create_backend_app)
        serve(make_server("0.0.0.0", 5000, self.respond))

    def respond(self, environ, start_response):
        """Checks every request except the test's own, and those that AWS accepts without a signature."""
        request = Request(environ)
        body = request.get_data()
        environ["wsgi.input"] = io.BytesIO(body)
        if body.startswith(b"Action=AssumeRole"):
            self.sts_calls.append({**dict(urllib.parse.parse_qsl(body.decode())), "signed": "Authorization" in request.headers})
            time.sleep(self.sts_latency)
        self.parameter_calls += request.headers.get("X-Amz-Target") == "AmazonSSM.GetParameters"
        exempt = "Credential=test/" in request.headers.get("Authorization", "") or body.startswith(b"Action=AssumeRoleWithWebIdentity")
        settings.INITIAL_NO_AUTH_ACTION_COUNT = float("inf") if exempt else 0
        return self.application(environ, start_response)


def policy(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement}]})


def role(name, *actions, external_id=None):
    iam = client("iam")
    condition = {"Condition": {"StringEquals": {"sts:ExternalId": external_id}}} if external_id else {}
    trust = policy(Action="sts:AssumeRole", Principal={"AWS": "*"}, **condition)
    arn = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(RoleName=name, PolicyName=name, PolicyDocument=policy(Action=actions, Resource="*"))
    return arn


def group(name, size):
    """Creates an Auto Scaling group, and returns the IDs of its instances."""
    scaling = client("autoscaling")
    scaling.create_launch_configuration(LaunchConfigurationName=name, ImageId="ami-12c6146b", InstanceType="m7i.large")
    scaling.create_auto_scaling_group(AutoScalingGroupName=name, LaunchConfigurationName=name, MinSize=size, MaxSize=size, AvailabilityZones=[f"{REGION}b"])
    return [instance["InstanceId"] for instance in scaling.describe_auto_scaling_groups(AutoScalingGroupNames=[name])["AutoScalingGroups"][0]["Instances"]]


def openssl(line, stdin=b""):
    return subprocess.run(["openssl", *line.split()], input=stdin, capture_output=True, check=True).stdout


def certificate(signer="aws"):
    if not os.path.exists(f"{signer}.crt"):
        openssl(f"req -x509 -newkey rsa:2048 -nodes -keyout {signer}.key -out {signer}.crt -subj /CN={signer}")
    with open(f"{signer}.crt") as file:
        return file.read()


def timestamp(minutes):
    return (datetime.datetime.now(datetime.UTC) + datetime.timedelta(minutes=minutes)).strftime("%Y-%m-%dT%H:%M:%SZ")


def metadata(instance="i-0", role_arn=None, *, keys=None, signer="aws", host="127.0.0.1", port=0, **fields):
    """Starts the metadata service of one instance, and returns its address."""
    identity = {"accountId": ACCOUNT, "region": REGION, "availabilityZone": f"{REGION}b", "instanceId": instance, "instanceType": "m7i.large"}
    document = json.dumps({**identity, "imageId": "ami-12c6146b", "kernelId": None, "pendingTime": timestamp(0), **fields}, indent=2).encode()
    certificate(signer)
    signature = openssl(f"cms -sign -binary -stream -nodetach -nocerts -md sha256 -signer {signer}.crt -inkey {signer}.key -outform DER", document)
    items = {"dynamic/instance-identity/document": document, "dynamic/instance-identity/rsa2048": base64.encodebytes(signature)}
    if role_arn:
        keys = client("sts").assume_role(RoleArn=role_arn, RoleSessionName=instance)["Credentials"]
    if keys:
        credentials = {"AccessKeyId": keys["AccessKeyId"], "SecretAccessKey": keys["SecretAccessKey"], "Token": keys["SessionToken"]}
        items["meta-data/iam/security-credentials/"] = b"host"
        items["meta-data/iam/security-credentials/host"] = json.dumps({"Code": "Success", **credentials, "Expiration": timestamp(60)}).encode()

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_PUT(self):
            is_valid = self.path == "/latest/api/token" and "X-aws-ec2-metadata-token-ttl-seconds" in self.headers
            self.reply(200 if is_valid else 400, b"token")

        def do_GET(self):
            item = items.get(self.path.removeprefix("/latest/"))
            if self.headers["X-aws-ec2-metadata-token"] != "token":
                self.reply(401, b"")
            else:
                self.reply(200 if item else 404, item or b"")

        def reply(self, status, body):
            self.send_response_only(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            with contextlib.suppress(ConnectionError):
                self.wfile.write(body)

    server = http.server.ThreadingHTTPServer((host, port), Handler)
    serve(server)
    return f"{host}:{server.server_port}"


def require_checksums(upstream):
    """Starts a proxy that rejects uploads without a checksum, as S3 does with Object Lock and MinIO does not. Returns its URL."""

    @Request.application
    def proxy(request):
        body = request.get_data()
        if request.method == "PUT" and not any(name.lower().startswith(("content-md5", "x-amz-checksum-")) for name, _ in request.headers):
            message = "Content-MD5 OR x-amz-checksum- HTTP header is required for Put Object requests with Object Lock parameters"
            return Response(f"<Error><Code>InvalidRequest</Code><Message>{message}</Message></Error>", 400)
        with contextlib.closing(http.client.HTTPConnection(upstream)) as connection:
            connection.request(request.method, request.environ["RAW_URI"], body, dict(request.headers))
            response = connection.getresponse()
            return Response(response.read(), response.status, [header for header in response.getheaders() if header[0] != "Transfer-Encoding"])

    server = make_server("127.0.0.1", 0, proxy)
    serve(server)
    return f"http://127.0.0.1:{server.server_port}"
