#!/bin/bash
# Runs one step of an import from another Roadstead. `ctl` points to the source for `populate`, and to the destination otherwise.
set -euxo pipefail

login_field() { ctl registry login -o json | python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }

case $1 in
    populate)
        ctl aws env >source.env
        mkdir certificates
        login_field authority >certificates/ca.crt
        image=$(login_field address)/shop/web:1
        ctl repository create shop/web
        sample-service image --version v3 --output image.tar
        skopeo copy --dest-cert-dir certificates --dest-creds "$(login_field username):$(login_field password)" oci-archive:image.tar "docker://$image"
        echo correct-horse | ctl secret set shop/version
        ctl apply --no-wait - <<YAML
name: original
services:
  - serviceName: web
    taskDefinition:
      containerDefinitions:
        - name: web
          image: $image
          memory: 32
          portMappings: [{containerPort: 8080}]
          secrets: [{name: VERSION, valueFrom: shop/version}]
    loadBalancers: [{targetGroup: web, containerName: web, containerPort: 8080}]
targetGroups: [{name: web, healthCheckIntervalSeconds: 5, healthCheckTimeoutSeconds: 2, healthyThresholdCount: 2}]
loadBalancers: [{name: shop, listeners: [{port: 8080, targetGroup: web, rules: [{priority: 1, path: /health, targetGroup: web}]}]}]
YAML
        ctl scaling set web --min 1 --max 3 --track requests=500 --out 'memory>95 for 5m'
        ;;
    import)
        eval "$(cat source.env)"
        export AWS_CA_BUNDLE=certificates/ca.crt
        ctl import ecs default --file shop.yaml --copy-images --copy-secrets 2>&1 | tee report >&2
        if grep correct-horse report shop.yaml; then exit 1; fi
        if ctl import ecs default --file shop.yaml 2>error; then exit 1; fi
        grep -- --force error
        ctl import ecs default --file shop.yaml --copy-images --copy-secrets --force | grep 'already exists'
        ;;
    apply)
        cat shop.yaml >&2
        ctl apply shop.yaml >&2
        # The sample service responds with the value of VERSION.
        curl --silent --fail --noproxy '*' --retry 5 http://127.0.0.1:8080/ | grep correct-horse
        ctl scaling describe web | grep memory-out
        ctl apply shop.yaml --dry-run | tee plan >&2
        grep 'no changes' plan
        ;;
esac
