"""The operator of a cluster that borrows its hosts runs a database, which stores its first password in the image's VOLUME."""

import subprocess

from cluster import REPOSITORY, import_busybox, import_images, step
from harness import ROOT, edit, project
from testkit import contains, ctl, query, run

COMPOSE = """
services:
  db:
    image: "db:1"
    command: sh -c 'test -e /data/password || echo $$PGPASSWORD >/data/password; exec sleep 1d'
    environment: {PGPASSWORD: "${PASSWORD}"}
    init: true
    deploy: {update_config: {monitor: 0s}}
"""


def alice(line, **options):
    return run(f"env -u ROADSTEAD_ENDPOINT ROADSTEAD_CONTEXT={ROOT}/alice.toml ctl --cluster dev {line}", **options)


def passwords():
    """Returns the password in the data, and the one in the environment."""
    return alice("exec db -- sh -c 'cat /data/password; echo $PGPASSWORD'").split()


def delete():
    """Returns the command that recovers the volume."""
    ctl("--cluster dev down --volumes --yes")
    assert not query("secret list")["SecretList"]
    [volume] = query("--cluster dev volume list")["deletedVolumes"]
    return f"--cluster dev volume use {volume['name']} {volume['copy']}"


import_busybox()
run(f"""{REPOSITORY}/tests/images/save.sh {ROOT}/busybox {ROOT}/db.tar db:1 '{{"Env": ["PATH=/bin"], "Volumes": {{"/data": {{}}}}}}'""")
import_images([ROOT / "db.tar"])
ctl("cluster create dev")
token = subprocess.check_output(["ctl", "operator", "create", "alice", "--role", "operator", "--cluster", "dev"], text=True)
alice(f"join --server {query('status')['members'][0]['endpoint']}", stdin=token)
project("shop", {"compose.yaml": COMPOSE, ".env": "PASSWORD=in-use\n"})
alice("up")
assert len(query("--cluster dev volume list")["volumes"]) == 1

step("the variable becomes generated in a checkout that lacks its value")
edit(".env", "PASSWORD=in-use", "")
edit("compose.yaml", "services:", "x-roadstead: {generate: [PASSWORD]}\nservices:")
contains(alice("up"), "keeps its deployed value")
assert passwords() == ["in-use", "in-use"]

step("the password is recovered with the volume")
alice("env set ONLY_HERE=kept")
contains(ctl(delete()), "recovered secret shop/env/PASSWORD", "recovered the stored variables")
alice("up")
contains(alice("env"), "ONLY_HERE", "kept")
assert passwords() == ["in-use", "in-use"]

step("a new project gets a new password, which the recovery does not replace")
recover = delete()
alice("up")
assert "in-use" not in passwords()
alice("down --yes")
contains(ctl(recover), "ctl secret rollback shop/env/PASSWORD")
assert ctl("secret get shop/env/PASSWORD").strip() != "in-use"
ctl("secret rollback shop/env/PASSWORD")
assert ctl("secret get shop/env/PASSWORD").strip() == "in-use"

step("a namesake in another cluster does not get the password")
recover = delete()
ctl("up")
contains(ctl(recover), "another owner")
ctl("secret get shop/env/PASSWORD --stage AWSPREVIOUS", code=1)
