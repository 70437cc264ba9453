"""An issuer of identities as GitHub is one for its workflows: it publishes its keys by HTTPS, and signs tokens with them.

It has the device flow too, whose token endpoint gives the answers of `tokens` one after the other.
"""

import base64
import http.server
import json
import os
import ssl
import subprocess
import threading
import time
import urllib.parse


def encoded(data):
    if not isinstance(data, bytes):
        data = json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*arguments, **more):
    return subprocess.run(["openssl", *arguments], check=True, capture_output=True, **more).stdout


class Issuer:
    """Its certificate is the one that the control plane was told to trust: `ISSUER` has its folder."""

    def __init__(self):
        folder = os.environ["ISSUER"]
        self.key = f"{folder}/key.pem"
        modulus = openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().strip().split("=")[1]
        public = {"kty": "RSA", "kid": "1", "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}
        documents, issuer = {}, self
        self.tokens, self.user_info = [], {}

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["content-length"])).decode())
                assert form["client_id"] and (self.path == "/device" or form["device_code"] == ["device code"]), form
                self.answer(documents.get(self.path) or issuer.tokens.pop(0))

            def do_GET(self):
                is_user_info = (self.path, self.headers["authorization"]) == ("/user", "Bearer access")
                self.answer(issuer.user_info if is_user_info else documents[self.path])

            def answer(self, document):
                body = json.dumps(document).encode()
                self.send_response(400 if "error" in document else 200)
                self.send_header("content-length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(f"{folder}/certificate.pem", self.key)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        self.url = f"https://localhost:{server.server_port}"
        documents["/.well-known/openid-configuration"] = {
            "issuer": self.url, "jwks_uri": f"{self.url}/keys", "userinfo_endpoint": f"{self.url}/user",
            "device_authorization_endpoint": f"{self.url}/device", "token_endpoint": f"{self.url}/token",
        }
        documents["/device"] = {"device_code": "device code", "user_code": "ABCD", "verification_uri": self.url, "interval": 1}
        documents["/keys"] = {"keys": [public]}
        threading.Thread(target=server.serve_forever, daemon=True).start()

    def token(self, **claims):
        head = {"alg": "RS256", "kid": "1"}
        claims = {"iss": self.url, "aud": "sts.amazonaws.com", "exp": int(time.time()) + 300, **claims}
        signed = f"{encoded(head)}.{encoded(claims)}"
        signature = openssl("dgst", "-sha256", "-sign", self.key, input=signed.encode())
        return f"{signed}.{encoded(signature)}"
