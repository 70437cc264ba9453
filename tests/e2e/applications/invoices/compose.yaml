services:
  broker:
    image: rabbitmq:3
    volumes:
      - ./config/${VERSION}.conf:/etc/rabbitmq/rabbitmq.conf:ro
      - data:/var/lib/rabbitmq
    restart: always
  worker:
    image: invoices:1
    command: python3 worker.py
    init: true
    depends_on: [broker]
    restart: always

volumes:
  data:
