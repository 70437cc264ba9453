services:
  worker:
    image: thumbnails:${VERSION}
    command: rq worker --config settings
    depends_on: [redis]
    restart: always
    deploy:
      replicas: ${REPLICAS}
  redis:
    image: redis:7
    volumes: [queue:/data]
    restart: always

volumes:
  queue:
