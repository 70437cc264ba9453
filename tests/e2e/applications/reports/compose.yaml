services:
  worker:
    image: reports:${VERSION}
    command: python3 -m celery --app jobs worker --concurrency 12
    stop_grace_period: 2m
    depends_on: [valkey]
    restart: always
    deploy:
      replicas: ${REPLICAS}
  valkey:
    image: valkey:9
    volumes: [queue:/data]
    restart: always

volumes:
  queue:
