family: migration
networkMode: awsvpc
containerDefinitions:
  - name: migration
    image: postgres:15
    memory: 64
    command: [psql, -c, ALTER TABLE items ADD price integer]
    environment: [{name: PGHOST, value: db}, {name: PGUSER, value: postgres}]
    secrets: [{name: PGPASSWORD, valueFrom: shop/db}]
