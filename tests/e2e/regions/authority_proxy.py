"""Adds rate limits and renewal information to Pebble, whose version in Debian 12 has neither.

    authority_proxy.py PORT PEBBLE_PORT FOLDER

If FOLDER/limit exists, new orders are rejected for that many seconds. FOLDER/window has the start of the renewal window, in the format of
RFC 3339. FOLDER/requests lists the orders and the requests for renewal information.
"""

import base64
import http.client
import http.server
import json
import ssl
import sys
from datetime import datetime, timedelta
from pathlib import Path

PORT, PEBBLE, FOLDER = int(sys.argv[1]), int(sys.argv[2]), Path(sys.argv[3])


def log(line):
    with open(FOLDER / "requests", "a") as file:
        print(line, file=file)


class Handler(http.server.BaseHTTPRequestHandler):
    def respond(self):
        body = self.rfile.read(int(self.headers["content-length"] or 0))
        if self.path.startswith("/renewal/"):
            log(f"information {self.path.removeprefix('/renewal/')}")
            start = datetime.fromisoformat((FOLDER / "window").read_text().strip())
            window = {"start": start.isoformat(), "end": (start + timedelta(seconds=1)).isoformat()}
            return self.reply(200, [], json.dumps({"suggestedWindow": window}).encode())

        if self.path == "/order-plz":
            payload = json.loads(base64.urlsafe_b64decode(json.loads(body)["payload"] + "=="))
            log(f"order {payload.get('replaces')}")
            if (FOLDER / "limit").exists():
                problem = {"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many certificates"}
                return self.reply(429, [("Retry-After", (FOLDER / "limit").read_text().strip())], json.dumps(problem).encode())

        # Pebble builds its URLs from the Host header, so they lead here.
        pebble = http.client.HTTPSConnection("127.0.0.1", PEBBLE, context=ssl.create_default_context(cafile=FOLDER / "pebble-ca.pem"))
        pebble.request(self.command, self.path, body, dict(self.headers))
        response = pebble.getresponse()
        content = response.read()
        if self.path == "/dir":
            content = json.dumps(json.loads(content) | {"renewalInfo": f"https://127.0.0.1:{PORT}/renewal"}).encode()
        if self.path == "/order-plz" and response.status == 201 and "replaces" in payload:
            content = json.dumps(json.loads(content) | {"replaces": payload["replaces"]}).encode()
        headers = [header for header in response.getheaders() if header[0].lower() not in ("content-length", "transfer-encoding")]
        return self.reply(response.status, headers, content)

    def reply(self, status, headers, content):
        self.send_response(status)
        for header in [*headers, ("Content-Length", len(content))]:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_POST = respond


context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain(FOLDER / "pebble.pem", FOLDER / "pebble.key")
server = http.server.ThreadingHTTPServer(("127.0.0.1", PORT), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
server.serve_forever()
