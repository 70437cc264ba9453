# shellcheck shell=bash disable=SC2154 # a part of tests/systemd/bootstrap.sh
# Follows docs/guides/operations/addresses.md.

moved() { echo "$subnet.2${1#s}"; }
move() {
    on "$1" sh -c "ip address delete $(address "$1")/24 dev host0 && ip address add $(moved "$1")/24 dev host0"
    sed -i "s/HostName $(address "$1")/HostName $(moved "$1")/" "$work/ssh config"
}
is_connected_at() { ctl instance list "${@:2}" | grep -F "$1" | grep -E ' ACTIVE +yes '; }
serves() { [[ $(curl --silent --max-time 2 "http://$1/") == "v1 "* ]]; }
doctor_says() { grep -F -- "$1" <(ctl doctor); }
journal_says() { on "$1" journalctl --unit "roadstead-$2" | grep -F -- "$3"; }

say "An agent and a load balancer follow their host's new address"
on s4 ctl image import --data-dir /var/lib/roadstead/agent /files/v1.tar
ctl load-balancer create web
ctl target-group create web --health-check-path /health --health-check-interval 5
ctl listener create --load-balancer web --port 80 --target-group web
ctl task-definition register --file - <<'JSON'
{
    "family": "web",
    "networkMode": "bridge",
    "containerDefinitions": [{"name": "web", "image": "sample:v1", "memory": 32, "portMappings": [{"containerPort": 8080}]}]
}
JSON
ctl service create web --cluster staging --task-definition web --desired-count 1 --load-balancer web:web:8080
await 90 "the service" serves "$(address s1)"
move s4
await 90 "the agent at its new address" is_connected_at "$(moved s4)" --cluster staging
await 90 "the task through another host" serves "$(address s1)"
await 90 "the task through the moved host" serves "$(moved s4)"

say "A server with a new address explains how to replace it"
move s3
await 60 "advice in the journal" journal_says s3 controlplane "ctl host add USER@$(moved s3) --role server"
await 60 "advice from the doctor" doctor_says "ctl server delete 3"
ctl server delete 3
on s3 /usr/local/sbin/roadstead-provision --remove server
add_host s3 --role server
has_voters 3 || fail "the moved server is not a voter"
await 90 "the agent beside that server" is_connected_at "$(moved s3)"

say "A server recovers at its new address after a majority has moved"
for host in s1 s2; do move $host; done
await 60 "advice in the journal" journal_says s1 controlplane "ctl server recover --address $(moved s1)"
for host in s1 s2 s3; do on $host systemctl stop roadstead-controlplane; done
on s1 ctl server recover --address "$(moved s1)" --yes
says "No data is lost" on s1 ctl server recover --address "$(moved s1)" --yes
on s1 systemctl start roadstead-controlplane
for host in s1 s2; do
    on $host sed -i "s|^endpoints = .*|endpoints = [\"https://$(moved s1):7443\"]|" /etc/roadstead/{agent,lb}.toml
    on $host systemctl restart roadstead-agent roadstead-lb
done
ctl context set --endpoint "https://$(moved s1):7443"
for host in s1 s2 s3; do await 120 "the agent of $host" is_connected_at "$(moved $host)"; done
for host in s2 s3; do on $host /usr/local/sbin/roadstead-provision --remove server; done
add_host s2 s3 --role server
has_voters 3 || fail "the servers have not joined again"
await 90 "the service" serves "$(moved s1)"
