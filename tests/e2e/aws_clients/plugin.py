"""What AWS's session plugin says and hears on its WebSocket, as far as one command needs it."""

import base64
import hashlib
import json
import os
import socket
import struct
import urllib.parse
import uuid

OUTPUT, SIZE, HANDSHAKE_REQUEST, HANDSHAKE_RESPONSE, HANDSHAKE_COMPLETE = 1, 3, 5, 6, 7


class Plugin:
    def __init__(self, session):
        url = urllib.parse.urlsplit(session["streamUrl"])
        self.socket = socket.create_connection((url.hostname, url.port), timeout=30)
        self.file = self.socket.makefile("rb")
        key = base64.b64encode(os.urandom(16)).decode()
        head = [
            f"GET {url.path}?{url.query} HTTP/1.1",
            f"Host: {url.netloc}",
            "Connection: Upgrade",
            "Upgrade: websocket",
            "Sec-WebSocket-Version: 13",
            f"Sec-WebSocket-Key: {key}",
        ]
        self.socket.sendall("\r\n".join([*head, "", ""]).encode())
        assert b" 101 " in self.file.readline()
        while self.file.readline().strip():
            pass
        self.sent = 0
        hello = {"MessageSchemaVersion": "1.0", "RequestId": str(uuid.uuid4()), "TokenValue": session["tokenValue"], "ClientId": "1"}
        # The plugin's first ping can overtake its token.
        self.frame(9, b"keepalive")
        assert self.next_frame() == (10, b"keepalive")
        self.frame(1, json.dumps(hello).encode())

    def frame(self, opcode, data):
        mask = os.urandom(4)
        length = bytes([0x80 | len(data)]) if len(data) < 126 else b"\xfe" + struct.pack(">H", len(data))
        masked = bytes(byte ^ mask[at % 4] for at, byte in enumerate(data))
        self.socket.sendall(bytes([0x80 | opcode]) + length + mask + masked)

    def next_frame(self):
        first, length = self.file.read(2)
        if length >= 126:
            length = int.from_bytes(self.file.read(2 if length == 126 else 8), "big")
        return first & 15, self.file.read(length)

    def message(self, kind, sequence, payload_type, payload):
        digest = hashlib.sha256(payload).digest()
        head = struct.pack(">I32sIQqQ16s32sII", 116, kind.ljust(32), 1, 0, sequence, 0, os.urandom(16), digest, payload_type, len(payload))
        self.frame(2, head + payload)

    def say(self, payload_type, payload):
        self.message(b"input_stream_data", self.sent, payload_type, payload)
        self.sent += 1

    def run(self, after_first_output=lambda: None):
        """Returns what the command has written, and what people are told at the end."""
        written = b""
        while True:
            opcode, data = self.next_frame()
            assert opcode == 2, (opcode, data)
            kind, payload = data[4:36].strip(b" \0"), data[120:]
            assert hashlib.sha256(payload).digest() == data[80:112]
            if kind == b"channel_closed":
                return written.decode(), json.loads(payload)["Output"]
            if kind != b"output_stream_data":
                continue
            (sequence,), (payload_type,) = struct.unpack(">q", data[48:56]), struct.unpack(">I", data[112:116])
            name = {"AcknowledgedMessageType": kind.decode(), "AcknowledgedMessageId": "1", "AcknowledgedMessageSequenceNumber": sequence}
            self.message(b"acknowledge", 0, 0, json.dumps({**name, "IsSequentialMessage": True}).encode())
            if payload_type == HANDSHAKE_REQUEST:
                asked = json.loads(payload)["RequestedClientActions"][0]
                assert asked["ActionParameters"]["SessionType"] == "Standard_Stream", asked
                self.say(HANDSHAKE_RESPONSE, json.dumps({"ClientVersion": "1.2.0.0", "ProcessedClientActions": [], "Errors": []}).encode())
                self.say(SIZE, b'{"cols": 4000, "rows": 24}')
            elif payload_type == OUTPUT:
                if not written:
                    after_first_output()
                written += payload
