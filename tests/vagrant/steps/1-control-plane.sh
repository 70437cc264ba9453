# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "Three servers agree"
on s1 test -e /sys/fs/cgroup/cgroup.controllers || fail "these machines have no cgroup v2: they prove nothing"
await 120 "three voters" has_voters 3
ctl status
