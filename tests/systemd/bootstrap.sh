# shellcheck shell=bash disable=SC2154 # a part of tests/systemd/run.sh
# `ctl cluster bootstrap` and `ctl host add` against a real sshd on each host.

export ROADSTEAD_CONTEXT=$work/context.toml
ctl() { "$work/files/ctl" "$@"; }
bootstrap() { ctl cluster bootstrap --ssh-config "$work/ssh config" "$@"; }
add_host() { ctl host add --ssh-config "$work/ssh config" "$@"; }
has_instances() { [ "$(ctl instance list | grep -Ec ' ACTIVE +yes ')" = "$1" ]; }
trust() { echo "$1 $(on "$1" cat /etc/ssh/ssh_host_ed25519_key.pub)" >>"$work/known_hosts"; }
assert_untouched() {
    local host
    for host; do
        on "$host" test ! -e /etc/roadstead -a ! -e /usr/local/share/roadstead || fail "$host was changed"
    done
}
# drop HOST MATCH, until `allow HOST`
drop() { on "$1" nft "table inet test { chain input { type filter hook input priority -10; $2 drop; }; }"; }
allow() { on "$1" nft delete table inet test; }

start_sshd() {
    on "$1" bash -eu <<SHELL
echo "127.0.0.1 localhost $1" >/etc/hosts
rm /etc/ssh/ssh_host_*
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
echo '$(<"$work/key.pub")' >/etc/ssh/authorized_keys
echo 'AuthorizedKeysFile /etc/ssh/authorized_keys' >/etc/ssh/sshd_config.d/test.conf
for user in deploy guest; do useradd --create-home --shell /bin/bash \$user; done
echo 'printf "a noisy profile"' >/home/deploy/.bashrc
echo 'deploy ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/deploy
systemctl --quiet enable --now ssh
SHELL
    cat >>"$work/ssh config" <<TEXT
Host $1
    HostName $(address "$1")
    HostKeyAlias $1
    User deploy
    IdentityFile $work/key
    IdentityAgent none
    UserKnownHostsFile $work/known_hosts
    BatchMode yes
TEXT
}

ssh-keygen -q -t ed25519 -N '' -f "$work/key"
for host in "${hosts[@]}"; do start_sshd "$host"; done

say "An unmet requirement on any host leaves all hosts unchanged"
for host in s1 s2 s4; do trust $host; done
refuses 1 "Host key verification failed" bootstrap s1 s2 s3
trust s3
refuses 1 "guest@s3: cannot become root" bootstrap s1 s2 guest@s3
refuses 1 "list each host once" bootstrap s1 root@s1
drop s2 "ip saddr $(address s3) tcp dport 7443"
refuses 1 "s3: it cannot reach https://$(address s2):7443" bootstrap s1 s2 s3
allow s2
drop s1 "ip saddr $subnet.1 tcp dport 7443"
refuses 1 "this machine cannot reach" bootstrap s1 s2 s3
allow s1
on s3 systemd-run --quiet --unit occupied --socket-property ListenStream=7443 true
refuses 1 "s3: port 7443/tcp is in use" bootstrap s1 s2 s3
on s3 systemctl stop occupied.socket
says "All requirements are met" bootstrap --dry-run s1 s2 s3
assert_untouched "${hosts[@]}"

say "The same command continues after a failure"
# break_unit HOST UNIT, until `repair_unit HOST UNIT`
break_unit() {
    printf '[Service]\nExecStartPre=/bin/false\nRestart=no\n' >"$work/files/broken.conf"
    on "$1" install -D --mode 0644 /files/broken.conf "/run/systemd/system/roadstead-$2.service.d/broken.conf"
}
repair_unit() { on "$1" rm -r "/run/systemd/system/roadstead-$2.service.d" && on "$1" systemctl daemon-reload; }
for step in s1:controlplane s2:controlplane s2:agent; do
    break_unit "${step%:*}" "${step#*:}"
    refuses 1 "journalctl --unit roadstead-${step#*:}" bootstrap s1 s2 root@s3
    repair_unit "${step%:*}" "${step#*:}"
done
bootstrap s1 s2 root@s3
has_voters 3 || fail "there are not three voters"
await 60 "three agents" has_instances 3
before=$(main_pid s2 controlplane)
says "nothing to do" bootstrap s1 s2 root@s3
[ "$(main_pid s2 controlplane)" = "$before" ] || fail "a second run restarted a server"

say "The first ctl up pushes its image from this machine, over HTTPS and with credentials"
mkdir "$work/shop"
cp "$binaries/sample-service" "$work/shop/"
printf 'FROM scratch\nCOPY sample-service /\nENV VERSION=pushed\nCMD ["/sample-service"]\n' >"$work/shop/Dockerfile"
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s/images"\nrunroot = "%s/builds"\n' "$work" "$work" >"$work/storage.conf"
(
    cd "$work/shop" || exit
    export HOME=$work CONTAINERS_STORAGE_CONF=$work/storage.conf
    ctl up --builder buildah --port 8080
    says pushed curl --silent "http://$(address s2):8080/"
    says 401 curl --silent --insecure --output /dev/null --write-out '%{http_code}' "https://$(address s2):7480/v2/shop/web/tags/list"
    ctl down --yes
)

say "Clusters are not mixed up"
refuses 1 "s2: it belongs to another cluster" bootstrap --no-login s4 s2
refuses 1 "to extend that cluster" bootstrap s1 s4
refuses 1 "logged in to another cluster" bootstrap s4
refuses 1 "cluster staging does not exist" add_host s4 --cluster staging
assert_untouched s4

say "A host with a private address is used through its SSH address"
on s4 ip address add 10.77.8.14/32 dev host0
ROADSTEAD_CONTEXT=$work/other.toml bootstrap s4 --address s4=10.77.8.14 --binary "$work/files/ctl-next"
ROADSTEAD_CONTEXT=$work/other.toml says 10.77.8.14 ctl instance list
on s4 cmp /files/ctl-next /usr/local/bin/ctl
refuses 1 "s4: it belongs to another cluster" add_host s4
on s4 /usr/local/sbin/roadstead-provision --remove server agent lb
on s4 ip address delete 10.77.8.14/32 dev host0
assert_untouched s4

say "A fourth host gets a verified download from the client-only build, as it would from a Mac"
ctl cluster create staging
client_adds() { "${ROADSTEAD_CLIENT:?run make test-bootstrap}" host add --ssh-config "$work/ssh config" s4 --cluster staging; }
refuses 1 "pass one with --binary" client_adds
# shellcheck source=tests/tools/release-server.sh
. "$repository/tests/tools/release-server.sh"
serve_release "$work/files/ctl-next" "$work"
echo >>"$tarball"
refuses 1 "does not match its signed checksum" client_adds
assert_untouched s4
truncate --size -1 "$tarball"
client_adds
on s4 cmp /files/ctl-next /usr/local/bin/ctl
says "$(address s4)" ctl instance list --cluster staging
add_host s4 --role agent,load-balancer
! ctl token list | grep -E 'server|operator' || fail "a token with full access is left"
for host in "${hosts[@]}"; do
    ! on "$host" journalctl --quiet --output export | grep -aF rsj1. || fail "the journal of $host has a token"
done

# shellcheck source=/dev/null
. "$repository/tests/systemd/addresses.sh"
