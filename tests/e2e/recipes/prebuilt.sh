#!/bin/bash
# Makes the PostgreSQL recipe in the current folder run its scripts in the image patroni, instead of building an image.
set -euo pipefail

cd roadstead.d/postgres
mv patroni.yaml db
echo 'services: {postgres: {image: patroni, volumes: ["./db:/opt/db:ro"]}}' >prebuilt.yaml
sed -i 's|build: \.$|extends: {file: prebuilt.yaml, service: postgres}|; s|MAX_DISK_PERCENT: 80|MAX_DISK_PERCENT: 99|' compose.yaml
