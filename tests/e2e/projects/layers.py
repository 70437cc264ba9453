"""A push sends a layer once, whichever service or preview has it, and a failed build changes nothing."""

import re

from harness import base_image, edit, project
from testkit import contains, ctl

COMPOSE = """
x-quick: &quick {deploy: {update_config: {monitor: 0s}}}
services:
  app: {<<: *quick, build: app}
  web: {<<: *quick, build: web, ports: ["8000:8080"]}
"""
FILES = {
    "compose.yaml": COMPOSE,
    "app/Dockerfile": "FROM localhost/base\nCOPY code /code\n",
    "app/code": "app",
    "web/Dockerfile": "FROM localhost/shop/app\nCOPY page /page\n",
    "web/page": "one",
}


def sent(flags=""):
    return re.findall(r"(\S+): layer (\d) of", ctl(f"up --builder buildah {flags}"))


base_image()
project("shop", FILES)
assert sorted(layers := sent()) == [("shop/app", "1"), ("shop/app", "2"), ("shop/web", "3")], layers

edit("web/page", "one", "two")
assert (layers := sent()) == [("shop/web", "3")], layers

edit("web/page", "two", "preview")
assert (layers := sent("--preview pr-7 --host shop.localhost")) == [("shop-pr-7/web", "3")], layers
contains(ctl("exec --preview pr-7 web -- cat /code /page"), "apppreview")

edit("web/Dockerfile", "COPY page", "COPY missing")
output = ctl("up --builder buildah", code=1)
contains(output, "the build of shop/web failed", "missing", "nothing was changed")
assert "pushing" not in output, output
contains(ctl("exec web -- cat /page"), "two")
