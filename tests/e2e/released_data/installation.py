"""Runs the roles of one binary on one directory, and sends them queries."""

import base64
import contextlib
import datetime
import hashlib
import http.client
import json
import os
import shlex
import socket
import ssl
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, ClassVar, TypeVar

import boto3
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError
from testkit import eventually

T = TypeVar("T")

AWS_ADDRESS = "127.0.0.1:7480"
DNS_PORT = 5353
CENTURY = "36500d"
TIMEOUT_SECONDS = 60


class QueryError(Exception):
    """A command or a request failed."""


def wait_for(description: str, probe: Callable[[], T]) -> T:
    """Polls until `probe` returns a true value. A query that fails is retried."""
    return eventually(probe, TIMEOUT_SECONDS, description=description, interval=0.05, retry_on=(QueryError, OSError))


def unpack(archive: Path, directory: Path) -> None:
    """Unpacks a fixture. Logs expire by the modification time of their files, so every file gets the current time."""
    directory.mkdir(exist_ok=True)
    subprocess.run(["tar", "--extract", "--touch", "--file", archive, "--directory", directory], check=True)


def to_json(value: object) -> object:
    if isinstance(value, datetime.datetime):
        # The precision depends on the protocol, which depends on the version of boto3.
        return int(value.timestamp())
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    raise TypeError(f"{value!r} has no JSON form")


