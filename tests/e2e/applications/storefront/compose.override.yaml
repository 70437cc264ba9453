# Replaces the builds and public images of docs/examples/nextjs with the images that the test has imported.
services:
  web:
    build: !reset null
    image: storefront:${VERSION}
