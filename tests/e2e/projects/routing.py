"""Deploys the file in docs/guides/routing.md, and then a login, a canary and a preview. Clients have loopback addresses."""

import re
from pathlib import Path

from cluster import step
from harness import base_image, edit, project, requests, workloads
from testkit import contains, ctl, eventually, query, run
from web_acl import block_with_web_acl

PAGE = (Path(__file__).parents[3] / "docs/guides/routing.md").read_text()
COMPOSE, LOGIN = re.findall(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[:2]
OFFICE, VISITOR, CDN = "127.0.0.7", "127.0.0.2", "127.0.0.9"
SERVICES = ("web", "api", "admin")
QUICK = "services:\n" + "".join(f"  {name}: {{environment: {{VERSION: {name}}}, deploy: {{update_config: {{monitor: 0s}}}}}}\n" for name in SERVICES)


def get(url, flags="", client=OFFICE, output="%{http_code}"):
    host = url.split("/")[0]
    return run(f"curl -sk -m 10 -o /dev/null -w {output} --interface {client} --resolve {host}:443:127.0.0.1 {flags} https://{url}", code=None)


def body(url, flags=""):
    return run(f"curl -sk -m 10 --interface {OFFICE} --resolve {url.split('/')[0]}:443:127.0.0.1 {flags} https://{url}", code=None)


def routes():
    step("host names, paths and restrictions")
    contains(ctl("up --no-build --dry-run", code=1), "--secret NAME")
    ctl("env set --secret ADMIN_PASSWORD=open-sesame")
    run("env PARTNER_KEY=key-1 ctl up --secret PARTNER_KEY")
    assert [workloads()[f"shop-{name}"]["urls"][0] for name in SERVICES] == ["https://shop.example/", "https://shop.example/api", "https://admin.shop.example/"]
    contains(ctl("ps --all"), " https://shop.example/ ")

    assert [body(f"{host}/").split()[0] for host in ("shop.example", "shop.test")] == ["web", "web"]
    assert get("www.shop.example/cart?a=1", output="%{redirect_url}") == "https://shop.example/cart?a=1"
    contains(body("shop.example/", "--include"), "AWSALB=", "Max-Age=3600")
    assert query("target-group describe shop-web-8080")["TargetGroups"][0]["HealthCheckPath"] == "/health"

    # The sample service answers 404 for a path that it does not know.
    assert [get(f"shop.example/{path}") for path in ("api", "api/", "api/orders", "apiary")] == ["403", "403", "403", "404"]
    assert get("shop.example/api/orders", "-H 'X-Partner-Key: key-1'") == "404"
    assert [get("admin.shop.example/", flags) for flags in ("", "-u me:guess", "-u me:open-sesame")] == ["401", "401", "200"]
    assert get("admin.shop.example/", "-u me:open-sesame", VISITOR) == "000"

    visible = ctl("rule list shop:443 -o json") + ctl("env -o json") + ctl("releases -o json") + ctl("exec web -- env")
    assert "key-1" not in visible and "open-sesame" not in visible
    contains(ctl("up"), "no changes")


def rotation():
    step("a new secret takes effect without a deployment")
    assert "shop-api" not in ctl("env set --secret PARTNER_KEY=key-2")
    eventually(lambda: [get("shop.example/api", f"-H 'X-Partner-Key: {key}'") for key in ("key-1", "key-2")] == ["403", "404"])


def preview():
    step("a preview whose file drops the restrictions still has them")
    original = Path("compose.yaml").read_text()
    Path("compose.yaml").write_text(re.sub(r" +(allow|password|require_header): .*\n", "", original))
    ctl("up --preview pr-1")
    Path("compose.yaml").write_text(original)

    own = f"-u me:{ctl('secret get shop-pr-1/env/ROADSTEAD_PASSWORD').strip()}"
    assert [get("pr-1.admin.shop.example/", flags) for flags in ("", "-u me:open-sesame", own)] == ["401", "401", "200"]
    assert get("pr-1.admin.shop.example/", own, VISITOR) == "000"
    assert get("pr-1.shop.example/api", "-H 'X-Partner-Key: key-2'") == "401"
    ctl("down --preview pr-1 --yes")

    step("so does one that gives the restricted service another name")
    Path("compose.yaml").write_text(re.sub(r" +(allow|password|require_header): .*\n", "", original).replace("host: admin.", "host: open."))
    ctl("up --preview pr-2")
    Path("compose.yaml").write_text(original)
    assert get("pr-2.open.shop.example/") == "401"

    step("deleting the project names the previews that stay, with a command that deletes them")
    contains(ctl("down --dry-run"), "`ctl down --project shop-pr-2 --cluster default` deletes it")
    contains(ctl("down --project shop-pr-2 --cluster default --yes"), "project shop-pr-2 is down")


def login_and_limit():
    step("a login replaces the password, and a rate limit counts the clients of a proxy")
    edit("compose.yaml", "      password: ${ADMIN_PASSWORD}\n", "".join(f"      {line}\n" for line in LOGIN.splitlines()))
    edit("compose.yaml", "rate_limit: 100", "rate_limit: 1\n      burst: 1")
    run("env LOGIN_SECRET=from-the-provider ctl up --secret LOGIN_SECRET")
    assert not re.search("open-sesame|from-the-provider", ctl("exec admin -- env"))
    contains(get("admin.shop.example/", "-u me:open-sesame", output="%{redirect_url}"), "https://id.example/authorize?", "client_id=shop")
    contains(ctl("up"), "no changes")

    eventually(lambda: get("shop.example/", "-H 'X-Forwarded-For: 192.0.2.1'", CDN) == "429")
    assert {get("shop.example/", f"-H 'X-Forwarded-For: 192.0.2.{number}'", CDN) for number in range(2, 9)} == {"200"}

    ctl("rollback --yes")
    assert get("admin.shop.example/", "-u me:open-sesame") == "200"


def opening():
    step("a restriction stays until the version that it protects has stopped")
    contains(ctl("env unset ADMIN_PASSWORD", code=1), "still used")
    project("shop", {"compose.yaml": re.sub(r" +(allow|password): .*\n", "", FILE)})
    edit("compose.override.yaml", "VERSION: admin", "VERSION: public")
    ctl("up api")
    assert [get("admin.shop.example/", client=client) for client in (OFFICE, VISITOR)] == ["401", "000"]

    with requests(lambda: body("admin.shop.example/").split(" ")[0]) as versions:
        contains(ctl("up"), "will admit more clients to shop-admin-8080")
        eventually(lambda: get("admin.shop.example/", client=VISITOR) == "200")
    assert set(versions) == {"", "public"}, versions


def swap():
    step("the main host name and its redirect trade places, and back")
    edit("compose.yaml", "host: [shop.example, shop.test]", "host: [www.shop.example, shop.test]")
    edit("compose.yaml", "redirect_from: www.shop.example", "redirect_from: shop.example")
    with requests(lambda: get("shop.test/")) as codes:
        ctl("up")
        eventually(lambda: [get(f"{host}/") for host in ("shop.example", "www.shop.example")] == ["301", "200"])
        ctl("rollback --yes")
        eventually(lambda: [get(f"{host}/") for host in ("shop.example", "www.shop.example")] == ["200", "301"])
    assert set(codes) == {"200"}


def canary():
    step("a canary gets a share of the requests")
    project("shop", {"compose.yaml": FILE.replace("      sticky: 1h\n", "").replace("10%:5m", "50%:1h")})
    ctl("up")
    edit("compose.override.yaml", "VERSION: web", "VERSION: new")
    with requests(lambda: body("shop.example/").split(" ")[0]) as versions:
        ctl("up --no-wait")
        eventually(lambda: "new" in versions and "web" in versions[versions.index("new") :])
        ctl("rollback")
    assert set(versions) == {"web", "new"} and versions[-1] == "web", versions


def removal():
    step("removing every key undoes it")
    plain = "name: shop\nservices: {web: {build: ., x-roadstead: {host: shop.example, port: 8080}}, api: {build: .}, admin: {build: .}}"
    project("shop", {"compose.yaml": FILE, "compose.override.yaml": QUICK})
    ctl("up")
    project("shop", {"compose.yaml": plain})
    ctl("up")

    eventually(lambda: "AWSALB" not in body("shop.example/", "--include") and get("shop.example/api") == "404")
    assert query("target-group describe shop-web-8080")["TargetGroups"][0]["HealthCheckPath"] == "/"
    listeners = ctl("listener list")
    assert len(listeners.splitlines()) == 3 and CDN not in listeners, listeners
    assert [url for workload in workloads().values() for url in workload.get("urls", [])] == ["https://shop.example/"]
    contains(ctl("up"), "no changes")


def rename():
    step("renaming a service names the operator's rules that it breaks")
    ctl("service expose shop-web --host www.shop.example")
    ctl("load-balancer create public")
    ctl("target-group create other")
    ctl("listener create --load-balancer public --port 8000 --target-group other")
    ctl("rule create --listener public:8000 --priority 1 --host old.example --target-group shop-web-8080")
    assert "will answer" not in ctl("up --prune --dry-run")

    edit("compose.yaml", "{web:", "{site:")
    edit("compose.override.yaml", "  web:", "  site:")
    output = ctl("up --prune --dry-run")
    contains(output, "rule public:8000:1 will answer 503", "`ctl rule delete public:8000:1`", "serves www.shop.example, and is deleted")
    assert output.count("warning: rule") == 2, output

    step("the advice restores the host name")
    ctl("rule delete public:8000:1")
    ctl("up --prune --yes")
    edit("compose.yaml", "host: shop.example", "host: [shop.example, www.shop.example]")
    ctl("up")
    eventually(lambda: [get(f"{host}/") for host in ("shop.example", "www.shop.example")] == ["200", "200"])


def web_acl():
    step("a preview of a project behind a web ACL cannot be public")
    assert "has a password" not in ctl("up --preview pr-3 --public --dry-run")
    balancers = {balancer["LoadBalancerName"]: balancer for balancer in query("load-balancer list")["LoadBalancers"]}
    block_with_web_acl(balancers["shop"]["LoadBalancerArn"], VISITOR)
    contains(ctl("up --preview pr-3 --public", code=1), "omit --public")
    contains(ctl("up --preview pr-3"), "ctl secret get shop-pr-3/env/ROADSTEAD_PASSWORD")
    own = f"-u me:{ctl('secret get shop-pr-3/env/ROADSTEAD_PASSWORD').strip()}"
    assert [get("pr-3.shop.example/", flags) for flags in ("", own)] == ["401", "200"]


base_image()
FILE = COMPOSE.replace("203.0.113.0/24", OFFICE).replace("198.51.100.0/24", CDN)
project("shop", {"compose.yaml": FILE, "compose.override.yaml": QUICK, "Dockerfile": "FROM localhost/base\n"})
for scenario in (routes, rotation, preview, login_and_limit, opening, swap, canary, removal, rename, web_acl):
    scenario()
