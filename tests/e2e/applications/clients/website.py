"""Sends requests to the application's site."""

import contextlib
import http.client
import os
import ssl

# The site's certificate is not from a public authority.
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.check_hostname = False
tls.verify_mode = ssl.CERT_NONE


def fetch(method, path, **options):
    """Returns the response and its body. Each request has its own connection, and is never retried."""
    with contextlib.closing(http.client.HTTPSConnection(os.environ["DOMAIN"], context=tls)) as connection:
        connection.request(method, path, **options)
        response = connection.getresponse()
        return response, response.read()
