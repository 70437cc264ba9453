# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "A container that takes more memory than it may have is killed, and its task says so"
ctl task-definition register - <<'JSON'
{
    "family": "eats",
    "networkMode": "bridge",
    "containerDefinitions": [
        {"name": "eats", "image": "sample:v1", "memory": 32, "environment": [{"name": "AT_START", "value": "/memory?mib=256"}]}
    ]
}
JSON
task=$(run_task eats)
await 120 "the end of the task" has_status "$task" STOPPED
says '"exitCode": 137' ctl task describe "$task" --output json
says "OutOfMemoryError: Container killed due to memory usage" ctl task describe "$task"
