"""Images that may not start: for their findings, or for want of a signature."""
import base64
import gzip
import json
import os
import pathlib

import oci
from oci import ADDRESS, INDEX, MANIFEST, PLATFORM, Registry, busybox, ctl, eventually, layer, once, refused, run, told

registry = Registry()
UNSIGNED = "no key of its repository has signed it"


def debian(version):
    status = f"Package: libdemo1\nStatus: install ok installed\nSource: demo\nVersion: {version}\n"
    return layer({"etc/os-release": b'ID=debian\nVERSION_ID="12"\n', "var/lib/dpkg/status": status.encode()})


def advise(fixed):
    affected = {"package": {"ecosystem": "Debian:12", "name": "demo"}, "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": fixed}]}]}
    severity = {"type": "CVSS_V3", "score": "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"}
    pathlib.Path("osv.json").write_text(json.dumps({"id": "TEST-1", "summary": "\x1b[2J", "severity": [severity], "affected": [affected]}))
    ctl("registry import-advisories osv.json")


def scans():
    from ecr import ecr

    def findings(tag):
        found = ecr.describe_image_scan_findings(repositoryName="shop", imageId={"imageTag": tag})
        return found.get("imageScanFindings", {}).get("findingSeverityCounts")

    ctl("repository create shop --scan-on-push")
    registry.push("shop", "old", busybox(), debian("1.0-1"))
    registry.push("shop", "new", busybox(), debian("1.0-1"), debian("1.0-2"))
    registry.push("shop", "bare", busybox())
    registry.push("shop", "broken", gzip.compress(busybox(), 1)[:50_000])
    refused("image scan shop:old", "no advisories for Debian:12")
    refused("image scan shop:broken", "cannot be scanned")
    advise("1.0-2")
    eventually("the scans", lambda: (findings("old"), findings("new")) == ({"CRITICAL": 1}, {}))
    page = ctl(f"image scan {ADDRESS}/shop:old")
    assert page.splitlines()[1].split()[:5] == ["CRITICAL", "TEST-1", "demo", "1.0-1", "1.0-2"] and "\x1b" not in page, page
    refused("image scan shop:old --fail-on high", "has findings")
    ctl("image scan shop:new --fail-on low")

    once(f"{ADDRESS}/shop:old")
    ctl("registry update --refuse-findings critical")
    once(f"{ADDRESS}/shop:old", "1 CRITICAL")
    once(f"{ADDRESS}/shop:bare")
    oci.register("shop", f"{ADDRESS}/shop:new")
    ctl("service create shop --task-definition shop --desired-count 1 --wait")
    advise("1.0-3")
    eventually("a new scan", lambda: findings("new") == {"CRITICAL": 1})
    ctl("service update shop --desired-count 2")
    eventually("another task of a service that runs", lambda: told("service describe shop")["services"][0]["runningCount"] == 2)


def unsigned(tag):
    """Pushes an index, whose signature is to count for its image."""
    image = registry.push("signed", None, busybox(), layer({"tag": tag.encode()}))
    return registry.put("signed", tag, INDEX, manifests=[image | {"platform": PLATFORM}])


def signatures():
    """OpenSSL signs as cosign does."""
    def sign(key, message):
        return base64.b64encode(run("openssl", "dgst", "-sha256", "-sign", key, given=message)).decode()

    def attach(tag, signature, **more):
        registry.put("signed", tag, MANIFEST, config=registry.blob("signed", b"{}", "application/vnd.oci.empty.v1+json"), layers=[signature], **more)

    def by_tag(key, image, about):
        payload = json.dumps({"critical": {"image": {"docker-manifest-digest": about["digest"]}}}).encode()
        annotations = {"dev.cosignproject.cosign/signature": sign(key, payload)}
        signature = registry.blob("signed", payload, "application/vnd.dev.cosign.simplesigning.v1+json", annotations=annotations)
        attach(image["digest"].replace(":", "-") + ".sig", signature)

    def by_bundle(key, image, about, predicate="https://sigstore.dev/cosign/sign/v1"):
        kind, payload = "application/vnd.in-toto+json", json.dumps({"subject": [{"digest": {"sha256": about["digest"][7:]}}], "predicateType": predicate})
        signature = sign(key, f"DSSEv1 {len(kind)} {kind} {len(payload)} {payload}".encode())
        bundle = {"dsseEnvelope": {"payloadType": kind, "payload": base64.b64encode(payload.encode()).decode(), "signatures": [{"sig": signature}]}}
        attach(None, registry.blob("signed", json.dumps(bundle).encode(), "application/vnd.dev.sigstore.bundle.v0.3+json"), subject=image)

    for key, kind in ("ec", "EC -pkeyopt group:P-256"), ("rsa", "RSA"), ("other", "EC -pkeyopt group:P-256"):
        run(*f"openssl genpkey -out {key} -algorithm {kind}".split())
        run(*f"openssl pkey -in {key} -pubout -out {key}.pub".split())
    refused("repository create signed --signing-key ec", "public keys in PEM")
    ctl("repository create signed --signing-key ec.pub --signing-key rsa.pub")
    one, two = unsigned("one"), unsigned("two")
    by_bundle("ec", one, one, "https://spdx.dev/Document")
    for wrongly in by_tag, by_bundle:
        wrongly("other", one, one)
        wrongly("ec", two, one)
    for tag, image, rightly, key in ("one", one, by_tag, "ec"), ("two", two, by_bundle, "rsa"):
        once(f"{ADDRESS}/signed:{tag}", UNSIGNED)
        rightly(key, image, image)
        once(f"{ADDRESS}/signed:{tag}")


def cosign():
    pathlib.Path("authority.pem").write_text(oci.LOGIN["authority"])
    os.environ.update(COSIGN_PASSWORD="", SSL_CERT_FILE=os.path.abspath("authority.pem"))
    run("cosign", "generate-key-pair")
    run("cosign", "login", "--username", "AWS", "--password-stdin", ADDRESS, given=oci.LOGIN["password"].encode())
    ctl("repository create signed --signing-key cosign.pub")
    for bundle in "true", "false":
        image = unsigned(bundle)["digest"]
        once(f"{ADDRESS}/signed:{bundle}", UNSIGNED)
        offline = ["--use-signing-config=false", "--tlog-upload=false", f"--new-bundle-format={bundle}"]
        run("cosign", "sign", "--yes", "--key", "cosign.key", *offline, f"{ADDRESS}/signed@{image}")
        once(f"{ADDRESS}/signed:{bundle}")
