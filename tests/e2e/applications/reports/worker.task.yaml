family: worker
networkMode: awsvpc
containerDefinitions:
  - name: worker
    image: reports:${VERSION}
    memoryReservation: 256
    command: [python3, -m, celery, --app, jobs, worker, --concurrency, "12"]
    stopTimeout: 120
