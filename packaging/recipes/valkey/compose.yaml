# Valkey, a Redis-compatible server. `ctl up` deploys it with the project.

x-roadstead:
  generate: [VALKEY_APP_PASSWORD]

services:
  valkey:
    image: valkey/valkey:9.1.0
    environment:
      # queue: syncs every write to the disk, and rejects writes when the memory is full.
      # cache: stores nothing on the disk, and evicts the least recently used keys.
      MODE: queue
      MAX_MEMORY: 256mb
      REDISCLI_AUTH: ${VALKEY_APP_PASSWORD}
    command:
      - sh
      - -ec
      - |
        case $$MODE in
          queue) set -- --appendonly yes --appendfsync always --maxmemory-policy noeviction ;;
          cache) set -- --appendonly no --maxmemory-policy allkeys-lru ;;
          *) echo "MODE must be queue or cache" >&2; exit 1 ;;
        esac
        echo "requirepass \"$$REDISCLI_AUTH\"" >/dev/shm/valkey.conf
        # The image's entry point sets umask 077, and runs the server as the user valkey.
        chmod 644 /dev/shm/valkey.conf
        exec docker-entrypoint.sh valkey-server /dev/shm/valkey.conf --dir /data --save "" --maxmemory "$$MAX_MEMORY" "$$@"
    volumes: [valkey-data:/data]
    networks: [valkey]
    mem_reservation: 256m
    restart: always
    healthcheck: {test: valkey-cli ping | grep PONG, interval: 10s, start_period: 10m, start_interval: 1s}
    x-roadstead:
      provides:
        REDIS_URL: redis://default:${VALKEY_APP_PASSWORD}@valkey:6379/0

volumes:
  valkey-data:

networks:
  valkey: {internal: true}
