x-roadstead:
  # The cluster creates these secrets in the first release, and keeps them.
  generate: [DB_PASSWORD, SECRET_KEY]

x-app: &app
  build: .
  restart: always
  environment:
    ALLOWED_HOSTS: ${ALLOWED_HOSTS:-127.0.0.1,localhost,.shop.example}
    DB_PASSWORD: ${DB_PASSWORD}
    SECRET_KEY: ${SECRET_KEY}
  depends_on:
    db: { condition: service_healthy }

services:
  web:
    <<: *app
    command: gunicorn shop.wsgi --bind 0.0.0.0:8000 --threads 8 --preload
    ports:
      # With `app_protocol`, a release that returns more errors is rolled back.
      - { target: 8000, published: 8000, app_protocol: http }
    deploy: { replicas: 2 }
    x-roadstead:
      release: python3 manage.py migrate

  worker:
    <<: *app
    command: python3 manage.py work
    # Long enough for the longest job.
    stop_grace_period: 30s

  db:
    image: postgres:18
    restart: always
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    volumes: [db:/var/lib/postgresql]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 2s
      retries: 30

volumes:
  db:
