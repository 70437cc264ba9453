services:
  nginx:
    image: nginx:1
    volumes: [./nginx.conf:/etc/nginx/conf.d/default.conf:ro]
    expose: ["80"]
    depends_on: [app]
    restart: always
    deploy:
      replicas: 2
  app:
    image: shop:${VERSION}
    command: gunicorn wsgi
    expose: ["8000"]
    restart: always
    deploy:
      replicas: ${REPLICAS}
