x-app: &app
  build: .
  environment:
    PGPASSWORD: ${PASSWORD}
  depends_on:
    db: { condition: service_healthy }
    cache: { condition: service_started }

services:
  web:
    <<: *app
    ports: ["8000:8000"]
    deploy: { replicas: 3 }
    x-roadstead:
      release: python3 -m django migrate
  worker:
    <<: *app
    command: python3 -m django shell -c "from shop.models import work; work()"
    init: true
  report:
    <<: *app
    command: python3 -m django shell -c "from shop.models import Order; print(Order.objects.count(), 'orders')"
    x-roadstead:
      schedule: "0 3 * * *"
      max_runtime: 10m
  db:
    image: ${REGISTRY}/postgres:15
    environment:
      POSTGRES_DB: shop
      POSTGRES_PASSWORD: ${PASSWORD}
    volumes: [db:/var/lib/postgresql/data]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 2s
      retries: 30
  cache:
    image: ${REGISTRY}/redis:7

volumes:
  db:
