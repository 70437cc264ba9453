# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "A host reboots: its roles come by themselves, its tasks come back, and find their volume as it was"
ctl task-definition register - <<'JSON'
{
    "family": "data",
    "networkMode": "bridge",
    "containerDefinitions": [
        {
            "name": "data",
            "image": "sample:v1",
            "memory": 64,
            "environment": [{"name": "AT_START", "value": "/write?file=/data/starts"}],
            "mountPoints": [{"sourceVolume": "data", "containerPath": "/data"}],
            "healthCheck": {"command": ["HTTP", ":8080/health"], "timeout": 30}
        }
    ],
    "volumes": [{"name": "data", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true}}]
}
JSON
ctl service create data --task-definition data
await 300 "the service with a volume" is_steady data
host=$(host_of "$(ctl task list --service data --output json | grep -m 1 -o 'task/default/[0-9a-f]*' | cut -d/ -f3)")
echo "it runs on $host"
[ "$host" != s1 ] || operator=s2
# Each start of the task adds a line.
starts() { on "$host" sh -c 'cat /var/lib/roadstead/agent/volumes/shared/data/*/starts | wc -l'; }
[ "$(starts)" = 1 ] || fail "the volume has $(starts) lines, not 1"
before=$(boot_id "$host")
on "$host" systemctl reboot || true # the command ends with the host
has_rebooted() { local now; now=$(boot_id "$host") && [ "$now" != "$before" ]; }
await 600 "the boot of $host" has_rebooted
await 300 "three voters" has_voters 3
await 300 "the agent on $host" has_instances 3
await 300 "the service with a volume" is_steady data
[ "$(starts)" = 2 ] || fail "the volume has $(starts) lines, not 2"
await 300 "the other service" is_steady web
await 300 "the links" has_links routes
await 300 "an answer from each machine" each_task_reaches_each
ctl service delete db --force
await 60 "an answer through s1" answers s1 v2
await 60 "an answer through s3" answers s3 v2

say "Each server, leader or not, puts that volume into a backup"
for operator in "${hosts[@]}"; do
    ctl backup /tmp/volumes.backup --volumes --recipient "$(ctl backup key /tmp/volumes.key)"
    says default/data ctl backup verify /tmp/volumes.backup --key-file /tmp/volumes.key
done
operator=s1
