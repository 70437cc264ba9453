name: database
secrets: [shop/db]

services:
  - serviceName: db
    taskDefinition:
      networkMode: awsvpc
      containerDefinitions:
        - name: db
          image: postgres:15
          memory: 512
          portMappings: [{containerPort: 5432}]
          secrets: [{name: POSTGRES_PASSWORD, valueFrom: shop/db}]
          mountPoints: [{sourceVolume: shop-db, containerPath: /var/lib/postgresql/data}]
          healthCheck: {command: [CMD-SHELL, pg_isready -h localhost -U postgres], interval: 10, startPeriod: 60}
          stopTimeout: 120
      volumes:
        - {name: shop-db, dockerVolumeConfiguration: {scope: shared, autoprovision: true}}
