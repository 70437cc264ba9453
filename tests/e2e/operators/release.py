"""A signed release on a local web server, for the scripts beside this file."""

import functools
import http.server
import os
import platform
import shutil
import tarfile
import threading

from cluster import REPOSITORY
from harness import ROOT
from testkit import run

VERSION, URL = "9.1.0", "http://127.0.0.1:8099"
FILES = ROOT / f"site/v{VERSION}"
TARBALL = FILES / f"roadstead-{VERSION}-{platform.machine()}.tar.gz"


def sign():
    """Uses a new key each time."""
    run(f"openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out {ROOT}/key.pem")
    run(f"env DOWNLOAD_URL={URL} SIGNING_KEY={ROOT}/key.pem {REPOSITORY}/packaging/release/sign.sh {ROOT}/site {VERSION}")


def publish(binary):
    FILES.mkdir(parents=True)
    with tarfile.open(TARBALL, "w:gz", compresslevel=0, dereference=True) as tarball:
        tarball.add(binary, f"roadstead-{VERSION}/bin/ctl")
    sign()
    shutil.copy(ROOT / "site/install.sh", ROOT)
    os.environ.update(ROADSTEAD_DOWNLOAD_URL=URL, ROADSTEAD_RELEASE_KEY=(ROOT / "site/release.pem").read_text(), HOME=str(ROOT))
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=ROOT / "site")
    threading.Thread(target=http.server.ThreadingHTTPServer(("127.0.0.1", 8099), handler).serve_forever, daemon=True).start()
