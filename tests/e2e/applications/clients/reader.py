"""Reads the WordPress site's home page, and uploads files. It installs WordPress if the site asks for that."""

from urllib.parse import urlencode

from operations import serve
from website import fetch

INSTALLER = "/wp-admin/install.php"
ADMINISTRATOR = {"user_name": "admin", "admin_email": "admin@shop.example", "admin_password": "correct-horse", "admin_password2": "correct-horse"}

# The content of each uploaded file, by path.
uploads = {}


def install():
    form = urlencode({"weblog_title": "Blog", **ADMINISTRATOR})
    fetch("POST", f"{INSTALLER}?step=2", body=form, headers={"Content-Type": "application/x-www-form-urlencoded"})


def page(attempt):
    response, body = fetch("GET", f"/?attempt={attempt}")
    if response.getheader("Location", "").endswith(INSTALLER):
        install()

    assert response.status == 200, f"status {response.status}"
    assert b"Hello world!" in body, "the page lacks its post"
    return response.getheader("X-Version")


def upload(attempt):
    response, body = fetch("POST", f"/wp-admin/admin-post.php?action=upload&attempt={attempt}", body=attempt)
    assert response.status == 200, f"status {response.status}"
    uploads[body.decode()] = attempt

    # The first file was uploaded before the release.
    for path in (next(iter(uploads)), body.decode()):
        download, content = fetch("GET", path)
        assert download.status == 200, f"status {download.status} for an uploaded file"
        assert content.decode() == uploads[path], "an uploaded file has changed"
    return response.getheader("X-Version")


serve({"page": page, "upload": upload})
