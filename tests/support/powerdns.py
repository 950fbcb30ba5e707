"""A server on loopback with the part of PowerDNS's HTTP API that reads and changes one zone."""

import json
from contextlib import contextmanager
from http.server import HTTPServer

from tests.support.threaded_servers import QuietHandler, in_thread

API_KEY = "powerdns-api-key"
APEX = "example.test."


class _Handler(QuietHandler):
    def do_GET(self):
        if self._is_accepted():
            self._respond(200, {"kind": "Native", "rrsets": list(self.server.rrsets.values())})

    def do_PATCH(self):
        if not self._is_accepted():
            return
        for rrset in self.body["rrsets"]:
            if not self._is_valid(rrset):
                self._respond(422, {"error": "invalid RRset"})
                return
            self.server.rrsets.pop((rrset["name"], rrset["type"]), None)
            if rrset.pop("changetype") == "REPLACE" and rrset["records"]:
                self.server.rrsets[rrset["name"], rrset["type"]] = rrset
        self._respond(200, {})

    def _is_valid(self, rrset):
        ending = {"TXT": '"', "CNAME": "."}.get(rrset["type"], "")
        types = {kind for name, kind in self.server.rrsets if name == rrset["name"]} | {rrset["type"]}
        is_alone = "CNAME" not in types or len(types) == 1
        return is_alone and all(record["content"].endswith(ending) for record in rrset["records"])

    def _is_accepted(self):
        self.body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        self.server.seen_headers.append(dict(self.headers))
        status = self.server.failure if self.headers["X-API-Key"] == API_KEY else 401
        if status:
            self._respond(status, {})
        return not status

    def _respond(self, status, body):
        self.reply(status, json.dumps(body).encode(), {"Retry-After": "120"} if status == 429 else {})


@contextmanager
def run_powerdns():
    """Yield the server. It has `url` and `rrsets`, and responds with the status `failure` while that is set."""
    with in_thread(HTTPServer(("127.0.0.1", 0), _Handler)) as server:
        server.url = f"http://127.0.0.1:{server.server_port}"
        servers = [{"content": "ns1.example.test.", "disabled": False}]
        server.rrsets = {(APEX, "NS"): {"name": APEX, "type": "NS", "ttl": 300, "records": servers}}
        server.failure = 0
        server.seen_headers = []
        yield server
