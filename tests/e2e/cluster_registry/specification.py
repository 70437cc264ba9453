"""What the OCI distribution specification 1.1 says that a registry MUST do: a function for each of its sections."""
import hashlib
import json
import os
import re

from oci import CONFIG, INDEX, LAYER, MANIFEST, Registry, ctl, descriptor, digest, document

registry = Registry()
ask = registry.ask
ABSENT = digest(b"nobody has pushed this")


def artifact(name, **members):
    return {"config": registry.blob(name, b"{}", "application/vnd.example.config"), "layers": [], **members}


def is_pullable(answer, content):
    assert answer.headers["Docker-Content-Digest"] == digest(content)
    assert ask(200, "GET", answer.headers["Location"]).body == content


def pages(path):
    while path:
        answer = ask(200, "GET", path)
        yield json.loads(answer.body)
        path = "Link" in answer.headers and re.fullmatch('<(.+)>; rel="next"', answer.headers["Link"])[1]


def determining_support(_):
    ask(200, "GET", "/v2/")
    for stranger in Registry(user=None), Registry(password="wrong"), Registry(user="AKIA"):
        assert stranger.ask((401, "UNAUTHORIZED"), "GET", "/v2/").headers["WWW-Authenticate"].startswith("Basic ")


def names_and_tags(name):
    for fitting in "a.b_c__d---e/f0", "blobs/uploads/manifests/tags":
        ctl(f"repository create {fitting}")
        assert registry.push(fitting, "_" + "A.-" * 42 + "z", b"layer")["digest"] == registry.pull(fitting, "_" + "A.-" * 42 + "z")
    for unfit in "Upper", "a//b", "a___b", "-ab", "a/../b", "a" * 257:
        ask((400, "NAME_INVALID"), "GET", f"{unfit}/tags/list")
    for unfit in ".tag", "-tag", "a" * 129:
        ask(400, "PUT", f"{name}/manifests/{unfit}", document(MANIFEST, **artifact(name)))
        ask((404, "MANIFEST_UNKNOWN"), "GET", f"{name}/manifests/{unfit}")


def pulling_manifests(name):
    image = registry.push(name, "one", b"layer")
    for reference in "one", image["digest"]:
        assert digest(ask(200, "GET", f"{name}/manifests/{reference}").body) == image["digest"]
        for method in "GET", "HEAD":
            headers = ask(200, method, f"{name}/manifests/{reference}").headers
            found = {"mediaType": headers["Content-Type"], "digest": headers["Docker-Content-Digest"], "size": int(headers["Content-Length"])}
            assert found == image
    for reference in "other", ABSENT:
        ask((404, "MANIFEST_UNKNOWN"), "GET", f"{name}/manifests/{reference}")
        ask(404, "HEAD", f"{name}/manifests/{reference}")
    ask((404, "NAME_UNKNOWN"), "GET", "nowhere/manifests/one")


def sha512_digests(name):
    def sha512(content):
        return "sha512:" + hashlib.sha512(content).hexdigest()

    ask((400, "DIGEST_INVALID"), "POST", f"{name}/blobs/uploads/?digest={sha512(b'other')}", b"layer")
    pushed = ask(201, "POST", f"{name}/blobs/uploads/?digest={sha512(b'layer')}", b"layer")
    assert ask(200, "GET", pushed.headers["Location"]).body == b"layer"
    manifest = document(MANIFEST, **artifact(name, layers=[{"mediaType": LAYER, "size": 5, "digest": sha512(b"layer")}]))
    ask(400, "PUT", f"{name}/manifests/{sha512(b'other')}", manifest)
    ask(201, "PUT", f"{name}/manifests/{sha512(manifest)}", manifest)
    pulled = ask(200, "GET", f"{name}/manifests/{sha512(manifest)}")
    assert (pulled.body, pulled.headers["Docker-Content-Digest"]) == (manifest, sha512(manifest))


def pulling_blobs(name):
    for content in b"", os.urandom(700_000):
        path = f"{name}/blobs/{registry.blob(name, content)['digest']}"
        assert all(ask(200, "GET", path).body == content for _ in range(3))
        for method in "GET", "HEAD":
            headers = ask(200, method, path).headers
            assert (headers["Docker-Content-Digest"], headers["Content-Length"]) == (digest(content), str(len(content)))
    for wanted, first, last in ("5-300000", 5, 300_000), ("699000-", 699_000, 699_999), ("-3", 699_997, 699_999), ("0-9999999", 0, 699_999):
        answer = ask(206, "GET", path, Range=f"bytes={wanted}")
        assert (answer.body, answer.headers["Content-Range"]) == (content[first:last + 1], f"bytes {first}-{last}/700000")
    ask(416, "GET", path, Range="bytes=700000-")
    for absent in f"{name}/blobs/{ABSENT}", f"pulling_manifests/blobs/{digest(content)}":
        ask((404, "BLOB_UNKNOWN"), "GET", absent)
        ask(404, "HEAD", absent)


def post_then_put(name):
    location = registry.begin(name)
    assert re.search("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", location) and location != registry.begin(name)
    ask((400, "DIGEST_INVALID"), "PUT", location)
    is_pullable(ask(201, "PUT", f"{location}?digest={digest(b'whole')}", b"whole"), b"whole")
    ask((400, "DIGEST_INVALID"), "PUT", f"{registry.begin(name)}?digest={ABSENT}", b"other")
    ask((404, "NAME_UNKNOWN"), "POST", "nowhere/blobs/uploads/")


def single_post(name):
    is_pullable(ask(201, "POST", f"{name}/blobs/uploads/?digest={digest(b'single')}", b"single"), b"single")
    ask((400, "DIGEST_INVALID"), "POST", f"{name}/blobs/uploads/?digest={ABSENT}", b"other")
    ask(404, "HEAD", f"{name}/blobs/{ABSENT}")


def pushing_in_chunks(name):
    location = registry.begin(name)
    ask(416, "PATCH", location, b"abc", Content_Range="1-3")
    for chunk, place in (b"abc", "0-2"), (b"de", "3-4"):
        headers = ask(202, "PATCH", location, chunk, Content_Range=place).headers
        location = headers["Location"]
        assert headers["Range"] == f"0-{place[-1]}"
    for place in "3-4", "6-7", "bytes=5-6", "5-9", "6-5":
        ask((416, "BLOB_UPLOAD_INVALID"), "PATCH", location, b"fg", Content_Range=place)
    # The refusal comes in mid-body, and must still be heard.
    ask(416, "PATCH", location, bytes(20 << 20), Content_Range=f"1-{20 << 20}")
    ask(416, "PUT", f"{location}?digest={digest(b'abcdefg')}", b"fg", Content_Range="6-7")
    headers = ask(204, "GET", location).headers
    assert headers["Range"] == "0-4"
    ask((404, "BLOB_UPLOAD_UNKNOWN"), "GET", location.replace(name, "single_post"))
    is_pullable(ask(201, "PUT", f"{headers['Location']}?digest={digest(b'abcdefg')}", b"fg", Content_Range="5-6"), b"abcdefg")
    ask((404, "BLOB_UPLOAD_UNKNOWN"), "GET", location)

    location, pieces = registry.begin(name), [os.urandom(900_000) for _ in range(3)]
    ask(202, "PATCH", location, iter(pieces))
    is_pullable(ask(201, "PUT", f"{location}?digest={digest(b''.join(pieces))}"), b"".join(pieces))
    ask(204, "DELETE", location := registry.begin(name))
    ask((404, "BLOB_UPLOAD_UNKNOWN"), "PATCH", location, b"late")


def mounting(name):
    for source in "&from=nowhere", "&from=post_then_put", "":
        ask(204, "GET", ask(202, "POST", f"{name}/blobs/uploads/?mount={digest(b'single')}{source}").headers["Location"])
    is_pullable(ask(201, "POST", f"{name}/blobs/uploads/?mount={digest(b'single')}&from=single_post"), b"single")


def pushing_manifests(name):
    content = document(MANIFEST, **artifact(name, unknown="ä", annotations={"long": "x" * 4_000_000}))
    for reference in "tag", digest(content):
        is_pullable(ask(201, "PUT", f"{name}/manifests/{reference}", content, Content_Type=f"{MANIFEST}; charset=utf-8"), content)
    path, small = f"{name}/manifests/tag", document(MANIFEST, **artifact(name))
    ask(413, "PUT", path, content.ljust(4 * 2**20 + 1))
    ask((400, "DIGEST_INVALID"), "PUT", f"{name}/manifests/{ABSENT}", small)
    ask((404, "NAME_UNKNOWN"), "PUT", "nowhere/manifests/tag", small)
    ask((400, "MANIFEST_BLOB_UNKNOWN"), "PUT", path, document(MANIFEST, **artifact(name, layers=[descriptor(LAYER, b"single")])))
    ask((400, "MANIFEST_BLOB_UNKNOWN"), "PUT", path, document(INDEX, manifests=[descriptor(MANIFEST, small)]))
    ask((400, "MANIFEST_INVALID"), "PUT", path, small, Content_Type=INDEX)
    wrong_size = document(MANIFEST, config=descriptor(CONFIG, b"{}", size=3))
    for unfit in b"", b"[" * 100_000, b'{"schemaVersion": 1}', wrong_size, document(MANIFEST, **artifact(name, manifests=[])):
        ask((400, "MANIFEST_INVALID"), "PUT", path, unfit)
    assert ask(200, "GET", path).body == content


