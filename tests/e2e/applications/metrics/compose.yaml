services:
  statsd:
    image: metrics:${VERSION}
    command: node /node_modules/statsd/stats.js statsd.conf
    environment: [BACKEND]
    expose: [8125/udp]
    restart: always
    deploy:
      replicas: ${REPLICAS}
