# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "Containers outlive an agent and a containerd that are killed, and are taken over"
of_tasks s2 >"$run/before"
cat "$run/before"
grep -q sample-service "$run/before" || fail "no container runs on s2: that would prove nothing"
is_another() { local now; now=$(main_pid s2 agent) && [ "$now" != "$1" ] && [ "$now" != 0 ]; }
before=$(main_pid s2 agent)
on s2 kill -KILL "$before"
await 120 "another agent on s2" is_another "$before"
containerd() { on s2 pgrep --exact containerd; }
before=$(containerd)
on s2 kill -KILL "$before"
has_another() { local now; now=$(containerd) && [ "$now" != "$before" ]; }
await 120 "another containerd on s2" has_another
await 120 "the agent on s2" has_instances 3
diff <(grep -v ' containerd ' "$run/before") <(of_tasks s2 | grep -v ' containerd ') || fail "other processes run for tasks on s2 than before"
# The new agent has them in hand: it ends one when it is told to.
task=$(on s2 ls /sys/fs/cgroup/roadstead | grep -m 1 -E '^[0-9a-f]{32}$')
ctl task stop "$task"
await 120 "the end of a task from before" has_status "$task" STOPPED
await 300 "its replacement" is_steady web
