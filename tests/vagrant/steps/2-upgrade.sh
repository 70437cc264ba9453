# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
[ -n "${UPGRADE_FROM-}" ] || return 0

say "An upgrade from $(ctl --version) loses no request and restarts no container"
# shellcheck source=tests/tools/release-server.sh
. "$repository/tests/tools/release-server.sh"
serve_release "$run/ctl" "$run"
containers() { for host in "${hosts[@]}"; do of_tasks "$host" | grep /sample-service; done; }
before=$(containers)
start_load s1 s3
local_ctl upgrade --to "$version" --timeout 5m

say "Neither does the installation of the matching binary and units"
for host in "${hosts[@]}"; do
    tar -C "$repository/packaging" -c provision.sh units | on "$host" tar -C /opt -x
    roles=(server agent lb)
    [ "$host" != s2 ] || roles=(server agent)
    on "$host" /opt/provision.sh --binary "$(on "$host" readlink "/proc/$(main_pid "$host" agent)/exe")" --timeout 300 "${roles[@]}"
    says "$version" on "$host" ctl --version
done
end_load
[ "$(containers)" = "$before" ] || fail "a container was restarted"
ctl status
