services:
  web:
    image: storefront:${VERSION}
    expose: ["3000"]
    restart: always
    deploy:
      replicas: ${REPLICAS}
