# Replaces the builds and public images of docs/examples/wordpress with the images that the test has imported.
services:
  nginx:
    build: !reset null
    image: nginx:1
  php:
    build: !reset null
    image: blog:${VERSION}
  db:
    image: mariadb:10
