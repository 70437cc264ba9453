"""Tasks get their image from ECR, their secrets from AWS and the credentials of their own role, but not those of the host."""

import json
import subprocess
import time
import urllib.request
from pathlib import Path

import cloud
import cluster
from cloud import ACCOUNT, HOST, REGION, client, metadata, role
from cluster import attempt, ctl, fails
from joserfc import jwk, jwt

ECR = f"{ACCOUNT}.dkr.ecr.{REGION}.amazonaws.com"
ISSUER = "https://issuer.example/roadstead"
READ = f"""
import boto3, os
assert "AWS_ENDPOINT_URL" not in os.environ
s3 = boto3.client("s3", endpoint_url="http://{HOST}:5000")
print(s3.meta.region_name, s3.get_object(Bucket="reports", Key="today")["Body"].read().decode())
"""


def task(family, program, secrets=None, **fields):
    """Registers a definition, and returns the command that runs it."""
    container = {
        "name": "main",
        "image": f"{ECR}/boto3:1",
        "memory": 256,
        "command": ["python3", "-c", program],
        "environment": [{"name": "AWS_EC2_METADATA_DISABLED", "value": "true"}],
        "secrets": [{"name": name, "valueFrom": source} for name, source in (secrets or {}).items()],
    }
    ctl("task-definition register -", json.dumps({"family": family, "containerDefinitions": [container], **fields}))
    return f"task run {family} --wait"


def registry():
    """Runs Docker's registry under ECR's name, with the password that moto hands out."""
    cloud.openssl(f"req -x509 -newkey rsa:2048 -nodes -keyout ecr.key -out ecr.crt -subj /CN=ecr -addext subjectAltName=DNS:{ECR} -addext basicConstraints=CA:FALSE")
    subprocess.run(["htpasswd", "-Bbc", "htpasswd", "AWS", f"{ACCOUNT}-auth-token"], check=True, capture_output=True)
    # The mount is private to this test.
    Path("hosts").write_text(f"127.0.0.1 localhost {ECR}\n")
    subprocess.run(["mount", "--bind", "hosts", "/etc/hosts"], check=True)
    settings = {
        "version": 0.1,
        "log": {"accesslog": {"disabled": True}},
        "storage": {"filesystem": {"rootdirectory": str(Path.cwd() / "ecr")}},
        "http": {"addr": "127.0.0.1:443", "tls": {"certificate": "ecr.crt", "key": "ecr.key"}},
        "auth": {"htpasswd": {"realm": "ecr", "path": "htpasswd"}},
    }
    Path("ecr.yaml").write_text(json.dumps(settings))
    return cluster.running("docker-registry serve ecr.yaml", lambda log: "listening on" in log)


def check_roles(moto):
    s3 = client("s3")
    s3.create_bucket(Bucket="reports", CreateBucketConfiguration={"LocationConstraint": REGION})
    s3.put_object(Bucket="reports", Key="today", Body=b"all good")
    reader = role("reader", "s3:GetObject", external_id="cluster:default:family:report")
    report = task("report", READ, taskRoleArn=reader)
    fails(report, "Unable to locate credentials")
    ctl(f"setting set aws-accounts {ACCOUNT}")
    ctl(f"setting set aws-region {REGION}")
    calls = len(moto.sts_calls)
    assert f"{REGION} all good" in ctl(report)
    # The role is ready before the task starts, even if STS is slow.
    moto.sts_latency, started = 5, time.time()
    ctl(task("early", f"import time; assert time.time() > {started + 5}", taskRoleArn=role("early", "s3:GetObject")))
    moto.sts_latency = 0
    assert len(moto.sts_calls) == calls + 2, "each task assumes its role once"
    fails(task("no-role", READ), "Unable to locate credentials")
    fails(task("queue", READ, taskRoleArn=role("sender", "sqs:SendMessage")), "AccessDenied")
    fails(task("intruder", READ, taskRoleArn=reader), f"cannot assume {reader}")
    assert "cluster:default:family:intruder cannot assume" in attempt("status -o json").stdout

    fails("setting set aws-issuer http://issuer.example", "must be https://")
    ctl(f"setting set aws-issuer {ISSUER}/")
    assert "all good" in ctl(report)
    configuration, keys = (json.load(urllib.request.urlopen(f"http://127.0.0.1:7480/.well-known/{name}")) for name in ["openid-configuration", "jwks.json"])
    assert configuration["jwks_uri"] == f"{ISSUER}/.well-known/jwks.json"
    # moto does not verify the token.
    call = moto.sts_calls[-1]
    claims = jwt.decode(call["WebIdentityToken"], jwk.KeySet.import_key_set(keys), configuration["id_token_signing_alg_values_supported"]).claims
    jwt.JWTClaimsRegistry().validate(claims)
    assert (claims["iss"], claims["aud"], claims["sub"], call["signed"]) == (ISSUER, "sts.amazonaws.com", "cluster:default:family:report", False)
    ctl("setting unset aws-issuer")


