"""A failed job reaches each kind of channel once, also if the channel is down at first."""

import json
import os
import ssl
import subprocess

from harness import Endpoint, MailServer, container, register
from standardwebhooks import Webhook
from testkit import contains, ctl, eventually_contains

ADDRESSES = "--from roadstead@shop.example --to ops@shop.example"
LOG_LINE = "größe ``` <!channel> <https://a.example|click>"


def check_mail_security():
    """Returns a server that requires STARTTLS."""
    subprocess.run(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost "
        "-addext basicConstraints=CA:FALSE -keyout key.pem -out certificate.pem",
        shell=True, check=True, capture_output=True,
    )
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain("certificate.pem", "key.pem")
    plain, implicit, server = MailServer(25), MailServer(465, ssl_context=tls), MailServer(587, tls_context=tls, require_starttls=True)
    for url, reason in [
        (plain.address, "STARTTLS"),
        (server.address, "certificate"),
        (plain.address.replace("%2F", "") + "?tls=none", "535"),
    ]:
        ctl(f"notify add mail smtp://{url} {ADDRESSES} --replace")
        contains(ctl("notify test", code=1), reason)
    assert plain.empty() and server.empty()
    assert "ROADSTEAD_HOST_NETWORK" in os.environ, "replacing the CA bundle needs the mount namespace of isolate.sh"
    subprocess.run(["mount", "--bind", "certificate.pem", os.environ.get("SSL_CERT_FILE", "/etc/ssl/certs/ca-certificates.crt")], check=True)
    ctl(f"notify add mail smtps://{implicit.address} {ADDRESSES} --replace")
    ctl("notify test mail")
    contains(implicit.next()["Subject"], "Test message")
    return server


def run_job(exit_code):
    sidecars = container("exit(1)", "optional", essential=False), container("import signal; signal.pause()", "stubborn", stopTimeout=2)
    register("report", container(f"print({LOG_LINE!r}); exit({exit_code})"), *sidecars)
    ctl("schedule set nightly report --when @yearly")
    ctl("schedule run nightly")


contains(ctl("notify list"), "Nobody is notified")
mail = check_mail_security()
slack, pager, webhook, heartbeat = Endpoint(), Endpoint(), Endpoint(), Endpoint()
ctl(f"notify add heartbeat {heartbeat.url}")
ctl(f"notify add mail smtp://{mail.address} {ADDRESSES} --replace")
ctl("notify add Slack -", f"\ufeff{slack.url}\r\n")
ctl(f"notify add pagerduty {'a' * 32} --events-url {pager.url}")
verifier = Webhook(json.loads(ctl(f"notify add webhook {webhook.url} -o json"))["signingKey"])
ctl("setting set console-url https://ops.shop.example/console/")
contains(ctl("notify silence night*"), "Check the spelling")

run_job(7)
eventually_contains("ctl notify list", "silenced")
assert all(inbox.empty() for inbox in (mail, slack, pager, webhook))
slack.status = 503
ctl("notify unsilence night*")
eventually_contains("ctl status", "503")
slack.status = 200
assert "hunter2" not in ctl("notify list -o json") + ctl("status") + ctl("audit -o json")

text = json.loads(slack.next().body)["text"]
contains(text, "Scheduled job nightly failed", "größe ''' &lt;!channel&gt;", "<https://ops.shop.example/console/#/")
message = mail.next()
assert (message["Subject"], message["To"]) == ("[DEGRADED] Scheduled job nightly failed", "ops@shop.example"), message
contains(message.get_content(), "code 7", LOG_LINE, "ctl schedule run nightly")
trigger = json.loads(pager.next().body)
assert (trigger["event_action"], trigger["routing_key"]) == ("trigger", "a" * 32), trigger
request = webhook.next()
assert verifier.verify(request.body, dict(request.headers))["logLines"] == [LOG_LINE]

run_job(0)
contains(slack.next().body, b"RESOLVED")
contains(mail.next()["Subject"], "[RESOLVED]")
resolve = json.loads(pager.next().body)
assert (resolve["event_action"], resolve["dedup_key"]) == ("resolve", trigger["dedup_key"]), resolve
assert json.loads(webhook.next().body)["status"] == "resolved"
assert heartbeat.next().body == b""
assert all(inbox.empty() for inbox in (mail, slack, pager, webhook))
