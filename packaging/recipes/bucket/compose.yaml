# SeaweedFS, an S3-compatible store on one host. `ctl up` deploys it with the project.
# It has the bucket `app` for the application, and `backups` for PostgreSQL. It is not an off-site backup.

x-roadstead:
  generate: [BUCKET_APP_KEY, BUCKET_BACKUPS_KEY]

services:
  bucket:
    image: chrislusf/seaweedfs:4.44
    environment:
      IDENTITIES: |
        {"identities": [
          {"name": "app", "credentials": [{"accessKey": "app", "secretKey": "${BUCKET_APP_KEY}"}],
           "actions": ["Read:app", "Write:app", "List:app", "Tagging:app"]},
          {"name": "backups", "credentials": [{"accessKey": "backups", "secretKey": "${BUCKET_BACKUPS_KEY}"}],
           "actions": ["Read:backups", "Write:backups", "List:backups"]}
        ]}
    entrypoint: [sh, -ec]
    command:
      - |
        echo "$$IDENTITIES" >/dev/shm/s3.json
        admin() { echo "$$*" | weed shell -master=127.0.0.1:9333; }
        (
          until wget -qO /dev/null http://127.0.0.1:8333/healthz 2>/dev/null; do sleep 1; done
          admin fs.configure -locationPrefix=/buckets/ -fsync -volumeGrowthCount=1 -apply >/dev/null
          for name in app backups; do
            until admin s3.bucket.list | grep -qw $$name; do admin s3.bucket.create -name $$name; done
          done
          touch /dev/shm/ready
        ) &
        # The master, the volume server and the filer have no authentication, so they listen only inside the task.
        exec weed -logtostderr server -dir=/data -ip=127.0.0.1 -master.peers=none -master.volumeSizeLimitMB=1024 \
          -master.telemetry=false -volume.max=10000 -volume.preStopSeconds=0 \
          -s3 -s3.ip.bind=0.0.0.0 -s3.port.iceberg=0 -s3.port.lance=0 -s3.config=/dev/shm/s3.json
    init: true
    volumes: [bucket-data:/data]
    networks: [bucket, backups]
    # The S3 server also listens on a gRPC port, where a client could add keys without authentication.
    labels: {roadstead.network-ports: "8333"}
    mem_reservation: 256m
    restart: always
    stop_grace_period: 30s
    # A failed release must not take the database's archive away.
    deploy: {update_config: {failure_action: pause}}
    healthcheck:
      test: test -e /dev/shm/ready && wget -qO /dev/null http://127.0.0.1:8333/healthz
      interval: 10s
      start_period: 10m
      start_interval: 1s
    x-roadstead:
      provides:
        AWS_ENDPOINT_URL_S3: http://bucket:8333
        AWS_ACCESS_KEY_ID: app
        AWS_SECRET_ACCESS_KEY: ${BUCKET_APP_KEY}
        BUCKET_NAME: app

volumes:
  bucket-data:

networks:
  bucket: {internal: true}
  backups:
