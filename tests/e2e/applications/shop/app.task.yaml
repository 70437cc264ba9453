family: app
networkMode: awsvpc
containerDefinitions:
  - name: nginx
    image: shop-sidecar:${VERSION}
    memoryReservation: 32
    portMappings: [{ containerPort: 80 }]
    dependsOn: [{ containerName: app, condition: START }]
  - name: app
    image: shop:${VERSION}
    memoryReservation: 128
    command: [gunicorn, wsgi]
