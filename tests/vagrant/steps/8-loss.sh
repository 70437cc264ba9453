# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "A host loses its power: the service goes on, and its tasks move"
instance=$(on s2 cat /var/lib/roadstead/agent/container-instance-id)
is_there() { ctl task list --service web | grep "$instance"; }
is_elsewhere() { is_steady web && ! is_there; }
is_there || ctl service update web --desired-count 4 # most room is there
await 300 "all tasks" is_steady web
is_there || fail "no task runs on s2: that would prove nothing"
start_load s1 s3
virsh destroy vagrant_s2
await 180 "the loss to be noticed" has_instances 2
await 300 "all tasks on the two hosts that are left" is_elsewhere
ctl task list --service web
# Those that were under way to the lost host.
end_load 20

say "It is as before once it has power again"
start_load s1 s3
machines up --no-tty s2
await 300 "three voters" has_voters 3
await 300 "three agents" has_instances 3
await 300 "the service with a volume" is_steady data
end_load
