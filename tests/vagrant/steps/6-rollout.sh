# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "A containerd upgrade during a rollout loses no request"
# Debian 13's package is an upgrade on s1, and replaces the binaries on the other hosts. NEXT_CONTAINERD can name a newer package.
for host in "${hosts[@]}"; do
    on "$host" containerd --version
    on "$host" sh -c 'cat >/var/tmp/containerd.deb' <"${NEXT_CONTAINERD:-$work/trixie/containerd.deb}"
done
start_load s1 s3
# A rollout can be quicker than the upgrade, so it repeats until the upgrade has ended.
touch "$run/upgrading"
{
    ctl service update web --image sample:v2 --maximum-percent 134 --wait-for-old-tasks
    says '"failedTasks": 0' ctl service describe web --output json
    while [ -e "$run/upgrading" ]; do
        ctl service update web --force-new-deployment --wait-for-old-tasks
        says '"failedTasks": 0' ctl service describe web --output json
    done
} &
rollout=$!
await 300 "the first answer of v2" answers s1 v2
upgrades=()
for host in "${hosts[@]}"; do
    on "$host" dpkg --install /var/tmp/containerd.deb &
    upgrades+=($!)
done
for process in "${upgrades[@]}"; do wait "$process"; done
rm "$run/upgrading"
wait "$rollout"
runs_installed_containerd() { [ "$(on "$1" readlink "/proc/$(on "$1" pgrep --exact containerd)/exe")" = /usr/bin/containerd ]; }
for host in "${hosts[@]}"; do
    await 120 "the restart of containerd on $host" runs_installed_containerd "$host"
    on "$host" containerd --version
done
end_load
says '"failedTasks": 0' ctl service describe web --output json
ctl service update web --maximum-percent 200
