"""Creates one of everything that a release can store. All keys and passwords here are made up.

Schedules and certificates reach into the next century, so that they do not fall due or expire during a check.
"""

import hashlib
import http.server
import io
import json
import ssl
import subprocess
import tarfile
import threading
from pathlib import Path
from typing import Any

from installation import CENTURY, Installation, wait_for

IMAGE = "localhost/busybox:1"
PROVIDER_PORT = 9443
PROVIDER = f"https://localhost:{PROVIDER_PORT}"
MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"
ENVIRONMENT_FILE = "arn:aws:s3:::config/job.env"
TAGS = [{"Key": "team", "Value": "shop"}]
ECS_TAGS = [{"key": "team", "value": "shop"}]


def run(host: Installation, script: str) -> None:
    for line in script.strip().splitlines():
        host.ctl(line)


def tar(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(content), 0o755
            archive.addfile(member, io.BytesIO(content))
    return buffer.getvalue()


def digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def descriptor(media_type: str, content: bytes) -> dict[str, object]:
    return {"mediaType": media_type, "digest": digest(content), "size": len(content)}


def image(files: dict[str, bytes]) -> tuple[bytes, bytes, bytes]:
    """Returns the manifest, the configuration and the only layer of an OCI image."""
    layer = tar(files)
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    rootfs = {"type": "layers", "diff_ids": [digest(layer)]}
    config = json.dumps({"architecture": architecture, "os": "linux", "config": {}, "rootfs": rootfs}).encode()
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": descriptor("application/vnd.oci.image.config.v1+json", config),
        "layers": [descriptor("application/vnd.oci.image.layer.v1.tar", layer)],
    }
    return json.dumps(manifest).encode(), config, layer


def import_busybox(host: Installation) -> None:
    blobs = image({"busybox": Path("/bin/busybox").read_bytes(), "www/index.html": b"web\n"})
    named = {**descriptor(MANIFEST_TYPE, blobs[0]), "annotations": {"io.containerd.image.name": IMAGE}}
    files = {f"blobs/{digest(blob).replace(':', '/')}": blob for blob in blobs}
    files["index.json"] = json.dumps({"schemaVersion": 2, "manifests": [named]}).encode()
    files["oci-layout"] = b'{"imageLayoutVersion": "1.0.0"}'
    (host.directory / "image.tar").write_bytes(tar(files))
    host.ctl(f"image import image.tar --data-dir {host.directory}/agent")


def create_certificate(directory: Path, name: str) -> None:
    """Writes NAME.pem and NAME.key."""
    command = (
        f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN={name} -keyout {name}.key"
        f" -out {name}.pem -addext subjectAltName=DNS:{name} -addext basicConstraints=critical,CA:FALSE"
    )
    subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)


class Provider(http.server.BaseHTTPRequestHandler):
    """Enough of an OpenID Connect provider and of an ACME authority to register with both. It rejects certificate orders."""

    def do_GET(self) -> None:
        urls = ("jwks_uri", "device_authorization_endpoint", "token_endpoint", "newNonce", "newAccount", "newOrder")
        body = json.dumps({"issuer": PROVIDER, **{name: f"{PROVIDER}/{name}" for name in urls}}).encode()
        self.rfile.read(int(self.headers.get("content-length", 0)))
        self.send_response(403 if self.path == "/newOrder" else 200)
        self.send_header("content-length", str(len(body)))
        self.send_header("replay-nonce", "nonce")
        self.send_header("location", f"{PROVIDER}/account/1")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_HEAD = do_POST = do_GET

    def log_message(self, *_: object) -> None:
        pass


def start_provider(host: Installation) -> None:
    """Call this before the server starts, so that the server trusts the provider."""
    create_certificate(host.directory, "localhost")
    host.environment["SSL_CERT_FILE"] = str(host.directory / "localhost.pem")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(host.directory / "localhost.pem", host.directory / "localhost.key")
    server = http.server.ThreadingHTTPServer(("127.0.0.1", PROVIDER_PORT), Provider)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()


def register(host: Installation, family: str, script: str, container: dict[str, Any], **definition: object) -> None:
    container = {"name": family, "image": IMAGE, "cpu": 32, "memory": 32, "command": ["/busybox", "sh", "-c", script], **container}
    (host.directory / "definition.json").write_text(json.dumps({"family": family, "containerDefinitions": [container], **definition}))
    host.ctl("task-definition register --file definition.json")


def run_to_completion(host: Installation, family: str) -> str:
    arn = host.json(f"task run --task-definition {family} --started-by fixture")["tasks"][0]["taskArn"]
    wait_for(family, lambda: host.json(f"task describe {arn}")["tasks"][0]["lastStatus"] == "STOPPED")
    return arn


def wait_for_web(host: Installation) -> None:
    def is_steady() -> bool:
        [service] = host.json("service describe web")["services"]
        return [deployment["rolloutState"] for deployment in service["deployments"]] == ["COMPLETED"] and service["runningCount"] == 2

    wait_for("the service", is_steady)


def fill_0_1_0(host: Installation) -> dict[str, list[str]]:
    """Returns the queries that cannot be derived from the server's lists, by role."""
    import_busybox(host)
    create_certificate(host.directory, "shop.example")
    host.ctl("certificate import --certificate shop.example.pem --private-key shop.example.key")
    certificate = host.json("certificate list")["CertificateSummaryList"][0]["CertificateArn"]
    for revision in ("1", "2"):
        container = {
            "portMappings": [{"containerPort": 8080}],
            "environment": [{"name": "REVISION", "value": revision}],
            "healthCheck": {"command": ["CMD", "/busybox", "true"], "interval": 5, "timeout": 2, "retries": 2},
            "stopTimeout": 2,
        }
        register(host, "web", "echo listening; exec /busybox httpd -f -p 8080 -h /www", container, networkMode="bridge")
    register(host, "job", "echo first line; echo second line; exit 3", {})
    run(host, f"""
        cluster create staging
        token create --role agent
        task-definition deregister web:1
        target-group create web --health-check-path /index.html --health-check-interval 5 --health-check-timeout 2 --healthy-threshold 2 --deregistration-delay 1
        target-group create spare --algorithm least_outstanding_requests --stickiness 1h --matcher 200-299
        target-group create stream --tcp
        load-balancer create public
        listener create --load-balancer public --port 8080 --target-group web --rate-limit 1000 --burst 2000
        listener create --load-balancer public --port 8443 --certificate {certificate} --fixed-response 200 --body secure
        listener create --load-balancer public --port 9000 --tcp --target-group stream --allow 127.0.0.0/8
        rule create --listener public:8080 --priority 10 --path /fixed --method GET --fixed-response 418 --body teapot
        rule create --listener public:8080 --priority 20 --host old.example --redirect https://shop.example/new --permanent
        rule create --listener public:8080 --priority 30 --header x-beta=1 --query v=2 --source-ip 127.0.0.0/8 --target-group web=3 --target-group spare=1
        service create web --task-definition web:2 --desired-count 2 --load-balancer web:web:8080 --minimum-healthy-percent 50
        service create idle --cluster staging --task-definition job --desired-count 0
    """)
    job = run_to_completion(host, "job")
    wait_for_web(host)
    return {
        "lb": ["http 8080 shop.example /fixed", "http 8080 old.example /", "https 8443 shop.example /"],
        "server": [],
        "agent": [f"text task logs {job}", "ctl instance list"],
    }


def fill_0_2_0(host: Installation) -> dict[str, list[str]]:
    queries = fill_0_1_0(host)
    key = host.json("access-key create fixture")["AccessKey"]
    (host.directory / "access-key.json").write_text(json.dumps({"id": key["AccessKeyId"], "secret": key["SecretAccessKey"]}))
    role = fill_iam(host)
    fill_tasks(host, role)
    fill_network(host)
    fill_registry(host)
    run(host, f"""
        drill task --service web --yes
        scaling set web --min 2 --max 4 --track cpu=60
        scaling set web --out 'shop/Queue>100' --step 2
        scaling schedule web far-future --when 'at(2150-01-01T08:00:00)' --min 3
        alarm set queue --when 'shop/Queue>500 for 2m' --dimension Name=orders --treat-missing-data ignore
        alarm set-state queue ALARM --reason 'set for the fixture'
        schedule set far-future job --when 'cron(0 3 1 1 ? 2150)' --timezone Europe/Berlin --skip-if-running
        daemon create monitor --cluster staging --task-definition job
        backup schedule --every {CENTURY} --keep 3 --logs --to {host.directory}/backups --recipient {host.ctl("backup key backup.key").strip()}
        certificate register --directory {PROVIDER}/directory --email admin@shop.example --agree-to-terms --ca-bundle localhost.pem
        certificate request ordered.example --no-wait
        operator provider --issuer {PROVIDER} --client-id roadstead --client-secret-file client-secret
        console
    """)
    wait_for("the first backup", lambda: "lastBackup" in host.ctl("--output json status"))
    wait_for_web(host)
    queries["lb"].append("dns www.shop.example")
    queries["server"] += [
        "ctl certificate account",
        "ctl service deployments web",
        "ctl schedule describe far-future",
        "ctl daemon describe monitor --cluster staging",
        'aws cloudwatch describe_alarms {"AlarmNames": ["queue"]}',
        'aws cloudwatch describe_alarm_history {"AlarmName": "queue"}',
        'aws ecr get_lifecycle_policy {"repositoryName": "shop"}',
        'aws ecr get_repository_policy {"repositoryName": "shop"}',
    ]
    queries["agent"].append("volume data")
    return queries


def policy(action: str, **statement: object) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": action, **statement}]})


def fill_iam(host: Installation) -> str:
    """Returns the ARN of a role for tasks."""
    managed = host.aws("iam", "create_policy", PolicyName="read", PolicyDocument=policy("ecs:List*", Resource="*"), Tags=TAGS)["Policy"]
    host.aws("iam", "create_user", UserName="alice", Tags=TAGS)
    host.aws("iam", "put_user_policy", UserName="alice", PolicyName="logs", PolicyDocument=policy("logs:Get*", Resource="*"))
    host.aws("iam", "attach_user_policy", UserName="alice", PolicyArn=managed["Arn"])
    host.ctl("operator grant alice --role operator --cluster staging")
    trust = policy("sts:AssumeRole", Principal={"Service": "ecs-tasks.amazonaws.com"})
    role = host.aws("iam", "create_role", RoleName="job", AssumeRolePolicyDocument=trust, Description="Runs jobs", Tags=TAGS)["Role"]
    host.aws("iam", "put_role_policy", RoleName="job", PolicyName="parameters", PolicyDocument=policy("ssm:Get*", Resource="*"))
    host.aws("iam", "attach_role_policy", RoleName="job", PolicyArn=managed["Arn"])
    host.aws("iam", "create_open_id_connect_provider", Url=PROVIDER, ClientIDList=["sts.amazonaws.com"], ThumbprintList=["a" * 40])
    (host.directory / "client-secret").write_text("made-up client secret")
    return role["Arn"]


def fill_tasks(host: Installation, role: str) -> None:
    host.ctl("secret set shop/db --file - --description 'Database password'", "previous password")
    host.ctl("secret set shop/db --file -", "current password")
    host.aws("secretsmanager", "create_secret", Name="shop/binary", SecretBinary=bytes([0, 1, 254, 255]), Tags=TAGS)
    host.ctl("parameter set /shop/greeting --file - --type SecureString", "hello")
    (host.directory / "job.env").write_text("COLOUR=green\n")
    host.ctl(f"environment-file set {ENVIRONMENT_FILE} job.env")
    host.aws("logs", "create_log_group", logGroupName="/shop/writer", tags={"team": "shop"})
    host.aws("logs", "put_retention_policy", logGroupName="/shop/writer", retentionInDays=3653)
    container = {
        "secrets": [{"name": "PASSWORD", "valueFrom": "shop/db"}, {"name": "GREETING", "valueFrom": "/shop/greeting"}],
        "environmentFiles": [{"type": "s3", "value": ENVIRONMENT_FILE}],
        "mountPoints": [{"sourceVolume": "data", "containerPath": "/data"}],
        "ulimits": [{"name": "nofile", "softLimit": 512, "hardLimit": 1024}],
        "logConfiguration": {"logDriver": "awslogs", "options": {"awslogs-group": "/shop/writer", "awslogs-stream-prefix": "fixture"}},
    }
    volume = {"name": "data", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": True}}
    register(host, "writer", "echo $GREETING $COLOUR >/data/file; echo written", container, volumes=[volume], taskRoleArn=role, tags=ECS_TAGS)
    run_to_completion(host, "writer")
    wait_for("the server's copy of the log", lambda: any(b"written" in log.read_bytes() for log in host.directory.glob("server/logs/*/writer/0*")))
    group = {"autoScalingGroupArn": "arn:aws:autoscaling:us-east-1:000000000000:autoScalingGroup:1:autoScalingGroupName/spot"}
    host.aws("ecs", "create_capacity_provider", name="spot", autoScalingGroupProvider=group, tags=ECS_TAGS)
    strategy = [{"capacityProvider": "spot", "weight": 2, "base": 1}]
    host.aws("ecs", "put_cluster_capacity_providers", cluster="staging", capacityProviders=["spot"], defaultCapacityProviderStrategy=strategy)
    host.aws("ecs", "put_account_setting_default", name="containerInsights", value="enabled")
    host.aws("ecs", "tag_resource", resourceArn=host.json("service list")["serviceArns"][0], tags=ECS_TAGS)


def fill_network(host: Installation) -> None:
    vpc = host.aws("ec2", "describe_vpcs")["Vpcs"][0]["VpcId"]
    group = host.aws("ec2", "create_security_group", GroupName="web", Description="Web servers", VpcId=vpc)["GroupId"]
    rules = [
        {"IpProtocol": "tcp", "FromPort": 80, "ToPort": 81, "IpRanges": [{"CidrIp": "192.0.2.0/24", "Description": "office"}]},
        {"IpProtocol": "udp", "FromPort": 53, "ToPort": 53, "UserIdGroupPairs": [{"GroupId": group}]},
    ]
    host.aws("ec2", "authorize_security_group_ingress", GroupId=group, IpPermissions=rules)
    host.aws("elbv2", "add_tags", ResourceArns=[host.json("load-balancer list")["LoadBalancers"][0]["LoadBalancerArn"]], Tags=TAGS)
    host.aws("servicediscovery", "create_private_dns_namespace", Name="shop.internal", Vpc=vpc)
    namespace = host.aws("servicediscovery", "list_namespaces")["Namespaces"][0]["Id"]
    host.aws("servicediscovery", "create_service", Name="api", NamespaceId=namespace, DnsConfig={"DnsRecords": [{"Type": "A", "TTL": 10}]})
    run(host, """
        dns set-zone shop.example --name-server ns1.shop.example
        dns set www.shop.example 192.0.2.1 --ttl 60 --weight 5
        dns set shop.example 'made-up text' --type TXT
    """)


def fill_registry(host: Installation) -> None:
    shop = {"repositoryName": "shop"}
    host.aws("ecr", "create_repository", **shop, imageTagMutability="IMMUTABLE")
    selection = {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 20}
    lifecycle = {"rules": [{"rulePriority": 1, "action": {"type": "expire"}, "selection": selection}]}
    host.aws("ecr", "put_lifecycle_policy", **shop, lifecyclePolicyText=json.dumps(lifecycle))
    host.aws("ecr", "set_repository_policy", **shop, policyText=policy("ecr:BatchGetImage", Principal="*"))
    manifest, *blobs = image({"hello": b"hello\n"})
    for blob in blobs:
        upload = host.aws("ecr", "initiate_layer_upload", **shop)["uploadId"]
        host.aws("ecr", "upload_layer_part", **shop, uploadId=upload, partFirstByte=0, partLastByte=len(blob) - 1, layerPartBlob=blob)
        host.aws("ecr", "complete_layer_upload", **shop, uploadId=upload, layerDigests=[digest(blob)])
    host.aws("ecr", "put_image", **shop, imageManifest=manifest.decode(), imageTag="1")
