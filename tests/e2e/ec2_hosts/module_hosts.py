"""Runs the Terraform module's user data on systemd-nspawn hosts. Each host has all its stand-ins on its own loopback interface."""

import ctypes
import hashlib
import http.server
import json
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cloud
import module
from cloud import REGION, client
from module import AUTHORITY, METADATA_HOST, METADATA_PORT, REPOSITORY, TOKEN, run
from testkit import eventually
from werkzeug.serving import make_server

CLOUD_CONFIG = {
    "datasource_list": ["NoCloud"],
    "network": {"config": "disabled"},
    "system_info": {"distro": "debian"},
    "cloud_init_modules": ["write_files", "runcmd"],
    "cloud_final_modules": ["scripts_user"],
}
VARIABLES = [f"AWS_ENDPOINT_URL={cloud.ENDPOINT}", f"AWS_EC2_METADATA_SERVICE_ENDPOINT=http://{METADATA_HOST}:{METADATA_PORT}/"]
# Each probe starts processes on a host.
SLOW_POLLING = {"seconds": 240, "interval": 1}


def host_root():
    return run(module.HERE / "module_root.sh").strip()


class Host:
    def __init__(self, pid, instance, role, address, moto):
        self.pid, self.instance, self.address = pid, instance, address
        self.run(f"ip address add {address}/16 dev host0 && systemctl set-environment {' '.join(VARIABLES)}")
        # The root has every dependency already, and there is no mirror.
        self.run("rm -f /etc/apt/sources.list; mkdir -p /var/cache/apt/archives/partial /var/lib/apt/lists/partial /var/log/apt")
        run("cp", "--archive", f"{host_root()}/var/lib/dpkg", f"/proc/{pid}/root/var/lib/")
        with ThreadPoolExecutor(1) as thread:
            thread.submit(self.start_stand_ins, moto, module.role_keys(role)).result()

    def start_stand_ins(self, moto, keys):
        """Moves the calling thread into the host's network."""
        with open(f"/proc/{self.pid}/ns/net") as network:
            assert ctypes.CDLL(None).setns(network.fileno(), 0) == 0
        cloud.metadata(self.instance, keys=keys, host=METADATA_HOST, port=METADATA_PORT, privateIp=self.address)
        cloud.serve(make_server("127.0.0.1", 5000, moto.respond))
        cloud.serve(http.server.HTTPServer(("127.0.0.1", 8000), http.server.SimpleHTTPRequestHandler))

    def run(self, script, **options):
        environment = ["env", "--ignore-environment", "PATH=/usr/sbin:/usr/bin", "HOME=/root", *VARIABLES]
        return run("nsenter", "--target", self.pid, "--all", *environment, "sh", "-ec", script, **options)

    def boot(self):
        seed, user_data = "/var/lib/cloud/seed/nocloud", module.user_data(self.instance)
        assert "169.254." not in user_data
        files = {"/etc/cloud/cloud.cfg": json.dumps(CLOUD_CONFIG), f"{seed}/user-data": user_data, f"{seed}/meta-data": f"instance-id: {self.instance}"}
        for path, text in files.items():
            self.run(f"mkdir -p {Path(path).parent}; cat >{path}", input=text)
        assert "Valid schema" in self.run(f"cloud-init schema --config-file {seed}/user-data")
        self.run("cloud-init init --local; cloud-init init; cloud-init modules --mode final")

    def journal(self):
        return self.run("journalctl --unit roadstead-ec2 --output cat")

    def await_log(self, text, count=1):
        eventually(lambda: self.journal().count(text) >= count, description=f"`{text}` on {self.address}", **SLOW_POLLING)

    def voters(self):
        return {int(member["id"]) for member in json.loads(self.run("ctl status -o json"))["members"] if member.get("voter")}


def build_package():
    """Packs the files that hosts need, without the minutes that package.sh spends on compression."""
    run("install", "-D", shutil.which("ctl"), "deb/usr/bin/ctl")
    run("install", "-D", REPOSITORY / "packaging/provision.sh", "deb/usr/lib/roadstead/provision.sh")
    shutil.copytree(REPOSITORY / "packaging/units", "deb/usr/lib/roadstead/units")
    run("mkdir", "deb/DEBIAN", "deb/usr/sbin")
    Path("deb/usr/sbin/roadstead-provision").symlink_to("../lib/roadstead/provision.sh")
    Path("deb/DEBIAN/control").write_text("Package: roadstead\nVersion: 1\nArchitecture: all\nMaintainer: test\nDescription: test\n")
    run("dpkg-deb", "-Znone", "--build", "deb", "complete.deb")
    return hashlib.sha256(Path("complete.deb").read_bytes()).hexdigest()


def check_invitation_is_over(server):
    eventually(lambda: not client("ssm").get_parameters(Names=[TOKEN])["Parameters"], description="the deletion of the token", **SLOW_POLLING)
    assert '"server"' not in server.run("ctl token list -o json")
    digest = json.loads(server.run("ctl authority describe -o json"))["digest"]
    assert client("ssm").get_parameter(Name=AUTHORITY)["Parameter"]["Value"] == digest
    return digest


