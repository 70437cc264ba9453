"""The install script and `ctl upgrade --to` accept only what the release key has signed. A small script stands in for the binary."""

import hashlib
import shutil
from pathlib import Path

from harness import ROOT
from release import FILES, TARBALL, VERSION, publish, sign
from testkit import contains, ctl, run

INSTALL = f"sh install.sh --prefix '{ROOT}/my tools'"
INSTALLED = ROOT / "my tools/bin/ctl"


def rejected(reason, version=VERSION):
    contains(run(f"{INSTALL} --version {version}", code=1), reason)
    contains(ctl(f"upgrade --to {version} --dry-run", code=1), reason)
    assert not INSTALLED.exists()


Path("binary").write_text(f"#!/bin/sh\n# ROADSTEAD_ENDPOINT\necho ctl {VERSION}\n")
Path("binary").chmod(0o755)
publish("binary")
contains(ctl(f"upgrade --to v{VERSION} --dry-run"), f"downloading {TARBALL.name}", "would upgrade")
contains(ctl(f"upgrade --binary {shutil.which('ctl')} --dry-run"), "nothing to upgrade")
contains(run(f"env -u ROADSTEAD_RELEASE_KEY ctl upgrade --to {VERSION}", code=1), "set ROADSTEAD_RELEASE_KEY")
for _ in range(2):
    contains(run(INSTALL), f"installed ctl {VERSION}", "PATH")
INSTALLED.write_text("another program")
contains(run(INSTALL, code=1), "is not Roadstead's")
assert INSTALLED.read_text() == "another program"
INSTALLED.unlink()

rejected("cannot download", "9.2.0")
shutil.copy(TARBALL, shutil.copytree(FILES, FILES.with_name("v9.2.0")) / TARBALL.name.replace(VERSION, "9.2.0"))
rejected("do not list", "9.2.0")
TARBALL.write_bytes(TARBALL.read_bytes() + b"\0")
rejected("does not match its signed checksum")
(FILES / "SHA256SUMS").write_text(f"{hashlib.sha256(TARBALL.read_bytes()).hexdigest()}  {TARBALL.name}\n")
rejected("release key's signature")
sign()
rejected("release key's signature")
