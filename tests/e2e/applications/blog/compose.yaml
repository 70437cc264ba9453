services:
  nginx:
    image: nginx:1
    volumes:
      - ./nginx.conf:/etc/nginx/conf.d/default.conf:ro
      - uploads:/usr/share/wordpress/wp-content/uploads:ro
    expose: ["80"]
    depends_on: [php]
    restart: always
  php:
    image: blog:${VERSION}
    environment:
      WORDPRESS_DB_PASSWORD: correct-horse
    volumes: [uploads:/usr/share/wordpress/wp-content/uploads]
    depends_on: [db]
    restart: always
  db:
    image: mariadb:10
    environment:
      MARIADB_DATABASE: wordpress
      MARIADB_USER: wordpress
      MARIADB_PASSWORD: correct-horse
    volumes: [data:/var/lib/mysql]
    restart: always

volumes:
  data:
  uploads:
