"""The bucket recipe's S3 server, outside any cluster."""

import contextlib
import os
import subprocess
from pathlib import Path

# SeaweedFS creates any other bucket at its first upload.
MISSING_BUCKET = "xn--missing"
FLAGS = (
    "-ip=127.0.0.1 -master.peers=none -master.volumeSizeLimitMB=256 -volume.port=9001 -volume.max=100 -volume.preStopSeconds=0 "
    "-s3 -s3.ip.bind=0.0.0.0 -s3.port=9000 -s3.port.iceberg=0"
)


@contextlib.contextmanager
def serving(directory, access_key, secret_key):
    """Serves port 9000 until the block ends."""
    directory = Path(directory).absolute()
    directory.mkdir(exist_ok=True)
    path = f"{os.environ['PATH']}:{Path(__file__).resolve().parents[3]}/target/conda/bin"
    environment = {"PATH": path, "AWS_ACCESS_KEY_ID": access_key, "AWS_SECRET_ACCESS_KEY": secret_key}
    # It has sockets with fixed names in /tmp, which parallel tests must not share.
    command = ["unshare", "--mount", "sh", "-c", f"mount --no-canonicalize --bind . /tmp && cd /tmp && exec weed server -dir=. {FLAGS}"]
    with (directory / "log").open("a") as log, subprocess.Popen(command, cwd=directory, env=environment, stdout=log, stderr=log) as server:
        try:
            wait = ["curl", "-fs", "--retry", "90", "--retry-delay", "1", "--retry-all-errors", "http://127.0.0.1:9000/healthz"]
            assert subprocess.call(wait, stdout=subprocess.DEVNULL) == 0, (directory / "log").read_text()
            yield
        finally:
            server.kill()
