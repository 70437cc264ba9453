family: valkey
networkMode: awsvpc
containerDefinitions:
  - name: valkey
    image: valkey:9
    memoryReservation: 64
    portMappings: [{ containerPort: 6379 }]
    mountPoints: [{ sourceVolume: queue, containerPath: /data }]
volumes:
  - name: queue
    dockerVolumeConfiguration: { scope: shared, autoprovision: true }
