services:
  orders:
    image: orders:${VERSION}
    command: node server.mjs
    environment: [ON_SIGTERM]
    expose: ["8080", "50051"]
    restart: always
    deploy:
      replicas: ${REPLICAS}
