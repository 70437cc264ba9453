family: orders
networkMode: awsvpc
containerDefinitions:
  - name: orders
    image: orders:${VERSION}
    memoryReservation: 64
    command: [node, server.mjs]
    environment: [{ name: ON_SIGTERM, value: "${ON_SIGTERM}" }]
    portMappings: [{ containerPort: 8080 }, { containerPort: 50051 }]
