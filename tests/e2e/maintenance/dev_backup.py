"""A backup of `ctl dev` with all that can be in one, restored into a new data directory and into its own."""
import glob
import json
import os
import re
import shutil
import subprocess

from commands import attempt, ctl, eventually, refused, running, told

ADDRESS = "127.0.0.1:7480"


def dev(directory):
    os.environ["ROADSTEAD_ENDPOINT"] = f"unix:{os.path.abspath(directory)}/server.sock"
    return running(f"dev --data-dir {directory} --name {os.environ['NAME']}")


def is_up():
    return "Roadstead is up" in open("role.log").read()


def push():
    os.makedirs("root/bin")
    shutil.copy("/bin/busybox", "root/bin")
    ctl("repository create box")
    ctl("registry login")
    for line in [
        "umoci init --layout image", "umoci new --image image:v1", "umoci insert --image image:v1 root /",
        f"skopeo copy --quiet --dest-tls-verify=false oci:image:v1 docker://{ADDRESS}/box:v1",
    ]:
        subprocess.run(line.split(), check=True)


def register(family, script):
    container = {
        "name": family, "image": f"{ADDRESS}/box:v1", "memory": 32, "command": ["/bin/busybox", "sh", "-c", script],
        "secrets": [{"name": "WORD", "valueFrom": told("secret describe word")["ARN"]}],
        "mountPoints": [{"sourceVolume": "data", "containerPath": "/data"}],
    }
    volume = {"name": "data", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": True}}
    ctl("task-definition register --file -", json.dumps({"family": family, "containerDefinitions": [container], "volumes": [volume]}))


def output_of(family):
    task = told(f"task run {family}")["tasks"][0]["taskArn"]
    eventually(family, lambda: told(f"task describe {task}")["tasks"][0]["lastStatus"] == "STOPPED")
    return ctl(f"task logs {task}")


def a_restored_server_leads_on_a_slow_disk():
    ctl("restore bare.backup --address 127.0.0.1 --data-dir slow")
    os.environ["ROADSTEAD_ENDPOINT"] = f"unix:{os.path.abspath('slow')}/server.sock"
    slow_disk = "strace -D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=60000"
    with running("server run --data-dir slow", slow_disk):
        term = int(re.search(r'"term": *(\d+)', attempt("status -o json").stdout)[1])
        assert term < 15, f"it has stood for election until term {term}"


def bad_files_are_refused():
    whole = open("all.backup", "rb").read()
    for name, content in ("short", whole[:-1]), ("flipped", whole[:5000] + bytes([whole[5000] ^ 1]) + whole[5001:]):
        open(name, "wb").write(content)
        refused(f"restore {name} --data-dir never", "damaged or cut short")
    assert os.listdir("never/server") == ["ctl.pid"]
    refused("backup verify all.backup", "is not the one", ROADSTEAD_BACKUP_PASSPHRASE="another")
    refused("backup verify all.backup", "pass --key-file or --passphrase-file", ROADSTEAD_BACKUP_PASSPHRASE="")
    refused("backup other", "ROADSTEAD_BACKUP_PASSPHRASE", ROADSTEAD_BACKUP_PASSPHRASE="")


def backups_come_by_themselves():
    recipient = ctl("backup key key").strip()
    refused(f"backup schedule --to {os.path.abspath('key/backups')} --key-file key", "writable by the user roadstead-server")
    ctl(f"backup schedule --every 1s --keep 2 --volumes --to {os.path.abspath('folder')} --recipient {recipient}")
    first = min(eventually("a backup", lambda: glob.glob("folder/*.age")))
    eventually("the end of the oldest", lambda: not os.path.exists(first))
    assert "Last backup" in ctl("status")
    ctl("backup schedule --off")
    newest = max(glob.glob("folder/*.age"))
    contents = told(f"backup verify {newest} --key-file key")
    assert (contents["secrets"], contents["volumes"]) == (1, ["default/data"])
    names = subprocess.run(f"age --decrypt --identity key {newest} | tar -t", shell=True, check=True, capture_output=True, text=True).stdout
    assert "state.000000" in names


def gaps_are_named():
    paths = {"uploads": False, "config": True}
    mounts = [{"sourceVolume": name, "containerPath": f"/{name}", "readOnly": read_only} for name, read_only in paths.items()]
    ctl("task-definition register --file -", json.dumps({
        "family": "files", "volumes": [{"name": name, "host": {"sourcePath": f"/srv/{name}"}} for name in paths],
        "containerDefinitions": [{"name": "files", "image": f"{ADDRESS}/box:v1", "memory": 32, "mountPoints": mounts}],
    }))
    gaps = {"volumes": [{"name": "default/data"}], "hostPaths": [{"path": "/srv/uploads", "families": ["files"]}], "images": ["box:v1"]}
    for command in "backup state.backup", "backup verify state.backup", f"backup schedule --to {os.path.abspath('gaps')}":
        assert told(f"{command} --key-file key")["notCovered"] == gaps, command
    ctl("backup schedule --off")
    assert "default/data (no off-host snapshot)" in ctl("backup verify state.backup --key-file key")
    refused("restore state.backup --key-file key --images", "the backup has no images")


def deleted_services_are_not_counted():
    def services():
        ctl("backup counted.backup")
        count = told("backup verify counted.backup")["services"]
        os.remove("counted.backup")
        return count

    ctl("service create counted --task-definition stay --desired-count 0")
    assert services() == 1
    ctl("service delete counted")
    assert services() == 0


def images_and_volumes_are_restored_separately():
    def copy(source, target):
        subprocess.run(f"skopeo copy --quiet --src-tls-verify=false --dest-tls-verify=false {source} {target}".split(), check=True)

    def tags():
        return {tag: image["digest"] for image in told("repository images spare")["images"] for tag in image.get("tags", [])}

    ctl("repository create spare")
    copy("oci:image:v1", f"docker://{ADDRESS}/spare:v1")
    original = tags()
    gaps = told("backup parts.backup --key-file key --registry --volumes")["notCovered"]
    assert gaps["volumes"] == gaps["images"] == []
    ctl("repository delete spare --force")
    open("cut.backup", "wb").write(open("parts.backup", "rb").read()[:-1])
    for mode in "--images", "--volumes --as copy --yes":
        refused(f"restore cut.backup --key-file key {mode}", "damaged or cut short")
    assert "spare" not in ctl("repository list")

    restore = "restore parts.backup --key-file key"
    refused(f"{restore} --images --only other", "it has:\n  box:v1\n  spare:v1")
    assert told(f"{restore} --images --only spare")["restored"] == ["spare:v1"]
    copy(f"docker://{ADDRESS}/spare:v1", "oci:pulled:v1")
    subprocess.run("umoci config --image image:v1 --tag v2 --config.env VERSION=2".split(), check=True)
    copy("oci:image:v2", f"docker://{ADDRESS}/spare:v1")
    refused(f"{restore} --images", "were not changed:\n  spare:v1")
    assert tags() != original
    ctl(f"{restore} --images --only spare:v1 --overwrite-tags")
    assert tags() == original

    ctl(f"{restore} --volumes --only default/data --as copy --yes")
    ctl("volume backup copy copy.tar")
    assert b"kept\n" in subprocess.run("tar -xOf copy.tar".split(), check=True, capture_output=True).stdout


def server_settings_are_restored():
    os.environ["ROADSTEAD_ENDPOINT"] = f"unix:{os.path.abspath('old')}/server.sock"
    open("old.toml", "w").write('retention = "2h"\nlog_share = "5%"\n')
    with running("server run --config old.toml --data-dir old --id 1 --retention 3h"):
        ctl("backup server.backup --key-file key")
    assert "new/restored-settings.toml" in ctl("restore server.backup --key-file key --address 127.0.0.1 --data-dir new")
    assert {'retention = "3h"', 'log_share = "5%"', "# id = 1"} <= set(open("new/restored-settings.toml").read().splitlines())


def a_backup_fills_no_disk():
    os.mkdir("small")
    subprocess.run("mount -t tmpfs -o size=48m tmpfs small".split(), check=True)
    try:
        ctl(f"backup schedule --to {os.path.abspath('small')}")
        eventually("the failure", lambda: "its disk is nearly full" in attempt("doctor").stdout)
        ctl("backup schedule --off")
        assert os.listdir("small") == []
    finally:
        subprocess.run("umount --lazy small".split(), check=True)


def a_lost_host_stops_no_schedule_and_ends_no_older_backup():
    before = set(glob.glob("folder/*.age"))
    refused("backup lacking.backup --volumes", "volume default/data cannot be read")
    ctl(f"backup schedule --every 1s --keep 1 --volumes --to {os.path.abspath('folder')} --key-file key")
    eventually("two more backups", lambda: len(set(glob.glob("folder/*.age")) - before) >= 2)
    assert "no older one is removed: default/data" in ctl("status")
    ctl("backup schedule --off")
    assert before < set(glob.glob("folder/*.age"))


os.environ.update(HOME=os.getcwd(), ROADSTEAD_BACKUP_PASSPHRASE="correct horse")
try:
    with dev("first"):
        eventually("ctl dev", is_up)
        push()
        ctl("secret set word --file -", "hunter2")
        register("write", "echo kept >/data/file; /bin/busybox mknod /data/null c 1 3; echo written")
        register("read", "echo $WORD $(/bin/busybox cat /data/file)")
        register("stay", "/bin/busybox sleep 600")
        assert "written" in output_of("write")

        def has_logs():
            ctl("backup all.backup --logs --registry --volumes")
            return told("backup verify all.backup")["logBytes"] > 0

        eventually("the log on the server", has_logs)
        assert "warning: volume default/data: device files were skipped" in attempt("backup all.backup --logs --registry --volumes").stderr
        assert b"hunter2" not in open("all.backup", "rb").read() and os.stat("all.backup").st_mode & 0o077 == 0
        bad_files_are_refused()
        backups_come_by_themselves()
        a_backup_fills_no_disk()
        gaps_are_named()
        deleted_services_are_not_counted()
        images_and_volumes_are_restored_separately()
        ctl("backup state.backup")
        later = told("task run stay")["tasks"][0]["taskArn"].split("/")[-1]
        eventually("the later task", lambda: told(f"task describe {later}")["tasks"][0]["lastStatus"] == "RUNNING")
        refused("restore all.backup --data-dir first --replace", "stop `ctl dev` first")
    # The program of an upgrade may be what the restore undoes.
    os.mkdir("first/server/program")
    assert f"{later} of stay:1" in ctl("restore all.backup --data-dir first --replace")
    assert glob.glob("first/server/before-restore-*/program") and not os.path.exists("first/server/program")
    with dev("first"):
        eventually("ctl dev", is_up)
        assert "hunter2 kept" in output_of("read")
    # A backup without images gets them from the disk.
    assert told("backup verify state.backup")["missingBlobs"] > 0
    # An interrupted restore has left a part of each blob.
    for path in glob.glob("first/server/registry/blobs/*"):
        os.truncate(path, 1)
    assert "are not included" not in ctl("restore state.backup --data-dir first --replace")
    with dev("first"):
        eventually("ctl dev", is_up)
        eventually("a backup with the images", lambda: attempt("backup again.backup --registry").returncode == 0)
        assert told("backup verify again.backup")["missingBlobs"] == 0
    ctl("dev down --data-dir first")

    # As Notepad saves it.
    open("passphrase", "wb").write("correct horse\r\n".encode("utf-16"))
    ctl("restore all.backup --data-dir second --passphrase-file passphrase", ROADSTEAD_BACKUP_PASSPHRASE="")
    with dev("second"):
        eventually("ctl dev", is_up)
        assert "written" in ctl("logs write")
        instance = open("second/agent/container-instance-id").read().strip()
        volumes = f"restore all.backup --volumes --instance {instance}"
        refused(volumes, "default/data\nerror: nothing was changed")
        refused(f"{volumes} --only default/other --yes", "has no volume default/other")
        ctl(f"{volumes} --only default/data --yes")
        assert "hunter2 kept" in output_of("read")
        ctl("backup bare.backup")
    ctl("dev down --data-dir second")

    ctl("restore bare.backup --data-dir third")
    with dev("third"):
        eventually("ctl dev", is_up)
        eventually("a backup without the lost images", lambda: attempt("backup rest.backup --registry").returncode == 0)
        assert told("backup verify rest.backup")["missingBlobs"] > 0
        a_lost_host_stops_no_schedule_and_ends_no_older_backup()
    server_settings_are_restored()
    a_restored_server_leads_on_a_slow_disk()
finally:
    for directory in "first", "second", "third":
        attempt(f"dev down --data-dir {directory}")
