family: web
networkMode: awsvpc
containerDefinitions:
  - name: web
    image: catalog:${VERSION}
    memoryReservation: 32
    portMappings: [{ containerPort: 80 }]
