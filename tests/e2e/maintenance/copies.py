"""A spare machine boots a clone of the only server, and then restores its backup."""

import json
from pathlib import Path

from cluster import fault, on, step, wait_for_agent
from harness import HOSTS, ROOT, running
from testkit import contains, ctl, eventually, run

ORIGINAL, SPARE = (host["address"] for host in HOSTS)
RESTORE = f"restore monday.backup --key-file key --address {SPARE} --data-dir {ROOT}/spare --replace"
SERVER = on(1, f"ctl server run --data-dir {ROOT}/spare")


def spare(line, **options):
    return run(on(1, f"env ROADSTEAD_ENDPOINT=unix:{ROOT}/spare/server.sock ctl {line}"), **options)


def start_clone():
    return spare(f"server run --data-dir {ROOT}/clone", code=1, timeout=60)


ctl("secret set bucket", stdin=json.dumps({"accessKeyId": "a", "secretAccessKey": "b"}))
ctl("notify add webhook http://127.0.0.1:9/")
ctl("backup key key")
ctl("backup monday.backup --key-file key")

step("a clone finds its original")
fault("kill_server", 0)
run(f"cp -a {Path(HOSTS[0]['data']).with_name('controlplane')} clone")
fault("start_server", 0)
eventually(lambda: "default" in ctl("cluster list", code=None))
contains(start_clone(), "is a clone of server 1", ORIGINAL)
contains(spare(f"server recover --data-dir {ROOT}/clone --address {SPARE} --yes", code=1), "is a clone")

step("a restore finds its original")
contains(spare(f"restore monday.backup --key-file key --data-dir {ROOT}/dev", code=1), ORIGINAL, "--rehearse")
contains(spare(f"{RESTORE} --take-over"), "Restored as server 2")
contains(spare(RESTORE), ORIGINAL, "REHEARSAL")

step("neither replaces the original when that is down")
fault("kill_server", 0)
contains(start_clone(), "is a clone of server 1")
with running(SERVER):
    eventually(lambda: "accessKeyId" in spare("secret get bucket", code=None))
    contains(spare("status"), "REHEARSAL")
    contains(spare(f"instance describe {HOSTS[0]['instance']} -o json"), '"agentConnected": false')
    assert ":7443" not in run(on(1, "ss --listening --tcp --numeric"))
    contains(spare("restore --finish", code=1), "is a rehearsal")
    contains(spare("notify test", code=None), "notifies no one")
    contains(spare("volume bucket http://127.0.0.1:9/snapshots --secret bucket", code=1), "changes no bucket")
contains(spare(f"{RESTORE} --rehearse"), "REHEARSAL")

step("a disaster needs no flag")
contains(spare(RESTORE), "Restored as server 2")
fault("start_server", 0)
eventually(lambda: "default" in ctl("cluster list", code=None))
wait_for_agent(0)
