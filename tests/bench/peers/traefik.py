"""The load balancer of all three peers. Traefik discovers their tasks without any glue code."""

from .system import FRONT_PORT, Host

ROUTER_RULE = ("traefik.http.routers.web.rule", "PathPrefix(`/`)")
RETRY_FILE = "retry.yml"


def command(host: Host, *provider_flags: str) -> list[str]:
    # Retries and a short dial timeout hide a stopped task from clients until Traefik has removed it.
    retries = host.write(RETRY_FILE, {"http": {"middlewares": {"retry": {"retry": {"attempts": 4}}}}})
    return [
        "traefik", "--global.checknewversion=false", "--global.sendanonymoususage=false", f"--entrypoints.web.address=:{FRONT_PORT}",
        f"--providers.file.filename={retries}", "--entrypoints.web.http.middlewares=retry@file",
        "--serverstransport.forwardingtimeouts.dialtimeout=250ms",
        # By default, Traefik applies changes only every 2 s.
        "--providers.providersthrottleduration=0",
        *provider_flags,
    ]
