#!/bin/bash
# From `docker build` to a rollout under load, as AWS's guides have it. Then buildah, skopeo and podman do their part.
#
#   workflow.sh REGISTRY       in an empty directory, and in namespaces of mounts and processes of its own
set -euo pipefail
trap 'echo "workflow.sh: line $LINENO failed" >&2; tail -n 5 dockerd.log >&2' ERR
registry=$1
for directory in /run /etc/docker /var/lib/containers; do
    mkdir -p $directory
    mount -t tmpfs tmpfs $directory
done
unset XDG_RUNTIME_DIR DOCKER_HOST DOCKER_CONFIG
export STORAGE_DRIVER=vfs BUILDAH_ISOLATION=chroot DOCKER_BUILDKIT=0
dockerd --data-root /run/docker-data --storage-driver vfs --bridge none --iptables=false &>dockerd.log &
eval "$(ctl aws env)"
# Old versions do not know the variable.
aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" --output text "$@"; }
await() {
    for _ in {1..300}; do
        "$@" &>/dev/null && return
        sleep 0.2
    done
    "$@"
}
answers() { [[ $(curl --silent http://127.0.0.1/) == "$1 "* ]]; }
is_rolled_out() { [ "$(ctl service describe my-app -o json | grep -o 'rolloutState": .*')" = 'rolloutState": "COMPLETED",' ]; }
version() { printf '%s\n' 'FROM scratch' 'COPY sample-service /' "ENV VERSION=$1" 'CMD ["/sample-service"]' >app/Dockerfile; }
mkdir app
strip -o app/sample-service "$(command -v sample-service)"

image=$(aws ecr create-repository --repository-name my-app --image-scanning-configuration scanOnPush=true --query repository.repositoryUri)
await docker info
aws ecr get-login-password | docker login --username AWS --password-stdin "${image%/*}"
version v1
docker build --quiet --tag my-app app
docker tag my-app:latest "$image:latest"
docker push "$image:latest"

ctl task-definition register - <<JSON
{"family": "my-app", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"], "cpu": "256", "memory": "512",
 "containerDefinitions": [{"name": "my-app", "image": "$image:latest", "portMappings": [{"containerPort": 8080}]}]}
JSON
ctl load-balancer create my-app
ctl target-group create my-app --health-check-path /health
ctl listener create --load-balancer my-app --port 80 --target-group my-app
ctl service create my-app --task-definition my-app --desired-count 2 --load-balancer my-app:my-app:8080 --wait
answers v1

version v2
docker build --quiet --tag "$image:latest" app
docker push "$image:latest"
{
    aws ecs update-service --service my-app --force-new-deployment >/dev/null
    await is_rolled_out
} | load --url http://127.0.0.1/ --rate 50 --until-stdin-closes --output json | tee load.json
grep -q '"failed": 0' load.json
answers v2
[[ $(ctl repository images my-app) == *"service default/my-app"*"a past revision of service default/my-app"* ]]

# By the host's address, where every tool checks the certificate.
[ "$(ctl registry login)" = "$registry" ]
ctl repository create copy
version v3
buildah build --quiet --tag "$registry/my-app:v3" app
buildah push "$registry/my-app:v3"
skopeo copy "docker://$registry/my-app:v3" "docker://$registry/copy:skopeo"
docker pull "$registry/copy:skopeo"
podman=(podman --cgroup-manager cgroupfs --events-backend none)
"${podman[@]}" pull "$registry/my-app:latest"
"${podman[@]}" push "$registry/my-app:latest" "$registry/copy:podman"
ctl service update my-app --image "$registry/copy:skopeo"
answers v3
skopeo delete "docker://$registry/copy:podman"
[[ $(skopeo delete "docker://$registry/copy:skopeo" 2>&1 || true) == *"in use by service default/my-app"* ]]
[ "$(skopeo inspect --format '{{.RepoTags}}' "docker://$registry/copy:skopeo")" = "[skopeo]" ]
