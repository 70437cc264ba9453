services:
  web:
    image: catalog:${VERSION}
    expose: ["80"]
    restart: always
    deploy:
      replicas: ${REPLICAS}
