services:
  broker:
    image: broker:${VERSION}
    volumes: [data:/var/lib/rabbitmq]
    restart: always
  worker:
    image: invoices:1
    command: python3 worker.py
    init: true
    depends_on: [broker]
    restart: always

volumes:
  data:
