family: chat
networkMode: awsvpc
containerDefinitions:
  - name: chat
    image: chat:${VERSION}
    memoryReservation: 64
    command: [node, server.mjs]
    environment: [{ name: ON_SIGTERM, value: "${ON_SIGTERM}" }]
    portMappings: [{ containerPort: 3000 }]