def form_cluster(first, second, third, agent):
    Path("roadstead.deb").write_text("a damaged download")
    second.boot()
    second.await_log("does not match package_sha256")
    Path("complete.deb").replace("roadstead.deb")
    second.await_log("waiting for the first server")
    first.boot()
    first.await_log("waiting for servers to join")
    token = client("ssm").get_parameter(Name=TOKEN, WithDecryption=True)["Parameter"]
    assert token["Type"] == "SecureString"
    third.boot()
    agent.boot()
    for host in [first, second, third, agent]:
        host.await_log("is ready")
        assert token["Value"].strip() not in host.journal()
    assert first.voters() == {1, 2, 3}
    # The agent's host doubles as the operator's machine.
    agent.run(f"ctl join --server https://{first.address}:7443", input=first.run("ctl operator create alice --role admin"))
    assert agent.address in agent.run("ctl instance list")
    eventually(lambda: "1 joined" in first.run("ctl why agents", code=None), description="the capacity provider", **SLOW_POLLING)
    eventually(lambda: client("s3").list_objects_v2(Bucket="backups")["KeyCount"], description="a backup", **SLOW_POLLING)


def serve_requests(servers, agent):
    container = {"name": "web", "image": "sample:v1", "memory": 32, "portMappings": [{"containerPort": 8080}]}
    agent.run("ctl image import --data-dir /var/lib/roadstead/agent /files/v1.tar")
    servers[0].run("ctl task-definition register -", input=json.dumps({"family": "web", "containerDefinitions": [container]}))
    servers[0].run("""
        ctl load-balancer create web
        ctl target-group create web --health-check-path /health --health-check-interval 5
        ctl listener create --load-balancer web --port 80 --target-group web
        ctl service create web --task-definition web --desired-count 1 --load-balancer web:web:8080
    """)
    eventually(lambda: all(server.run(f"curl --max-time 5 http://{server.address}/", code=None).startswith("v1") for server in servers), description="responses", **SLOW_POLLING)


def replace_first_server(first, second):
    invite, waiting = f"roadstead-ec2 invite {first.address}", "waiting for an invitation"
    assert "still responds" in second.run(invite, code=1)
    assert "not a server address" in second.run("roadstead-ec2 invite typo", code=1)
    first.run("roadstead-provision --remove server lb; rm -r /etc/roadstead /var/lib/roadstead-ec2 /var/lib/cloud /run/cloud-init")

    # Each check alone must prevent a second control plane: first the digest, then the other servers.
    first.run(f"ip address delete {first.address}/16 dev host0")
    first.boot()
    first.await_log(waiting)
    first.run(f"systemctl stop roadstead-ec2; ip address add {first.address}/16 dev host0")
    client("ssm").put_parameter(Name=AUTHORITY, Value="pending", Type="String", Overwrite=True)
    attempts = first.journal().count(waiting)
    first.run("systemctl start roadstead-ec2")
    first.await_log(waiting, attempts + 1)
    assert "not in the control plane" in first.run(invite, code=1)

    print(second.run(f"{invite} 2>&1"))
    first.await_log("this server is ready", 2)
    assert first.voters() == {2, 3, 4}


def scenario(pids):
    moto = module.Moto()
    client("s3").create_bucket(Bucket="backups", CreateBucketConfiguration={"LocationConstraint": REGION})
    backup = {"bucket": "backups", "recipient": run("ctl", "backup", "key", "backup.key").strip()}
    outputs = module.Deployment(package_sha256=build_package(), backup=backup).apply()
    instances = zip(pids[:3], outputs["server_instance_ids"], outputs["server_addresses"], strict=True)
    servers = [Host(pid, instance, "server", address, moto) for pid, instance, address in instances]
    agent = Host(pids[3], module.group()["Instances"][0]["InstanceId"], "agent", "10.0.3.10", moto)

    # These are like Ubuntu 24.04. Both the first and the second server invite others.
    for host in (servers[0], agent):
        host.run("rm /usr/bin/aws")

    form_cluster(*servers, agent)
    digest = check_invitation_is_over(servers[0])
    replace_first_server(*servers[:2])
    assert check_invitation_is_over(servers[0]) == digest
    serve_requests(servers, agent)
    servers[1].run("ctl authority rotate; roadstead-ec2 invite")
    assert check_invitation_is_over(servers[1]) != digest


def main():
    root = host_root()
    # systemd/run.sh deletes the directories of runs whose process it cannot see, and this test sees only its own. The mount is private.
    Path("hosts").mkdir()
    run("mount", "--bind", "hosts", "/var/tmp")
    subprocess.run([REPOSITORY / "tests/systemd/run.sh", Path(shutil.which("ctl")).parent, "--root", root, "--scenario", "ec2"], check=True)
