FROM docker.io/library/wordpress:fpm AS php
# By default, this image copies WordPress into a volume once, and no later release could change it. Keep the code in the image instead.
WORKDIR /usr/share/wordpress
RUN cp --archive /usr/src/wordpress/. . && install --directory --owner www-data --group www-data wp-content/uploads
COPY wp-config.php .
COPY wp-content wp-content

# nginx serves the stylesheets, scripts and images itself, so it needs the same files.
FROM docker.io/library/nginx:1 AS nginx
COPY --from=php --chown=www-data:www-data /usr/share/wordpress /usr/share/wordpress
