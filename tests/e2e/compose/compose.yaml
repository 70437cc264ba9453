services:
  web:
    image: guestbook:1
    ports:
      - "8080:80"
    environment:
      - DATABASE_URL=postgresql://postgres:${POSTGRES_PASSWORD}@db:5432/guestbook
      - REDIS_HOST=cache
      - TITLE=Guestbook
    depends_on:
      db:
        condition: service_healthy
      cache:
        condition: service_started
    deploy:
      replicas: 2
    restart: unless-stopped

  worker:
    image: guestbook:1
    command: python worker.py
    environment:
      DATABASE_URL: postgresql://postgres:${POSTGRES_PASSWORD}@db:5432/guestbook
      REDIS_HOST: cache
    depends_on:
      db:
        condition: service_healthy
      cache:
        condition: service_started
    healthcheck:
      test: ps | grep -q [w]orker.py
      interval: 5s
    restart: unless-stopped

  cache:
    image: redis:7
    restart: unless-stopped
    healthcheck:
      test: ["CMD", "redis-cli", "ping"]
      interval: 5s
    volumes:
      - cache:/data

  db:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_DB: guestbook
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes:
      - db:/var/lib/postgresql/data
    healthcheck:
      test: ["CMD-SHELL", "pg_isready -U postgres"]
      interval: 10s
      timeout: 5s
      retries: 5

volumes:
  cache:
  db:
