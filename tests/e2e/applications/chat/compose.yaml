services:
  chat:
    image: chat:${VERSION}
    command: node server.mjs
    environment: [ON_SIGTERM]
    expose: ["3000"]
    restart: always
    deploy:
      replicas: ${REPLICAS}
