# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
# doctor_says TEXT: whatever else it finds.
doctor_says() { { ctl doctor || true; } | grep -q -- "$1"; }
all_are_well() { doctor_says '^roles *ok' && doctor_says '^versions *ok' && is_steady web; }
# What Vagrant has uploaded is gone with a reboot.
readonly provision=/opt/provision.sh
for host in "${hosts[@]}"; do tar -C "$repository/packaging" -c provision.sh units | on "$host" tar -C /opt -x; done

say "The doctor finds a clock that has jumped an hour, which costs no request"
await 300 "all roles" all_are_well
ctl doctor
start_load s1 s3
for jump in '+1 hour' '-1 hour'; do
    for host in "${hosts[@]}"; do
        on "$host" date --set "$jump" >/dev/null
        ctl cluster create "after-$host-${jump//[^0-9-]/}" >/dev/null
        [ "$host" != s2 ] || doctor_says 'its clock is 3[56].. s' || fail "the doctor does not see the clock of s2"
    done
done
await 300 "all roles" all_are_well

say "People come and go, and the authority is rotated"
ctl operator create vera --role viewer | on s2 env HOME=/tmp ctl join --server "https://${address[s1]}:7443"
says web on s2 env HOME=/tmp ctl service list
refuses 1 "is not authorized" on s2 env HOME=/tmp ctl service delete web
ctl operator delete vera
refuses 1 "is revoked" on s2 env HOME=/tmp ctl service list
says ecs:DeleteService ctl audit --who vera
ctl authority rotate
await 120 "every host at the new authority" ctl authority retire

# Each machine reaches the provider at a port of its own loopback, and trusts it from the restarts of the upgrade on.
exec 6< <(ISSUER=$run PYTHONPATH=$repository/tests/e2e/aws_clients exec python3 -B "$own/provider.py" lea@example.com 7>&-)
provider=$!
read -r issuer <&6
for host in "${hosts[@]}"; do
    ssh -F "$run/ssh" -O forward -R "${issuer##*:}:127.0.0.1:${issuer##*:}" "$host"
    on "$host" install -D -m 644 /dev/stdin /etc/ssl/certs/ca-certificates.crt <"$run/certificate.pem"
done

say "An upgrade of all hosts loses no request"
on s1 sh -c 'cp /usr/local/bin/ctl /tmp/new && echo new >>/tmp/new'
ctl upgrade --binary /tmp/new --timeout 5m
says /var/lib/roadstead/lb/program/ on s3 readlink "/proc/$(main_pid s3 lb)/exe"
says "nothing to do" on s3 $provision server agent lb
end_load

say "A person logs in"
login=$(ctl operator provider --issuer "$issuer" --client-id ctl | grep -o 'ctl login --server .*')
ctl operator grant lea@example.com --role viewer
says "as lea@example.com" on s2 env HOME=/tmp sh -c "$login"
says web on s2 env HOME=/tmp ctl service list
kill "$provider"

say "A drill"
ctl drill --yes --limit 5m
[ "$(ctl status | grep -c 'survived, healthy')" = 4 ] || fail "the status lacks a receipt"

say "A majority is lost, and then the last server; containers serve on"
start_load s1 s3
ctl backup schedule --every 1h --to /var/lib/roadstead/server/backups --recipient "$(ctl backup key /tmp/key)"
has_scheduled_backup() {
    local host
    for host in "${hosts[@]}"; do
        ! on "$host" sh -c 'ls /var/lib/roadstead/server/backups/*.age' || return 0
    done
    return 1
}
await 120 "a scheduled backup" has_scheduled_backup
ctl backup schedule --off
ctl backup /tmp/backup --key-file /tmp/key --logs
for host in s2 s3; do on $host $provision --remove server; done
on s1 systemctl stop roadstead-controlplane
ctl server recover --yes
on s1 systemctl start roadstead-controlplane
await 300 "the survivor" all_are_well
on s1 tar -C /tmp -c key backup | on s2 tar -C /tmp -x
on s1 $provision --remove server
operator=s2
ctl backup verify /tmp/backup --key-file /tmp/key
ctl restore /tmp/backup --key-file /tmp/key --address "${address[s2]}"
on s2 $provision server
await 300 "the restored control plane" all_are_well
ctl service update web --force-new-deployment --wait-for-old-tasks
end_load

say "All roles are off for more than a year, and come back by one command"
for host in "${hosts[@]}"; do
    on "$host" systemctl stop 'roadstead-*.service'
    on "$host" date --set '+400 days'
done
on s2 systemctl start roadstead-controlplane
for host in "${hosts[@]}"; do on "$host" systemctl start --no-block roadstead-agent; done
for host in s1 s3; do on $host systemctl start --no-block roadstead-lb; done
is_advised() { on s1 journalctl --unit roadstead-agent | grep 'ctl authority readmit'; }
await 120 "the advice of an agent" is_advised
await 60 "the server" ctl authority readmit
await 300 "all roles" all_are_well
doctor_says '^certificates *ok' || fail "a certificate is not renewed"

say "A revoked host is out"
ctl authority revoke agent "$(on s3 cat /var/lib/roadstead/agent/container-instance-id)"
has_instances 2 || fail "the revoked host still takes tasks"
is_refused() { on s3 journalctl --unit roadstead-agent | grep 'is revoked'; }
await 120 "the refusal of the revoked host" is_refused
await 300 "the service on the others" is_steady web