def check_secrets(moto):
    secret = client("secretsmanager").create_secret(Name="db", SecretString='{"user": "shop", "port": 5432}')["ARN"]
    client("ssm").put_parameter(Name="/shop/token", Value="from AWS", Type="SecureString")
    sources = {"A": f"{secret}:user::", "B": f"{secret}:port::", "C": "/shop/token", "D": f"arn:aws:ssm:{REGION}:{ACCOUNT}:parameter/shop/token"}
    program = "import os; print(*map(os.environ.get, 'ABCD'), sep=',')"
    execution = role("execution", "secretsmanager:GetSecretValue", "ssm:GetParameters")
    run = task("secrets", program, sources, executionRoleArn=execution)
    fails(run, "there is no secret db")
    ctl("setting set aws-secrets true")
    assert "shop,5432,from AWS,from AWS" in ctl(run)
    many = {f"P{number}": f"/many/{number}" for number in range(23)}
    for variable, name in many.items():
        client("ssm").put_parameter(Name=name, Value=variable, Type="String")
    moto.parameter_calls = 0
    ctl(task("many", f"import os; assert all(os.environ[name] == name for name in {list(many)})", many, executionRoleArn=execution))
    assert moto.parameter_calls == 3
    fails(task("missing", program, {"A": "/shop/typo"}, executionRoleArn=execution), "cannot read /shop/typo from AWS: it does not exist")
    fails(task("denied", program, sources, executionRoleArn=role("logs", "logs:PutLogEvents")), "ResourceInitializationError", "ssm:GetParameters")
    fails(task("local", program, sources), "there is no secret db")


def check_drill():
    arn = role("drill", "ssm:GetParameters")
    report = json.loads(ctl(f"drill installation --image {ECR}/boto3:1 --aws-role {arn} --aws-secret /shop/token -o json"))
    assert [check["name"] for check in report["checks"] if check["result"] != "passed"] == ["network"], report


def connect(address, mode):
    host, port = address.split(":")
    return task(mode, f"import socket; socket.create_connection(('{host}', {port}), 20)", networkMode=mode)


def main(image):
    moto = cloud.Moto()
    (instance,) = cloud.group("agents", 1)
    server = metadata(role_arn=role("server", "autoscaling:DescribeAutoScalingInstances", "sts:AssumeRole"))
    # Tasks can reach this mock unless the agent blocks it.
    address = metadata(instance, role("agent", "ecr:GetAuthorizationToken"), host=HOST)

    def agent(flags):
        return cluster.agent(flags, SSL_CERT_FILE=str(Path.cwd() / "ecr.crt"))

    with registry(), cluster.server(server):
        copy = ["skopeo", "copy", "--quiet", "--dest-tls-verify=false", f"--dest-creds=AWS:{ACCOUNT}-auth-token"]
        subprocess.run([*copy, f"oci-archive:{image}", f"docker://{ECR}/boto3:1"], check=True)
        cluster.allow("agents")
        ctl(cluster.join_command(address))
        try:
            # Without this file, the agent is like one that has joined with a token.
            saved = Path("agent/join-settings.toml").rename("saved.toml")
            with agent(""):
                fails(task("pull", "pass"), "CannotPullContainerError", "cannot log in to ECR", "ec2_metadata")
            saved.rename("agent/join-settings.toml")
            with agent(""):
                (arn,) = json.loads(ctl("instance list -o json"))["containerInstanceArns"]
                described = ctl(f"instance describe {arn} -o json")
                assert all(value in described for value in [instance, f"{REGION}b", "m7i.large"]), described
                check_roles(moto)
                check_secrets(moto)
                check_drill()
                for mode in ["bridge", "awsvpc"]:
                    fails(connect(address, mode), "ConnectionRefusedError")
                fails(connect(address, "host"), "metadata_access")
            with agent(f"--ec2-metadata {address} --metadata-access host"):
                ctl(connect(address, "host"))
                fails(connect(address, "bridge"), "ConnectionRefusedError")
            with agent(f"--ec2-metadata {address} --metadata-access all"):
                for mode in ["bridge", "awsvpc"]:
                    ctl(connect(address, mode))
        finally:
            ctl("agent delete --data-dir agent")