def pushing_with_subject(name):
    content = document(MANIFEST, **artifact(name, subject=descriptor(MANIFEST, b"comes later")))
    assert ask(201, "PUT", f"{name}/manifests/{digest(content)}", content).headers["OCI-Subject"] == digest(b"comes later")


def listing_tags(name):
    def listed(query):
        return [page["tags"] for page in pages(f"{name}/tags/list{query}")]

    assert list(pages(f"{name}/tags/list")) == [{"name": name, "tags": []}]
    for tag in "c", "B", "a", "D", "1":
        registry.put(name, tag, MANIFEST, **artifact(name))
    assert listed("") == listed("?n=5") == [["1", "a", "B", "c", "D"]]
    assert listed("?n=2") == [["1", "a"], ["B", "c"], ["D"]]
    assert listed("?n=0") == [[]]
    assert (listed("?last=B"), listed("?n=1&last=B")) == ([["c", "D"]], [["c"], ["D"]])
    ask((404, "NAME_UNKNOWN"), "GET", "nowhere/tags/list")
    assert name in [one for page in pages("_catalog?n=3") for one in page["repositories"]]


def listing_referrers(name):
    def listed(path):
        return {one["digest"]: one for page in pages(path) for one in page["manifests"]}

    subject = registry.push(name, "one", b"layer")
    path, typed = f"{name}/referrers/{subject['digest']}", {"artifactType": "application/vnd.example+json", "annotations": {"a": "b"}}
    for empty in path, f"{name}/referrers/{ABSENT}", f"nowhere/referrers/{ABSENT}":
        assert list(pages(empty)) == [{"schemaVersion": 2, "mediaType": INDEX, "manifests": []}]
    expected = [
        registry.put(name, None, MANIFEST, **artifact(name, subject=subject, **typed)) | typed,
        registry.put(name, None, INDEX, manifests=[], subject=subject, **typed) | typed,
        registry.put(name, None, MANIFEST, **artifact(name, subject=subject, artifactType="")) | {"artifactType": "application/vnd.example.config"},
        registry.put(name, None, INDEX, manifests=[], subject=subject),
    ]
    assert listed(path) == {one["digest"]: one for one in expected}
    filtered = f"{path}?artifactType={typed['artifactType']}"
    assert listed(filtered) == {one["digest"]: one for one in expected[:2]}
    assert ask(200, "GET", filtered).headers["OCI-Filters-Applied"] == "artifactType"
    headers = ask(200, "GET", path).headers
    assert headers["Content-Type"] == INDEX and "OCI-Filters-Applied" not in headers
    for letter in "xy":
        registry.put(name, None, INDEX, manifests=[], subject=subject, annotations={"long": letter * 2_200_000})
    assert sum(len(page["manifests"]) for page in pages(path)) == len(listed(path)) == 6 and "Link" in ask(200, "GET", path).headers
    ask(400, "GET", f"{name}/referrers/sha256:short")


def deleting(name):
    image, blob = registry.push(name, "one", b"layer")["digest"], f"{name}/blobs/{digest(b'layer')}"
    registry.push(name, "two", b"layer")
    ask(202, "DELETE", f"{name}/manifests/one")
    ask(404, "GET", f"{name}/manifests/one")
    ask((403, "DENIED"), "DELETE", blob)
    assert registry.pull(name, "two") == image
    ask(202, "DELETE", f"{name}/manifests/{image}")
    ask(202, "DELETE", blob)
    for path in f"{name}/manifests/two", f"{name}/manifests/{image}", f"nowhere/manifests/{image}", blob:
        ask(404, "GET", path)
        ask(404, "DELETE", path)
    registry.pull("pulling_manifests", "one")
    ask((405, "UNSUPPORTED"), "DELETE", f"{name}/tags/list")


def run():
    for section in (determining_support, names_and_tags, pulling_manifests, pulling_blobs, post_then_put, single_post, pushing_in_chunks,
                    mounting, pushing_manifests, pushing_with_subject, listing_tags, listing_referrers, sha512_digests, deleting):
        ctl(f"repository create {section.__name__}")
        section(section.__name__)
