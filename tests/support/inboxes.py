"""A mail server and a webhook on the loopback interface, which keep what they receive."""

import email
import email.policy
import json
import threading
from socketserver import StreamRequestHandler, ThreadingTCPServer

from tests.support.threaded_servers import QuietHandler


class _Inbox(ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True

    def __init__(self, handler, port, host="127.0.0.1"):
        super().__init__((host, port), handler)
        self.address = "{}:{}".format(*self.server_address)
        self.received = []

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class _Smtp(StreamRequestHandler):
    def handle(self):
        self.wfile.write(b"220 ready\r\n")
        for line in self.rfile:
            if line.upper().startswith(b"DATA"):
                self.wfile.write(b"354 go on\r\n")
                data = b"".join(iter(self.rfile.readline, b".\r\n"))
                self.server.received.append(email.message_from_bytes(data, policy=email.policy.default))
            self.wfile.write(b"550 unknown\r\n" if line.upper().startswith(b"RCPT TO:<UNKNOWN@") else b"250 ok\r\n")


class MailServer(_Inbox):
    """Rejects the recipient `unknown`."""

    def __init__(self, port=0):
        super().__init__(_Smtp, port)
        self.url = f"mailto://{self.address}?from=windlass@example.org&to=ops@example.org"


class _Http(QuietHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.server.status == 200:
            self.server.received.append(json.loads(body) if body else {"path": self.path})
        self.send_response(self.server.status)
        self.end_headers()

    def do_GET(self):
        self.do_POST()


class Webhook(_Inbox):
    """Responds with `status`."""

    def __init__(self, port=0, host="127.0.0.1"):
        super().__init__(_Http, port, host)
        self.url, self.status = f"json://{self.address}/t0ken", 200
