# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "A container has the limits of its definition"
ctl task-definition register - <<'JSON'
{
    "family": "limits",
    "networkMode": "bridge",
    "cpu": "512",
    "memory": "128",
    "containerDefinitions": [
        {
            "name": "limits",
            "image": "sample:v1",
            "cpu": 256,
            "memory": 64,
            "linuxParameters": {"maxSwap": 32},
            "ulimits": [
                {"name": "nofile", "softLimit": 1000, "hardLimit": 2000},
                {"name": "nproc", "softLimit": 300, "hardLimit": 300}
            ]
        }
    ]
}
JSON
task=$(run_task limits)
await 180 "the container" has_status "$task" RUNNING
host=$(host_of "$task")
group=$(on "$host" find /sys/fs/cgroup/roadstead -mindepth 2 -type d -path "*/$task/*" -prune)
[ -n "$group" ] || fail "the container has no control group on $host"
# has FILE VALUE: in the container's control group; ../FILE is the task's.
has() {
    local is
    is=$(on "$host" cat "$group/$1")
    echo "$1: $is"
    [ "$is" = "$2" ] || fail "$1 is \`$is\`, not \`$2\`"
}
has memory.max $((64 << 20))
has memory.swap.max $((32 << 20))
has cpu.weight 10
has ../memory.max $((128 << 20))
has ../cpu.max "50000 100000"
limits=$(on "$host" cat "/proc/$(on "$host" head -n 1 "$group/cgroup.procs")/limits")
for limit in 'open files +1000 +2000' 'processes +300 +300'; do
    grep -E "^Max $limit" <<<"$limits" || fail "not so: $limit: $limits"
done
says "64.0 MiB" ctl top tasks --once "$task"

say "It is refused system calls that could reach beyond it"
on s1 sh -c 'cat >/tmp/busybox && chmod +x /tmp/busybox' </bin/busybox
ctl cp /tmp/busybox "$task:/busybox"
says made ctl exec "$task" -- /busybox echo made
on "$host" setpriv --reuid nobody unshare --user true || fail "this kernel refuses the call to everybody: that would prove nothing"
refuses 1 "Operation not permitted" ctl exec "$task" -- /busybox unshare --user /busybox true

say "A busy one gets the CPU of its task, and no more"
# The container's cgroup repeats its task's limit, so either one can throttle it.
throttled() { on "$host" grep -qE '^nr_throttled [1-9]' "$group/cpu.stat" "$group/../cpu.stat"; }
ctl exec "$task" -- /busybox timeout 30 /busybox sh -c 'while :; do :; done' &
busy=$!
await 30 "the end of its share" throttled
used=$(ctl top tasks --once --interval 5s "$task" | awk '$2 == "limits" { print $4 }')
echo "it uses $used units of 512"
if [ "$used" -le 0 ] || [ "$used" -gt 600 ]; then fail "a task with 512 CPU units uses $used"; fi
wait "$busy" || true # told to end
ctl task stop "$task"
