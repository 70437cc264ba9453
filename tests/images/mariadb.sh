#!/bin/bash
# Builds the image mariadb:10 from Debian's MariaDB. Like the official image, it creates MARIADB_DATABASE and MARIADB_USER at the first start.
set -euo pipefail

[ $# -eq 1 ] || { echo "usage: $0 FILE.tar" >&2; exit 2; }
here=$(dirname "$(realpath "$0")")
root=$(mktemp -d)
trap 'rm -rf "${root:?}"' EXIT
chmod 755 "$root"

"$here/unpack.sh" "$root" busybox-static mariadb-client-core mariadb-server-core
chroot "$root" /bin/busybox --install -s /bin
printf 'root:x:0:0::/root:/bin/sh\nmysql:x:999:999::/var/lib/mysql:/bin/false\n' >"$root/etc/passwd"
printf 'root:x:0:\nmysql:x:999:\n' >"$root/etc/group"
mkdir -p "$root/var/lib/mysql"
printf '[mariadbd]\nuser = mysql\ndatadir = /var/lib/mysql\nskip-name-resolve\n' >"$root/etc/my.cnf"

install /dev/stdin "$root/usr/local/bin/docker-entrypoint.sh" <<'ENTRYPOINT'
#!/bin/sh
set -eu

mkdir -p /run/mysqld
chown mysql:mysql /run/mysqld /var/lib/mysql
[ ! -d /var/lib/mysql/mysql ] || exec "$@"

mariadb-install-db --skip-test-db --skip-name-resolve
cat >/run/mysqld/init.sql <<SQL
CREATE DATABASE $MARIADB_DATABASE;
GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER'@'%' IDENTIFIED BY '$MARIADB_PASSWORD';
SQL
exec "$@" --init-file=/run/mysqld/init.sql
ENTRYPOINT

"$here/save.sh" "$root" "$1" mariadb:10 '{"Entrypoint": ["docker-entrypoint.sh"], "Cmd": ["mariadbd"], "ExposedPorts": {"3306/tcp": {}},
    "Volumes": {"/var/lib/mysql": {}}, "Env": ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin"]}'
