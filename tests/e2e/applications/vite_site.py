"""A Vite build on nginx, in Chromium. It has hashed assets and a lazy route.

The bad release lacks index.html, so nginx responds to / with 403, and to the application's routes with 500.
"""

from cluster import REPOSITORY
from harness import ROOT
from suite import images, runner
from suite.application import BAD, FOLDER, VERSIONS, Application, Client, Program
from testkit import run

VITE = REPOSITORY / "target/javascript/node_modules/.bin/vite"

browser = Program("node browser.mjs")
clients = [
    Client(browser, "new-visitor", timeout=90, final_attempts=3, sequential=True),
    Client(browser, "returning-visitor", timeout=90, final_attempts=3, sequential=True, monotonic=True),
]

for version in VERSIONS:
    run(f"env VITE_VERSION={version} {VITE} build {FOLDER}/catalog/app --outDir {ROOT}/dist/{version}")
(ROOT / f"dist/{BAD}/index.html").unlink()

images.build("catalog", "webserver", {f"{ROOT}/dist/{{version}}": "/app", "catalog/nginx.conf": "/etc/nginx/conf.d/default.conf"})
runner.main(Application("vite", "catalog", "web", clients, web_service="web"))
