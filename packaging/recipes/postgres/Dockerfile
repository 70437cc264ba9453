FROM debian:13-slim
# Change this value to rebuild the image with Debian's newest minor versions.
ENV PACKAGES_REVISION=1
# The volumes store the user's ID, so it must be the same in every build.
RUN groupadd --gid 5432 postgres && useradd --uid 5432 --gid 5432 --home-dir /var/lib/postgresql postgres \
    && apt-get update && apt-get install -y --no-install-recommends \
    ca-certificates curl etcd-client etcd-server patroni pgbackrest postgresql-17 python3-cryptography python3-etcd python3-psycopg2 socat \
    && rm -rf /var/cache/apt/* /var/lib/apt/lists/* /var/lib/postgresql/* \
    && install -d -o postgres -g postgres /data /run/postgresql /var/lib/postgresql \
    && printf '#!/bin/sh\nexec python3 -u /opt/db "$@"\n' >/usr/local/bin/db && chmod 755 /usr/local/bin/db
COPY --chown=postgres db/ patroni.yaml /opt/db/
ENV PATH=/usr/lib/postgresql/17/bin:$PATH LANG=C.UTF-8 PATRONICTL_CONFIG_FILE=/dev/shm/db/patroni.yaml \
    PGBACKREST_CONFIG=/dev/shm/db/pgbackrest.conf PGBACKREST_STANZA=db
USER postgres
CMD ["db", "serve"]
