# Replaces the builds and public images of docs/examples/django with the images that the test has imported.
services:
  web:
    build: !reset null
    image: store:${VERSION}
    environment:
      DJANGO_SETTINGS_MODULE: versioned
  worker:
    build: !reset null
    image: store:${VERSION}
  db:
    image: postgres:15
    volumes: !override [db:/var/lib/postgresql/data]
