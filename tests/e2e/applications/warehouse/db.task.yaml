family: db
networkMode: awsvpc
containerDefinitions:
  - name: db
    image: postgres:15
    memoryReservation: 256
    command: [postgres, -c, "cluster_name=${VERSION}", -c, "work_mem=${WORK_MEM}"]
    environment: [{ name: POSTGRES_PASSWORD, value: correct-horse }]
    portMappings: [{ containerPort: 5432 }]
    mountPoints: [{ sourceVolume: data, containerPath: /var/lib/postgresql/data }]
volumes:
  - name: data
    dockerVolumeConfiguration: { scope: shared, autoprovision: true }
