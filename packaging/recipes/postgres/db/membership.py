"""This replica's etcd member, in which Patroni elects the primary. A replica with an empty volume joins by itself."""

import contextlib
import datetime
import json
import os
import shutil
import signal
import subprocess
import time
import uuid
from collections.abc import Callable
from typing import Any

import copies
import peers
from common import PGDATA, RUN, VOLUME, CommandError, derive, progress, run
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from peers import MAX_REPLICAS, host, listens, others

DATA = VOLUME / "etcd"
RESET = VOLUME / "reset-etcd"
CERTIFICATE, KEY = RUN / "etcd.crt", RUN / "etcd.key"
LOCAL_ADDRESS = "127.0.0.1:2379"
PEER_PORT, CLIENT_PORT = 2380, 2381
PRIMARY_LOCK = "/service/postgres/leader"


def own_url() -> str:
    return f"https://{os.environ['ROADSTEAD_REPLICA_HOST']}:{PEER_PORT}"


def write_certificate() -> None:
    """Write access to etcd controls the database. Ed25519 is deterministic, so all replicas get the same certificate."""
    key = Ed25519PrivateKey.from_private_bytes(bytes.fromhex(derive("etcd")))
    name = x509.Name.from_rfc4514_string("CN=etcd")
    start, end = (datetime.datetime(year, 1, 1, tzinfo=datetime.UTC) for year in (2000, 9999))
    hosts = x509.SubjectAlternativeName(x509.DNSName(host(number)) for number in range(MAX_REPLICAS))
    certificate = x509.CertificateBuilder(name, name, key.public_key(), 1, start, end).add_extension(hosts, critical=False)
    pem = serialization.Encoding.PEM
    CERTIFICATE.write_bytes(certificate.sign(key, None).public_bytes(pem))
    KEY.write_bytes(key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()))


def etcdctl(peer: str) -> list[str]:
    return ["etcdctl", f"--endpoints=https://{peer}:{CLIENT_PORT}", f"--cacert={CERTIFICATE}", f"--cert={CERTIFICATE}", f"--key={KEY}"]


def member_command(peer: str, *arguments: str) -> list[dict[str, Any]]:
    """Runs `etcdctl member`, and returns the members."""
    output = run(*etcdctl(peer), "--write-out=json", "member", *arguments)
    return list(json.loads(output)["members"])


def join(peer: str) -> list[str]:
    """Replaces this replica's earlier member with a learner, which has no vote. Returns the flags for its first start."""
    for member in member_command(peer, "list"):
        if member["peerURLs"] == [own_url()]:
            member_command(peer, "remove", f"{member['ID']:x}")
    members = member_command(peer, "add", "new", "--learner", f"--peer-urls={own_url()}")
    return [initial_cluster([member["peerURLs"][0] for member in members]), "--initial-cluster-state=existing"]


def initial_cluster(urls: list[str]) -> str:
    return "--initial-cluster=" + ",".join(f"{url.removeprefix('https://').split(':')[0]}={url}" for url in urls)


def new_cluster() -> list[str]:
    peers.set_generation(peers.own_generation() + 1)
    return [initial_cluster([own_url()]), f"--initial-cluster-token={uuid.uuid4()}"]


def join_or_create(create_database: Callable[[], None]) -> list[str]:
    """Replica 0 creates the database only if all others confirm that they are empty: a silent one may have the data."""
    while True:
        peers.require_current()
        running = {peer: generation for peer in others() if (generation := peers.generation_of(peer)) and listens(peer, CLIENT_PORT)}
        for peer, generation in running.items():
            try:
                if generation == max(peers.own_generation(), *running.values()):
                    peers.set_generation(generation)
                    return join(peer)
            except CommandError as error:
                progress(f"waiting to join etcd: {str(error).splitlines()[-1]}")
        if not running and os.environ["ROADSTEAD_REPLICA"] != "0":
            progress("waiting for another replica to start the database")
        elif not running:
            missing = [peer for peer in others(int(os.environ["REPLICAS"])) if peers.generation_of(peer) != peers.EMPTY]
            if not missing:
                create_database()
                return new_cluster()
            progress(f"waiting for {', '.join(missing)}; each replica needs its own host")
        time.sleep(1)


def start(create_database: Callable[[], None]) -> subprocess.Popen[bytes]:
    write_certificate()
    peers.require_current()
    flags: list[str] = []
    if RESET.exists() or not (DATA / "member/wal").exists():
        shutil.rmtree(DATA, ignore_errors=True)
        flags = new_cluster() if RESET.exists() else join_or_create(create_database)
        RESET.unlink(missing_ok=True)
        run("sync", VOLUME)
    for side in ("", "peer-"):
        flags += [f"--{side}cert-file={CERTIFICATE}", f"--{side}key-file={KEY}", f"--{side}trusted-ca-file={CERTIFICATE}", f"--{side}client-cert-auth"]
    return subprocess.Popen([
        "etcd", f"--name={os.environ['ROADSTEAD_REPLICA_HOST']}", f"--data-dir={DATA}", "--auto-compaction-retention=1", "--log-level=error",
        f"--listen-client-urls=http://{LOCAL_ADDRESS},https://0.0.0.0:{CLIENT_PORT}", f"--advertise-client-urls=http://{LOCAL_ADDRESS}",
        f"--listen-peer-urls=https://0.0.0.0:{PEER_PORT}", f"--initial-advertise-peer-urls={own_url()}",
        "--experimental-peer-skip-client-san-verification", *flags,
    ])


def become_voter() -> bool:
    """Returns whether this member has a vote, and asks for one if it is a learner."""
    with contextlib.suppress(CommandError):
        status = json.loads(run("etcdctl", "--write-out=json", "endpoint", "status"))[0]["Status"]
        if not status.get("isLearner"):
            return True
        for peer in others():
            if listens(peer, CLIENT_PORT):
                member_command(peer, "promote", f"{status['header']['member_id']:x}")
                return True
    return False


def release_primary_lock() -> bool:
    """Deletes Patroni's lock if this replica holds it, so that the standbys need not wait for it to expire."""
    transaction = f'value("{PRIMARY_LOCK}") = "{os.environ["ROADSTEAD_REPLICA_NAME"]}"\n\ndel {PRIMARY_LOCK}\n\n\n'
    for peer in others(int(os.environ["REPLICAS"])):
        with contextlib.suppress(subprocess.SubprocessError):
            subprocess.run([*etcdctl(peer), "txn"], input=transaction, capture_output=True, text=True, timeout=3, check=True)
            return True
    return False


def is_alone() -> bool:
    return len(run("etcdctl", "member", "list").splitlines()) == 1


def request_reset() -> None:
    if copies.MARKER.exists() or not (PGDATA / "global/pg_control").exists():
        raise CommandError("this replica has no copy of the database")
    for peer in others():
        if listens(peer, PEER_PORT):
            raise CommandError(f"{peer} is still running, so there could be two primaries")
    RESET.touch()
    print("This replica restarts as the only member. The volumes of the other replicas are outdated.")
    os.kill(1, signal.SIGTERM)
