services:
  api:
    image: newsletter:${VERSION}
    command: python3 -m uvicorn main:app --host 0.0.0.0
    expose: ["8000"]
    restart: always
    deploy:
      replicas: ${REPLICAS}
