#!/bin/bash
# Builds the image wordpress:6-fpm from Debian's WordPress and PHP-FPM, with the user, port and stop signal of the official image.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
work=$(mktemp -d)
trap 'rm -rf "${work:?}"' EXIT
root=$work/root
mkdir -m 755 "$root"

"$here/unpack.sh" "$root" busybox-static php8.2-fpm php8.2-mysql
chroot "$root" /bin/busybox --install -s /bin
printf 'root:x:0:0::/root:/bin/sh\nwww-data:x:33:33::/var/www:/bin/false\n' >"$root/etc/passwd"
printf 'root:x:0:\nwww-data:x:33:\n' >"$root/etc/group"

# unpack.sh would add every web server that satisfies WordPress's dependencies.
(cd "$work" && "$here/apt.sh" get download -qq wordpress wordpress-theme-twentytwentythree)
for package in "$work"/*.deb; do
    dpkg -x "$package" "$root"
done
content=$root/usr/share/wordpress/wp-content
mkdir -p "$content/uploads"

cat >"$root/etc/php/8.2/fpm/php.ini" <<'INI'
zend_extension = opcache
extension = ctype
extension = fileinfo
extension = mysqlnd
extension = mysqli
display_errors = Off
log_errors = On
INI
cat >"$root/etc/php/8.2/fpm/php-fpm.conf" <<'CONF'
[global]
daemonize = no
error_log = /proc/self/fd/2

[www]
user = www-data
group = www-data
listen = 9000
pm = static
pm.max_children = 5
clear_env = no
catch_workers_output = yes
decorate_workers_output = no
CONF

install /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh" <<'ENTRYPOINT'
#!/bin/sh
set -eu
chown www-data:www-data /usr/share/wordpress/wp-content/uploads
exec "$@"
ENTRYPOINT

# Debian's file reads its settings from /etc/wordpress. An application adds its own.
rm "$root/usr/share/wordpress/wp-config.php"

"$here/save.sh" "$root" "$1" wordpress:6-fpm '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["php-fpm8.2"], "StopSignal": "SIGQUIT",
    "ExposedPorts": {"9000/tcp": {}}, "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"]}'
