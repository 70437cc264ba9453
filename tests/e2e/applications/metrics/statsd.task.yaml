family: statsd
networkMode: awsvpc
containerDefinitions:
  - name: statsd
    image: metrics:${VERSION}
    memoryReservation: 64
    command: [node, /node_modules/statsd/stats.js, statsd.conf]
    environment: [{ name: BACKEND, value: "${BACKEND}" }]
    portMappings: [{ containerPort: 8125, protocol: udp }]
