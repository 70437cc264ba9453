"""EFS file systems on the guest's NFS server, whose name is `nas`."""

import json

from guest import WAIT, ctl, ecs, launch, on_guest, shell, start, stop
from testkit import eventually_contains
from testkit.aws import client

efs = client("efs")
SUBNET = client("ec2").describe_subnets()["Subnets"][0]["SubnetId"]


def create(export=None):
    system = efs.create_file_system(Tags=[{"Key": "roadstead:nfs-export", "Value": export}] if export else [])["FileSystemId"]
    efs.create_mount_target(FileSystemId=system, SubnetId=SUBNET)
    return system


def volume(system, **settings):
    return {"efsVolumeConfiguration": {"fileSystemId": system, **settings}}


def assert_fails(volume, expected, **options):
    task = launch(volume, script="true", **options)
    ecs.get_waiter("tasks_stopped").wait(tasks=[task], WaiterConfig=WAIT)
    reason = ecs.describe_tasks(tasks=[task])["tasks"][0]["containers"][0].get("reason", "")
    print(f"    {reason}")
    assert reason.startswith("ResourceInitializationError") and expected in reason, f"expected {expected!r}"


def assert_read_only(task):
    assert "Read-only file system" in shell(task, "! touch /data/new 2>&1")


def wait_until_unmounted():
    eventually_contains(lambda: on_guest("echo left: [$(grep roadstead-efs /proc/mounts; ls /run/roadstead-efs)]"), "left: []")


print("two tasks share files")
ctl("setting set efs-export nas:/srv/export")
system = create()
directory = f"/srv/export/{system}"
first, second = start(volume(system)), start(volume(system))
shell(first, "echo one >/data/note")
shell(second, "echo two >>/data/note")
assert shell(first, "cat /data/note") == on_guest(f"cat {directory}/note") == "one\ntwo"
assert "nfs4 rw,nosuid,nodev" in shell(first, "grep /data /proc/mounts")

print("a read-only mount does not affect the others")
reader = start(volume(system), read_only=True)
assert_read_only(reader)
assert "nfs4 ro,nosuid,nodev" in shell(reader, "grep /data /proc/mounts")
shell(first, "ln -s note /data/link")
assert shell(reader, "cat /data/link") == "one\ntwo"

print("an access point creates its directory and requires its user")
root = {"Path": "/apps/shop", "CreationInfo": {"OwnerUid": 1000, "OwnerGid": 2000, "Permissions": "750"}}
point = efs.create_access_point(FileSystemId=system, PosixUser={"Uid": 1000, "Gid": 2000}, RootDirectory=root)["AccessPointId"]
through_point = volume(system, transitEncryption="ENABLED", authorizationConfig={"accessPointId": point})
assert_fails(through_point, "needs NFS over TLS", user="1000:2000")
ctl("setting set efs-assume encrypted-network")
assert_fails(through_point, "set its user to 1000:2000")
shop = start(through_point, user="1000:2000")
assert shell(shop, "echo three >/data/order; ls /data") == "order"
assert on_guest(f"stat -c %u:%g:%a {directory}/apps/shop") == "1000:2000:750"

print("a tag selects a whole export, and a policy makes it read-only")
whole = create("nas:/srv/export")
statement = {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "elasticfilesystem:ClientMount"}
efs.put_file_system_policy(FileSystemId=whole, Policy=json.dumps({"Statement": [statement]}))
auditor = start(volume(whole), user="1000")
assert shell(auditor, "ls /data") == system
assert_read_only(auditor)

print("configuration errors name their cause")
assert_fails(volume(whole), "ClientRootAccess")
assert_fails(volume(system, rootDirectory="/missing"), "No such file or directory")
assert_fails(volume(system, rootDirectory="/link"), "symbolic link")
assert_fails(volume(create("nas:/srv/missing")), "No such file or directory")
ctl("setting set efs-export nas:/srv/squashed")
assert_fails(volume(create()), "no_root_squash")

print("a restarted agent unmounts the volumes of stopped tasks")
on_guest("kill -KILL $(cat /run/agent.pid)")
stop(first, reader, shop, auditor)
assert shell(second, "cat /data/note") == "one\ntwo"
stop(second)
wait_until_unmounted()

print("a task fails while the server is down")
on_guest("rpc.nfsd 0")
assert_fails(volume(system), "Connection refused")
on_guest("rpc.nfsd 4")

print("the mount times out if another task has the export mounted, and that task can be stopped")
task = start(volume(system))
on_guest("rpc.nfsd 0")
assert_fails(volume(system), "timed out after 60s")
stop(task)
on_guest("rpc.nfsd 4")
wait_until_unmounted()
stop(start(volume(system)))

print("the files outlive the tasks and the file system")
[target] = efs.describe_mount_targets(FileSystemId=system)["MountTargets"]
efs.delete_mount_target(MountTargetId=target["MountTargetId"])
efs.delete_file_system(FileSystemId=system)
assert on_guest(f"cat {directory}/note {directory}/apps/shop/order") == "one\ntwo\nthree"
