# PostgreSQL with Patroni and pgBackRest. `ctl up` deploys it with the project. PostgreSQL's own settings are in patroni.yaml.

x-settings: &settings
  # 1 or 3, each on its own host. Raise it at any time. To lower it, see "Continue with one replica" in the PostgreSQL guide.
  REPLICAS: &replicas 1
  # ENDPOINT/BUCKET/PATH, such as https://s3.eu-west-1.amazonaws.com/my-backups/shop. Each database needs its own path.
  # The default is the bucket recipe, which is lost with your hosts.
  BACKUP_URL: http://bucket:8333/backups/postgres
  BACKUP_REGION: us-east-1
  BACKUP_ACCESS_KEY: backups
  BACKUP_SECRET_KEY: ${BACKUP_SECRET_KEY:-${ROADSTEAD_PREVIEW:-${BUCKET_BACKUPS_KEY:?run `ctl compose add bucket`, or use your own bucket with `ctl up --secret BACKUP_SECRET_KEY`}}}
  BACKUP_RETENTION_DAYS: 14
  FULL_BACKUP_HOURS: 168
  DIFFERENTIAL_BACKUP_HOURS: 24
  MAX_DISK_PERCENT: 80
  # The share of the disk for WAL that waits for the bucket or for a standby. Beyond it, that WAL is dropped.
  MAX_WAL_PERCENT: 10
  # A preview has no backups.
  PREVIEW: ${ROADSTEAD_PREVIEW:-}
  # The replicas derive their passwords and certificates from this key. Change it only while the project is down.
  CLUSTER_KEY: ${POSTGRES_CLUSTER_KEY}

x-roadstead:
  generate: [POSTGRES_APP_PASSWORD, POSTGRES_CLUSTER_KEY]

services:
  postgres:
    build: .
    environment:
      <<: *settings
      APP_PASSWORD: ${POSTGRES_APP_PASSWORD}
      # `latest` or a time. It applies only if all volumes are empty.
      RESTORE: ${POSTGRES_RESTORE:-}
      # Another database's BACKUP_URL, which the restore only reads. The other three default to the BACKUP_ settings.
      RESTORE_URL: ${POSTGRES_RESTORE_URL:-}
      RESTORE_REGION: ${POSTGRES_RESTORE_REGION:-}
      RESTORE_ACCESS_KEY: ${POSTGRES_RESTORE_ACCESS_KEY:-}
      RESTORE_SECRET_KEY: ${POSTGRES_RESTORE_SECRET_KEY:-}
    init: true
    volumes: [postgres-data:/data]
    networks: [postgres, backups]
    mem_reservation: 512m
    shm_size: 256m
    # Ends the connections to a failed host, which hold locks or stall a copy.
    sysctls: {net.ipv4.tcp_keepalive_time: 15, net.ipv4.tcp_keepalive_intvl: 3, net.ipv4.tcp_retries2: 8}
    restart: always
    stop_grace_period: 2m
    deploy:
      replicas: *replicas
      # Without a reservation, any busy task on the host could starve the database.
      resources: {reservations: {cpus: "0.25"}}
      placement: {max_replicas_per_node: 1}
      # A failed release must not take replicas away.
      update_config: {failure_action: pause}
    # A replica becomes healthy when it has caught up. Later lag is only a warning.
    healthcheck:
      test: "! grep -s . /dev/shm/db/starting && curl -fsS 127.0.0.1:8008/liveness"
      interval: 10s
      retries: 30
      start_period: 24h
      start_interval: 2s
    x-roadstead:
      primary_check: [HTTP, ":8008/primary"]
      warning_check: "! grep -rhs . /dev/shm/db/warnings"
      provides:
        DATABASE_URL: postgresql://app:${POSTGRES_APP_PASSWORD}@postgres:5432/app

  # Restores the newest backup and checks it. The same task definition runs `db restore`.
  postgres-restore:
    build: .
    command: db drill
    environment: *settings
    init: true
    networks: [postgres, backups]
    mem_reservation: 256m
    x-roadstead: {schedule: "30 4 * * *", max_runtime: 20h}

volumes:
  postgres-data:
    # An etcd member must not restart from a snapshot.
    labels: {roadstead.per-replica: "true", roadstead.snapshot-every: "off"}

networks:
  postgres: {internal: true}
  backups:
