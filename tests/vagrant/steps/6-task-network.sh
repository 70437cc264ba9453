# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "Tasks reach each other across machines by name, over routes, VXLAN and the kernel's WireGuard"
ctl task-definition register - <<'JSON'
{
  "family": "db",
  "networkMode": "awsvpc",
  "containerDefinitions": [
    {"name": "db", "image": "sample:v1", "memory": 64, "healthCheck": {"command": ["HTTP", ":8080/health"], "timeout": 30}}
  ]
}
JSON
ctl service create db --task-definition db --daemon
for mode in wireguard:WireGuard vxlan:VXLAN auto:routes; do
    ctl network update --mode "${mode%:*}" >/dev/null
    await 300 "links by ${mode#*:}" has_links "${mode#*:}"
    await 300 "an answer from each machine" each_task_reaches_each
    ctl network describe
done
