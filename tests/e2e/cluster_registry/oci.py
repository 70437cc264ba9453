"""A client of the registry that hides nothing and repeats nothing. Each request goes to the next server, as behind one name in DNS."""
import base64
import collections
import contextlib
import functools
import hashlib
import http.client
import io
import itertools
import json
import os
import pathlib
import platform
import ssl
import subprocess
import tarfile
import time

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
INDEX = "application/vnd.oci.image.index.v1+json"
CONFIG = "application/vnd.oci.image.config.v1+json"
LAYER = "application/vnd.oci.image.layer.v1.tar"
PLATFORM = {"os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]}

Server = collections.namedtuple("Server", "address directory namespace")
SERVERS = [Server(*one) for one in json.loads(os.environ["SERVERS"])]
os.environ.update(ROADSTEAD_ENDPOINT=f"unix:{SERVERS[0].directory}/server.sock", HOME=os.getcwd(), no_proxy="*", NO_PROXY="*",
                  AWS_EC2_METADATA_DISABLED="true")


def run(*command, given=b""):
    done = subprocess.run(command, input=given, capture_output=True, check=False)
    assert done.returncode == 0, f"{' '.join(command)}: {done.stdout.decode(errors='replace')}{done.stderr.decode()}"
    return done.stdout


def ctl(line, given=""):
    return run("ctl", *line.split(), given=given.encode()).decode()


def told(line):
    return json.loads(ctl(f"{line} -o json"))


def refused(line, reason, given=""):
    done = subprocess.run(["ctl", *line.split()], input=given, capture_output=True, text=True, check=False)
    assert done.returncode != 0 and reason in done.stdout + done.stderr, f"ctl {line}: {done}"


def eventually(what, condition, seconds=60):
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        assert time.monotonic() < deadline, f"gave up on {what}"
        time.sleep(0.1)
    return found


@contextlib.contextmanager
def serving(url, log, *command):
    """Runs a server of others, from when it answers."""
    with open(log, "ab") as file, subprocess.Popen(command, stdout=file, stderr=file) as process:
        try:
            eventually(url, lambda: subprocess.call(["curl", "-sf", "-o", "/dev/null", url]) == 0)
            yield
        finally:
            process.kill()


LOGIN = told("registry login")
ADDRESS = LOGIN["address"]
TLS = ssl.create_default_context(cadata=LOGIN["authority"])


def digest(content):
    return "sha256:" + hashlib.sha256(content).hexdigest()


def descriptor(media_type, content, **more):
    return {"mediaType": media_type, "digest": digest(content), "size": len(content), **more}


def document(media_type, **members):
    """Its spaces and line ends are part of its digest."""
    return json.dumps({"schemaVersion": 2, "mediaType": media_type, **members}, indent=3).encode()


def layer(files):
    with tarfile.open(fileobj=(archive := io.BytesIO()), mode="w") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            tar.addfile(entry, io.BytesIO(content))
    return archive.getvalue()


@functools.cache
def busybox():
    return layer({"busybox": pathlib.Path("/bin/busybox").read_bytes()})


def files(blob="", servers=SERVERS):
    """Returns the files of a blob on the disks of the servers, or of all blobs."""
    return [file for server in servers for file in pathlib.Path(server.directory).glob(f"registry/blobs/{blob[7:]}*")]


def register(family, image, *command):
    container = {"name": "main", "image": image, "memory": 32, "stopTimeout": 2, "command": command,
                 "healthCheck": {"command": ["CMD", "/busybox", "true"], "interval": 5}}
    ctl("task-definition register -", json.dumps({"family": family, "containerDefinitions": [container]}))


def once(image, refusal=None):
    """Runs a task of an image, or sees it refused."""
    register("once", image, "/busybox", "true")
    if refusal:
        refused("task run once --wait", refusal)
    else:
        ctl("task run once --wait")


class Registry:
    def __init__(self, servers=SERVERS, user="AWS", password=LOGIN["password"]):
        self.servers = itertools.cycle(servers)
        self.login = {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()} if user else {}

    def connect(self):
        return http.client.HTTPSConnection(next(self.servers).address, 7480, context=TLS, timeout=300)

    def send(self, method, path, body=None, **headers):
        headers = {name.replace("_", "-"): value for name, value in headers.items()}
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, path if path.startswith(("/", "http")) else f"/v2/{path}", body, {**self.login, **headers})
            answer = connection.getresponse()
            answer.body = answer.read()
            return answer

    def ask(self, expected, method, path, body=None, **headers):
        """Expects a status, or a status with the code of its error."""
        answer = self.send(method, path, body, **headers)
        found = answer.status
        if found >= 400 and method != "HEAD" and isinstance(expected, tuple):
            found = (found, json.loads(answer.body)["errors"][0]["code"])
        assert found == expected, f"{method} {path}: {found} instead of {expected}: {answer.body[:600]}"
        return answer

    def begin(self, repository):
        return self.ask(202, "POST", f"{repository}/blobs/uploads/").headers["Location"]

    def blob(self, repository, content, media_type=LAYER, **more):
        pushed = descriptor(media_type, content, **more)
        if self.send("HEAD", f"{repository}/blobs/{pushed['digest']}").status != 200:
            location = self.begin(repository)
            self.ask(201, "PUT", f"{location}{'&' if '?' in location else '?'}digest={pushed['digest']}", content)
        return pushed

    def put(self, repository, tag, media_type, **members):
        content = document(media_type, **members)
        self.ask(201, "PUT", f"{repository}/manifests/{tag or digest(content)}", content, Content_Type=media_type)
        return descriptor(media_type, content)

    def push(self, repository, tag, *layers):
        """Pushes an image that waits for its stop signal."""
        layers = [self.blob(repository, one) for one in layers]
        config = {**PLATFORM, "history": [], "rootfs": {"type": "layers", "diff_ids": [one["digest"] for one in layers]},
                  "config": {"Cmd": ["/busybox", "sleep", "3600"], "StopSignal": "SIGKILL"}}
        return self.put(repository, tag, MANIFEST, config=self.blob(repository, json.dumps(config).encode(), CONFIG), layers=layers)

    def pull(self, repository, reference):
        """Checks every byte of an image, and returns its digest."""
        content = self.ask(200, "GET", f"{repository}/manifests/{reference}").body
        manifest = json.loads(content)
        for blob in [manifest["config"], *manifest["layers"]]:
            assert digest(self.ask(200, "GET", f"{repository}/blobs/{blob['digest']}").body) == blob["digest"]
        return digest(content)