class Installation:
    """The data directories `server`, `agent` and `lb` of one host, and the binary that opens them."""

    # Creating a client takes longer than most queries, so all installations share them.
    clients: ClassVar[dict[tuple[str, str], Any]] = {}

    def __init__(self, binary: Path, directory: Path) -> None:
        self.binary = binary
        self.directory = directory
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(directory),
            "ROADSTEAD_ENDPOINT": f"unix:{directory}/server.sock",
        }

    def ctl(self, line: str, stdin: str = "") -> str:
        command = [self.binary, *shlex.split(line)]
        done = subprocess.run(
            command, input=stdin, env=self.environment, cwd=self.directory, capture_output=True, text=True, timeout=120, check=False
        )
        if done.returncode != 0:
            raise QueryError(f"`ctl {line}` exited with code {done.returncode}: {done.stderr.strip()}")
        return done.stdout

    def json(self, line: str, stdin: str = "") -> Any:
        """Returns the JSON output of a command. Several documents, one per line, become a list."""
        output = self.ctl(f"--output json {line}", stdin)
        try:
            return json.loads(output)
        except json.JSONDecodeError:
            return [json.loads(document) for document in output.splitlines()]

    def aws(self, api: str, operation: str, /, **parameters: object) -> Any:
        """Calls AWS's API with the access key in `access-key.json`."""
        key = json.loads((self.directory / "access-key.json").read_text())
        if (api, key["id"]) not in self.clients:
            self.clients[api, key["id"]] = boto3.client(
                api,
                endpoint_url=f"http://{AWS_ADDRESS}",
                region_name="us-east-1",
                aws_access_key_id=key["id"],
                aws_secret_access_key=key["secret"],
                config=Config(retries={"total_max_attempts": 1}, proxies={}),
            )
        try:
            response = getattr(self.clients[api, key["id"]], operation)(**parameters)
        except ClientError as error:
            raise QueryError(str(error)) from error
        del response["ResponseMetadata"]
        return json.loads(json.dumps(response, default=to_json))

    def ecs(self, operation: str, /, **parameters: object) -> Any:
        """Calls an operation of ECS that boto3 1.26 does not have."""
        key = json.loads((self.directory / "access-key.json").read_text())
        headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"AmazonEC2ContainerServiceV20141113.{operation}"}
        request = AWSRequest("POST", f"http://{AWS_ADDRESS}/", headers, json.dumps(parameters))
        SigV4Auth(Credentials(key["id"], key["secret"]), "ecs", "us-east-1").add_auth(request)

        with contextlib.closing(http.client.HTTPConnection(AWS_ADDRESS, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("POST", "/", request.body, dict(request.headers))
            response = connection.getresponse()
            if response.status != 200:
                raise QueryError(f"{operation}: {response.read().decode()}")
            return json.load(response)

    def query(self, query: str) -> Any:
        """Runs a query, which is a key of `expected.json`."""
        kind, _, rest = query.partition(" ")
        match kind:
            case "ctl":
                return self.json(rest)
            case "text":
                return self.ctl(rest).splitlines()
            case "aws":
                api, operation, parameters = rest.split(" ", 2)
                return self.aws(api, operation, **json.loads(parameters))
            case "ecs":
                operation, parameters = rest.split(" ", 1)
                return self.ecs(operation, **json.loads(parameters))
            case "http" | "https":
                return fetch(kind, *rest.split())
            case "dns":
                return resolve(rest)
            case "blob":
                return self.blob(rest)
            case "volume":
                return self.volume_files(rest)
        raise ValueError(f"unknown query: {query}")

    def blob(self, path: str) -> str:
        """Downloads from the registry, and returns the digest of the body."""
        token = self.aws("ecr", "get_authorization_token")["authorizationData"][0]["authorizationToken"]
        with contextlib.closing(http.client.HTTPConnection(AWS_ADDRESS, timeout=TIMEOUT_SECONDS)) as connection:
            connection.request("GET", path, headers={"Authorization": f"Basic {token}"})
            response = connection.getresponse()
            return f"{response.status} sha256:{hashlib.sha256(response.read()).hexdigest()}"

    def volume_files(self, volume: str) -> dict[str, str]:
        backup = self.directory / "volume.tar.gz"
        backup.unlink(missing_ok=True)
        self.ctl(f"volume backup {volume} {backup}")
        with tarfile.open(backup) as archive:
            files = {member.name: archive.extractfile(member) for member in archive if member.isfile()}
            return {name: file.read().decode() for name, file in files.items() if file}

    @contextlib.contextmanager
    def role(self, command: str, flags: str, is_ready: Callable[[], object]) -> Iterator[None]:
        """Runs a role for the duration of the block. It must exit with code 0 on SIGTERM."""
        log = self.directory / f"{command}.log"
        with log.open("w") as output:
            process = subprocess.Popen(
                [self.binary, command, *shlex.split(flags)], env=self.environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )
        try:
            wait_for(f"ctl {command}", lambda: process.poll() is not None or is_ready())
            if process.poll() is not None:
                raise RuntimeError(f"ctl {command} exited with code {process.returncode} at startup")
            yield
            process.terminate()
            if process.wait(TIMEOUT_SECONDS) != 0:
                raise RuntimeError(f"ctl {command} exited with code {process.returncode}")
        except BaseException:
            print(f"---- log of ctl {command} ----", *log.read_text().splitlines()[-25:], sep="\n")
            raise
        finally:
            process.kill()
            process.wait()

    def server(self, flags: str = "") -> contextlib.AbstractContextManager[None]:
        """Runs the server. The long timeouts keep it from replacing the tasks of an absent agent, and from forgetting stopped tasks."""
        flags += f" --data-dir {self.directory}/server --listen unix:{self.directory}/server.sock"
        flags += f" --retention {CENTURY} --agent-timeout 10m --load-balancer-timeout 10m --aws-bind {AWS_ADDRESS}"
        return self.role("controlplane", flags, lambda: self.ctl("--output json cluster list"))

    def load_balancer(self, is_ready: Callable[[], object]) -> contextlib.AbstractContextManager[None]:
        flags = f"--data-dir {self.directory}/lb --workers 1 --dns 127.0.0.1:{DNS_PORT}"
        return self.role("lb", flags, is_ready)

    @contextlib.contextmanager
    def agent(self, is_ready: Callable[[], object], before_removal: Callable[[], object] = lambda: None) -> Iterator[None]:
        """Runs the agent, and afterwards removes its containers, its containerd and its data."""
        # The name is part of cgroup paths, which the whole machine shares.
        place = f"--data-dir {self.directory}/agent --name rd{os.getpid()}"
        flags = f"{place} --address 127.0.0.1 --subnet 10.231.0.0/16 --cpu-units 2048 --memory 1GiB --stopped-task-retention {CENTURY}"
        try:
            with self.role("agent", flags, is_ready):
                yield
            before_removal()
        finally:
            self.ctl(f"agent delete {place} --with-volumes")


def fetch(scheme: str, port: str, host: str, path: str) -> dict[str, object]:
    """Sends a request to the load balancer on this host."""
    result: dict[str, object] = {}
    with contextlib.closing(http.client.HTTPConnection(host)) as connection:
        connection.sock = socket.create_connection(("127.0.0.1", int(port)), TIMEOUT_SECONDS)
        if scheme == "https":
            # The certificate is compared instead of verified, so its dates do not matter.
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
            connection.sock = context.wrap_socket(connection.sock, server_hostname=host)
            result["certificate"] = hashlib.sha256(connection.sock.getpeercert(binary_form=True)).hexdigest()
        connection.request("GET", path)
        response = connection.getresponse()
        return {**result, "status": response.status, "location": response.getheader("location"), "body": response.read().decode()}


def resolve(name: str) -> str:
    """Asks the load balancer for a name that has one A record, and returns the address."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(TIMEOUT_SECONDS)
        client.connect(("127.0.0.1", DNS_PORT))
        client.send(bytes.fromhex("0001 0000 0001 0000 0000 0000") + labels + bytes.fromhex("00 0001 0001"))
        return socket.inet_ntoa(client.recv(512)[-4:])
