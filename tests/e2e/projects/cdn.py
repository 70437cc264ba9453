"""nginx on host 0 stands for a CDN, in front of a load balancer on the other host. Its clients have loopback addresses."""

import re
import shlex
from pathlib import Path

from harness import HOSTS, ROOT, access_log, load_balancer, outside, running
from testkit import contains, ctl, eventually, query, run
from web_acl import block_with_web_acl

CDN, ORIGIN = HOSTS[0]["address"], f"http://{HOSTS[1]['address']}:8443"
NGINX = f"""
daemon off; master_process off; pid {ROOT}/nginx.pid; events {{}}
http {{
  access_log off;
  upstream origin {{ server {HOSTS[1]["address"]}:8443; keepalive 1; }}
  server {{
    listen 8000;
    location / {{
      proxy_pass http://origin; proxy_http_version 1.1; proxy_set_header Connection "";
      proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    }}
  }}
}}
"""
CURL = "curl -s -o /dev/null -w %{http_code}"
OFFICE, BLOCKED, VISITOR = "127.0.0.7", "127.0.0.66", "127.0.0.2"
GUIDE = re.findall(r"```sh\n(.*?)\n```", (Path(__file__).parents[3] / "docs/guides/load-balancer/cdn.md").read_text(), re.DOTALL)


def through_cdn(client, claims="", path="/"):
    return run(f"{CURL} --interface {client} -H 'X-Forwarded-For: {claims}' http://127.0.0.1:8000{path}", code=None)


def direct(claims, path="/"):
    return outside(f"{CURL} -H 'X-Forwarded-For: {claims}' {ORIGIN}{path}", code=None)


def follow(block):
    return run(f"env RANGES={CDN} sh -c {shlex.quote(block.replace(':443', ':8443'))}")


balancer = query("load-balancer create shop")["LoadBalancers"][0]["LoadBalancerArn"]
ctl("target-group create db --tcp")
contains(ctl(f"listener create --load-balancer shop --port 5432 --tcp --target-group db --trusted-proxies {CDN}", code=1), "HTTP or HTTPS")
ctl("listener create --load-balancer shop --port 8443 --fixed-response 200")
ctl(f"rule create --listener shop:8443 --priority 1 --source-ip {OFFICE}/32 --fixed-response 202")
block_with_web_acl(balancer, BLOCKED)
Path("nginx.conf").write_text(NGINX)
with load_balancer(1), running(f"nginx -e stderr -c {ROOT}/nginx.conf"):
    eventually(lambda: through_cdn(BLOCKED) == "200")
    contains(follow(GUIDE[0]), f"behind {CDN}/32")
    eventually(lambda: through_cdn(BLOCKED) == "403")
    assert [through_cdn(OFFICE), through_cdn(VISITOR)] == ["202", "200"]

    assert [through_cdn(BLOCKED, OFFICE), through_cdn(VISITOR, OFFICE, "/forged"), direct(OFFICE, "/forged")] == ["403", "200", "200"]
    eventually(lambda: {entry["client"] for entry in access_log("/forged")} == {VISITOR, HOSTS[1]["address"]})

    ctl("listener update shop:8443 --rate-limit 1")
    eventually(lambda: through_cdn(VISITOR) == "429")
    assert {through_cdn(f"127.0.1.{number}") for number in range(1, 9)} == {"200"}

    follow(GUIDE[1])
    eventually(lambda: direct(CDN) == "000")
    assert through_cdn(OFFICE) == "202"
    ctl("listener update shop:8443 --trusted-proxies none")
    eventually(lambda: through_cdn(BLOCKED) == "200")
