# shellcheck shell=bash disable=SC2154,SC2034 # a part of tests/vagrant/run.sh
say "A service of three tasks answers through both load balancers"
strip -o "$run/sample-service" "$binaries/sample-service"
for version in v1 v2; do
    "$run/sample-service" image --version $version --output "$run/$version.tar"
    for host in "${hosts[@]}"; do
        on "$host" ctl image import - <"$run/$version.tar"
    done
done
ctl load-balancer create web
ctl target-group create web --health-check-path /health --health-check-interval 10 --deregistration-delay 10
ctl listener create --load-balancer web --port 80 --target-group web
ctl task-definition register - <<'JSON'
{
    "family": "web",
    "networkMode": "bridge",
    "containerDefinitions": [
        {"name": "web", "image": "sample:v1", "memory": 64, "portMappings": [{"containerPort": 8080}], "stopTimeout": 10}
    ]
}
JSON
ctl service create web --task-definition web --desired-count 3 --load-balancer web:web:8080
await 300 "the service" is_steady web
await 60 "an answer through s1" answers s1 v1
await 60 "an answer through s3" answers s3 v1
ctl task list
