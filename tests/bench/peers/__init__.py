"""Compares Roadstead with Docker Swarm, Nomad and Kubernetes on one host. Run it with tests/bench/peers.sh.

    measurements   the work, which is the same for every system; it observes through `client` and `processes`
    table          the rows, their goals, and the output
    system         the interface of `roadstead`, `swarm`, `nomad` and `kubernetes`; the peers share `docker` and `traefik`
    image          the image of app.c

The peers are tuned to win: they have no health checks, restart delays or leader elections, and are called through their APIs.
Roadstead keeps its health checks, logs and metrics, and pays for starting `ctl`.
"""
