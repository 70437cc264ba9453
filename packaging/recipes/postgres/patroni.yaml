# Patroni's settings. `db serve` adds the addresses and passwords. Run `ctl up` after a change.

postgresql:
  parameters:
    shared_buffers: 256MB
    # Losing all hosts loses at most this much, plus the time of one upload.
    archive_timeout: 30s
    log_checkpoints: "off"
  pg_hba:
    - local all all trust
    - local replication all trust
    - host all all all scram-sha-256
    - host replication replicator all scram-sha-256
  basebackup: {checkpoint: fast}

# Patroni's dynamic configuration, which all replicas share. The primary publishes it.
shared:
  ttl: 20
  loop_wait: 2
  retry_timeout: 9
  # A standby replaces a primary that has crashed, instead of waiting five minutes for its restart.
  primary_start_timeout: 0
  synchronous_mode: quorum
  member_slots_ttl: 7d
  postgresql:
    use_pg_rewind: true
    parameters:
      max_connections: 200
      wal_keep_size: 512MB
      wal_level: logical
