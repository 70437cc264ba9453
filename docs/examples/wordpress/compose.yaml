x-roadstead:
  # The cluster creates this secret in the first release, and keeps it.
  generate: [DB_PASSWORD]

services:
  nginx:
    build: { context: ., target: nginx }
    volumes:
      - ./nginx.conf:/etc/nginx/conf.d/default.conf:ro
      - uploads:/usr/share/wordpress/wp-content/uploads:ro
    expose: ["80"]
    depends_on: [php]
    restart: always

  php:
    build: { context: ., target: php }
    environment:
      WORDPRESS_DB_PASSWORD: ${DB_PASSWORD}
    volumes: [uploads:/usr/share/wordpress/wp-content/uploads]
    # The base image declares a volume here, which this project does not use.
    tmpfs: [/var/www/html]
    depends_on: [db]
    restart: always

  db:
    image: mariadb:11.8
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: ${DB_PASSWORD}
      MARIADB_RANDOM_ROOT_PASSWORD: "yes"
    volumes: [data:/var/lib/mysql]
    restart: always

volumes:
  data:
  uploads:
