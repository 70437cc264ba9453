# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant.sh
# doctor_says TEXT: whatever else it finds.
doctor_says() { { ctl doctor || true; } | grep -q -- "$1"; }
all_are_well() { doctor_says '^roles *ok' && doctor_says '^versions *ok' && is_steady web; }
# What Vagrant has uploaded is gone with a reboot.
readonly provision=/opt/provision.sh
for host in "${hosts[@]}"; do tar -C "$repository/vagrant" -c provision.sh units | on "$host" tar -C /opt -x; done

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
ctl operator add vera --role viewer | on s2 env HOME=/tmp ctl join --server "https://${address[s1]}:7443"
says web on s2 env HOME=/tmp ctl service list
refuses 1 "is not authorized" on s2 env HOME=/tmp ctl service delete web
ctl operator remove vera
refuses 1 "is revoked" on s2 env HOME=/tmp ctl service list
says ecs:DeleteService ctl audit --who vera
ctl authority rotate
await 120 "every host at the new authority" ctl authority retire

say "An upgrade of all hosts loses no request"
on s1 sh -c 'cp /usr/local/bin/ctl /tmp/new && echo new >>/tmp/new'
ctl upgrade --binary /tmp/new --patience 5m
says /var/lib/roadstead/lb/program/ on s3 readlink "/proc/$(main_pid s3 lb)/exe"
says "nothing to do" on s3 $provision server agent lb
end_load

say "A drill"
ctl drill --yes --limit 5m
[ "$(ctl status | grep -c 'survived, well')" = 4 ] || fail "the status lacks a receipt"

say "A majority is lost, and then the last server; containers serve on"
start_load s1 s3
ctl backup key /tmp/key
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
ctl service update web --force-new-deployment
end_load
