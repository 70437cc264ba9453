"""Runs every command of docs/guides/environments.md from two checkouts and a CI job, with requests to both environments."""

import json
import os
import re
import shlex
import shutil
from pathlib import Path

from cluster import import_images, step
from harness import HOSTS, ROOT, edit, https, isolate_builders, project, requests
from testkit import contains, ctl, eventually, query, run

PAGE = (Path(__file__).parents[3] / "docs/guides/environments.md").read_text()
APPLICATION = (Path(__file__).parents[3] / "docs/examples/python/app.py").read_text()
ARCHIVES = dict(json.loads(os.environ["ARCHIVES"]))
DOCKERFILE = """FROM localhost/django
WORKDIR /app
CMD ["gunicorn", "--bind=0.0.0.0:8000", "app:serve"]
COPY app.py .
"""
PRODUCTION, STAGING, PREVIEW = "shop.example", "staging.shop.example", "pr-7.staging.shop.example"
blocks = iter(re.findall(r"```sh\n(.*?)\n```", PAGE, re.DOTALL))


def shell(person, script, **options):
    """Runs in the person's checkout, with the person's credentials."""
    os.chdir(ROOT / person / "shop")
    return run(f"env -u ROADSTEAD_ENDPOINT ROADSTEAD_CONTEXT={ROOT}/{person}.toml sh -ec {shlex.quote(script)}", timeout=600, **options)


def next_step(person, key="", **options):
    output = shell(person, f"PAYMENT_KEY={key}\n{next(blocks)}", **options)
    print(output)
    assert not key or key not in output
    return output


def clone(person, flags=""):
    shutil.rmtree(ROOT / person, ignore_errors=True)
    run(f"git clone --quiet {flags} file://{ROOT}/shop.git {ROOT}/{person}/shop")


def commit(person, subject):
    shell(person, f"git add . && git -c user.name={person} -c user.email={person}@shop.example commit -qm '{subject}'")


def production():
    """Returns everything that staging and previews must leave alone."""
    tasks = query("task list --service shop-web") | query("task list --service shop-worker")
    return query("releases -p shop"), query("env -p shop"), sorted(re.findall(r"task/default/\w+", json.dumps(tasks))), https(PRODUCTION)


def images(name):
    return {image.split("@")[-1] for image in re.findall(r"[^\"]+@sha256:\w+", json.dumps(query(f"task-definition describe {name}-web")))}


def set_up():
    isolate_builders()
    import_images([ARCHIVES["postgres"]])
    run(f"skopeo copy --quiet oci-archive:{ARCHIVES['django']} containers-storage:localhost/django")
    for person in ("alice", "bob", "ci"):
        token = query(f"operator create {person} --role operator --cluster default")["token"]
        run(f"env -u ROADSTEAD_ENDPOINT ROADSTEAD_CONTEXT={ROOT}/{person}.toml ctl join --server https://{HOSTS[0]['address']}:7443", stdin=token)

    run(f"git init --quiet --bare --initial-branch main {ROOT}/shop.git")
    clone("alice")
    compose = re.search(r"```yaml\n(.*?)```", PAGE, re.DOTALL)[1]
    project("alice/shop", {"compose.yaml": compose, "Dockerfile": DOCKERFILE, "app.py": APPLICATION})
    commit("alice", "Open the shop")
    shell("alice", "git push --quiet origin main")


def first_releases():
    step("staging and production")
    contains(next_step("alice", "pay_test"), "shop-staging (environment staging)", f"https://{STAGING}/")
    contains(next_step("alice", "pay_live"), "shop (environment production)", f"https://{PRODUCTION}/")

    https(PRODUCTION, "/order")
    eventually(lambda: https(PRODUCTION) == "v1 info pay_live 1")
    assert https(STAGING) == "v1 debug pay_test 0"


def preview():
    step("a second developer, without any .env, previews a branch")
    clone("bob")
    shell("bob", "git checkout --quiet -b checkout")
    edit("app.py", '"v1"', '"v2"')
    commit("bob", "Add a checkout")
    contains(next_step("bob"), f"https://{PREVIEW}/")

    password = ctl("secret get shop-staging-pr-7/env/ROADSTEAD_PASSWORD").strip()
    assert https(PREVIEW, trust="--insecure -w %{http_code}") == "401"
    assert https(PREVIEW, trust=f"--insecure --user me:{password}") == "v2 debug none 0"
    shell("bob", "git push --quiet origin checkout:main")


def staging_from_ci():
    step("CI deploys a shallow checkout to staging")
    clone("ci", "--depth 1")
    next_step("ci")
    assert https(STAGING) == "v2 debug pay_test 0"
    assert "pr-7" not in ctl("ps --all")

    step("an older checkout is rejected")
    contains(shell("alice", "ctl up --environment staging", code=1), "is older than the deployed commit", "--force")
    contains(shell("alice", "ctl promote staging", code=1), "git checkout")
    contains(shell("alice", "ctl down", code=1), "protected")


def promotion():
    step("CI promotes staging's images")
    assert "building" not in next_step("ci")
    assert https(PRODUCTION) == "v2 info pay_live 1"
    assert images("shop") == images("shop-staging") != set()


def bad_secrets():
    step("a secret that stops the application is undone")
    contains(next_step("bob", "oops", code=5), "was rolled back", "PAYMENT_KEY has its earlier value again")
    assert ctl("secret get shop/env/PAYMENT_KEY").strip() == "pay_live"

    step("a secret that passes it returns only on request")
    shell("bob", "echo pay_other | ctl env set --secret PAYMENT_KEY")
    assert https(PRODUCTION) == "v2 info pay_other 1"
    contains(shell("bob", "ctl rollback", code=1), "--restore-secrets")
    contains(next_step("bob"), "Add a checkout", "Open the shop", "rolled back", "shop-staging")
    assert https(PRODUCTION) == "v2 info pay_live 1"

    step("the code is rolled back")
    next_step("bob")
    assert https(PRODUCTION) == "v1 info pay_live 1"


set_up()
first_releases()
with requests(lambda: https(PRODUCTION)) as live, requests(lambda: https(STAGING)) as staged:
    before = production()
    preview()
    staging_from_ci()
    assert production() == before

    promotion()
    bad_secrets()

assert next(blocks, None) is None
assert set(live) == {"v1 info pay_live 1", "v2 info pay_live 1", "v2 info pay_other 1"}, set(live)
assert set(staged) == {"v1 debug pay_test 0", "v2 debug pay_test 0"}, set(staged)
print(f"none of {len(live) + len(staged)} requests failed")
