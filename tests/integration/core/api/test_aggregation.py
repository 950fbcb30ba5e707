"""API aggregation by an unmodified kubectl: a server in Python serves a group version of its own behind the API server (C029)."""

import base64
import json
import os
import ssl
import subprocess
import threading
from http.server import ThreadingHTTPServer

import pytest

from tests.support.threaded_servers import QuietHandler
from tests.support.waiting import wait_until
from windlass.auth.pki import CertificateAuthority, CertificateRequest

PATIENCE = 60
GROUP_VERSION = "sweets.example.org/v1"
ROOT = f"/apis/{GROUP_VERSION}"
CONES = f"{ROOT}/namespaces/default/cones"
SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
DISCOVERY = "application/json;v=v2;g=apidiscovery.k8s.io;as=APIGroupDiscoveryList"
RESOURCES = [
    {"name": "cones", "singularName": "cone", "namespaced": True, "kind": "Cone", "shortNames": ["co"],
     "verbs": ["create", "delete", "get", "list", "watch"]},
    {"name": "cones/status", "singularName": "", "namespaced": True, "kind": "Cone", "verbs": ["get"]},
]  # fmt: skip
SCHEMA = {
    "type": "object", "description": "Cone holds ice.", "x-kubernetes-group-version-kind": [{"group": "sweets.example.org", "kind": "Cone", "version": "v1"}],
    "properties": {"flavour": {"type": "string", "description": "What it tastes of."}},
}  # fmt: skip
DOCUMENTS = {
    ROOT: {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": GROUP_VERSION, "resources": RESOURCES},
    "/openapi/v3": {"paths": {ROOT[1:]: {"serverRelativeURL": f"/openapi/v3{ROOT}?hash=1"}}},
    f"/openapi/v3{ROOT}": {
        "openapi": "3.0.0", "info": {"title": "Sweets", "version": "1"}, "components": {"schemas": {"org.example.Cone": SCHEMA}},
        "paths": {CONES.replace("default", "{namespace}"): {"get": {"x-kubernetes-group-version-kind": SCHEMA["x-kubernetes-group-version-kind"][0]}}},
    },
}  # fmt: skip


class Sweets(ThreadingHTTPServer):
    """Serves cones to whom the front proxy speaks for, and remembers who that was."""

    daemon_threads = True

    def __init__(self, authority, proxy_ca):
        super().__init__(("127.0.0.1", 0), Handler)
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cadata=proxy_ca)
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_cert_chain(*authority.issue("sweets", CertificateRequest("sweets", hosts=("sweets.default.svc",))))
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.cones, self.asked, self.changed = {}, [], threading.Condition()

    def handle_error(self, request, client_address):
        """Connections end as they like."""


class Handler(QuietHandler):
    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        path, _, query = self.path.partition("?")
        cones = self.server.cones
        if path in DOCUMENTS:
            return self.answer(200, DOCUMENTS[path])
        self.remember()
        if "watch=" in query:
            return self.watch()
        if path in (CONES, f"{ROOT}/cones"):
            meta = {"resourceVersion": "1"}
            return self.answer(
                200, {"kind": "ConeList", "apiVersion": GROUP_VERSION, "metadata": meta, "items": list(cones.values())}
            )
        name = path.rpartition("/")[2]
        missing = {
            "kind": "Status",
            "apiVersion": "v1",
            "status": "Failure",
            "reason": "NotFound",
            "code": 404,
            "message": f"no cone {name}",
        }
        return self.answer(200, cones[name]) if name in cones else self.answer(404, missing)

    def do_POST(self):
        self.remember()
        cone = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        with self.server.changed:
            self.server.cones[cone["metadata"]["name"]] = cone
            self.server.changed.notify_all()
        self.answer(201, cone)

    def do_DELETE(self):
        self.remember()
        self.answer(200, self.server.cones.pop(self.path.partition("?")[0].rpartition("/")[2]))

    def watch(self):
        """Tell of each cone as it is made."""
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        told = set()
        with self.server.changed:
            while self.server.changed.wait_for(lambda: self.server.cones.keys() - told, PATIENCE):
                for name in self.server.cones.keys() - told:
                    self.wfile.write(json.dumps({"type": "ADDED", "object": self.server.cones[name]}).encode() + b"\n")
                    told.add(name)

    def remember(self):
        subject = dict(pair for part in self.connection.getpeercert()["subject"] for pair in part)
        groups = self.headers.get_all("X-Remote-Group")
        self.server.asked.append(
            (subject["commonName"], self.headers["X-Remote-User"], groups, self.headers["Authorization"])
        )


def api_service(name, port, **spec):
    group = f"{name}.example.org"
    service = {"namespace": "default", "name": name, "port": port}
    return {
        "apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": f"v1.{group}"},
        "spec": {"group": group, "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 1, "service": service, **spec},
    }  # fmt: skip


@pytest.fixture(scope="module")
def sweets(api, tmp_path_factory):
    """The server, and its APIService by way of a Service that names this machine."""
    settings = api.request(
        "GET", "/api/v1/namespaces/kube-system/configmaps/extension-apiserver-authentication"
    ).expect(200)["data"]
    assert json.loads(settings["requestheader-allowed-names"]) == ["front-proxy-client"]
    assert settings["client-ca-file"] == (api.data_dir.pki / "ca.crt").read_text()
    authority = CertificateAuthority(tmp_path_factory.mktemp("sweets"))
    server = Sweets(authority, settings["requestheader-client-ca-file"])
    threading.Thread(target=server.serve_forever, daemon=True).start()
    spec = {"type": "ExternalName", "externalName": "localhost"}
    api.request("POST", "/api/v1/namespaces/default/services", {"metadata": {"name": "sweets"}, "spec": spec}).expect(
        201
    )
    bundle = base64.b64encode(authority.certificate_path.read_bytes()).decode()
    api.request("POST", SERVICES, api_service("sweets", server.server_port, caBundle=bundle)).expect(201)
    yield server
    server.shutdown()
    server.server_close()


@pytest.fixture
def kubectl(api, tmp_path):
    environment = {**os.environ, "KUBECONFIG": str(api.data_dir.kubeconfig("admin")), "HOME": str(tmp_path)}

    def call(*arguments, check=True, text=None):
        done = subprocess.run(
            ["kubectl", *arguments],
            env=environment,
            capture_output=True,
            text=True,
            check=False,
            timeout=PATIENCE,
            input=text,
        )
        assert not check or done.returncode == 0, done.stderr
        return done.stdout if check else done.stdout + done.stderr

    return call


def cone(name):
    return {
        "apiVersion": GROUP_VERSION,
        "kind": "Cone",
        "metadata": {"name": name, "namespace": "default"},
        "flavour": "lemon",
    }


@pytest.mark.kubectl
def test_a_group_of_another_server(api, sweets, kubectl):
    """C029"""
    kubectl("wait", "--for=condition=Available", "--timeout=60s", "apiservice/v1.sweets.example.org")
    assert kubectl("get", "apiservices").split()[:7] == [
        "NAME", "SERVICE", "AVAILABLE", "AGE", "v1.sweets.example.org", "default/sweets", "True",
    ]  # fmt: skip
    assert f"cones co {GROUP_VERSION} true Cone" in " ".join(kubectl("api-resources").split())
    kubectl("create", "-f", "-", text=json.dumps(cone("one")))
    assert kubectl("get", "co").split()[::2] == ["NAME", "one"]
    assert kubectl("get", "cones/one", "--as=ann", "--as-group=system:masters", "-o", "jsonpath={.flavour}") == "lemon"
    assert sweets.asked[-1] == ("front-proxy-client", "ann", ["system:masters", "system:authenticated"], None)
    assert "What it tastes of." in kubectl("explain", "cones")
    kubectl("delete", "cones/one", "--wait=false")
    assert "no cone one" in kubectl("get", "cones/one", check=False)


def test_a_watch_is_passed_on_as_it_comes(api, sweets):
    wait_until(lambda: reason(api, "sweets")["status"] == "True")
    watch = api.watch(CONES)
    for name in ("two", "three"):
        api.request("POST", CONES, cone(name)).expect(201)
        assert watch.next() == {"type": "ADDED", "object": cone(name)}
    watch.close()


def reason(api, name):
    """Wait until the server has been looked at; return the condition."""
    found = wait_until(
        lambda: api.request("GET", f"{SERVICES}/v1.{name}.example.org").expect(200).get("status"), PATIENCE
    )
    return found["conditions"][0]


@pytest.mark.kubectl
def test_an_unavailable_server_affects_no_other_group(api, sweets, kubectl):
    """C029"""
    ports = [{"port": 443}]
    api.request(
        "POST", "/api/v1/namespaces/default/services", {"metadata": {"name": "empty"}, "spec": {"ports": ports}}
    ).expect(201)
    spec = {"type": "ExternalName", "externalName": "localhost"}
    api.request(
        "POST", "/api/v1/namespaces/default/services", {"metadata": {"name": "untrusted"}, "spec": spec}
    ).expect(201)
    ours = base64.b64encode((api.data_dir.pki / "ca.crt").read_bytes()).decode()
    cases = {
        "absent": (443, "ServiceNotFound"),
        "empty": (443, "MissingEndpoints"),
        "untrusted": (sweets.server_port, "FailedDiscoveryCheck"),
    }
    for name, (port, _) in cases.items():
        api.request("POST", SERVICES, api_service(name, port, caBundle=ours)).expect(201)
    for name, (_, expected) in cases.items():
        wait_until(lambda name=name, expected=expected: reason(api, name)["reason"] == expected)
        assert reason(api, name)["status"] == "False"
        refused = api.request("GET", f"/apis/{name}.example.org/v1/things").expect(503)
        assert (refused["reason"], expected in refused["message"]) == ("ServiceUnavailable", True)
    listed = api.request("GET", "/apis", headers={"Accept": DISCOVERY}).expect(200)["items"]
    fresh = {item["metadata"]["name"]: item["versions"][0]["freshness"] for item in listed}
    assert {name for name, state in fresh.items() if state == "Stale"} == {f"{name}.example.org" for name in cases}
    assert "service/kubernetes" in kubectl("get", "all")
    assert "deployments" in kubectl("api-resources", check=False)
    for name in cases:
        api.request("DELETE", f"{SERVICES}/v1.{name}.example.org").expect(200)
    assert "absent" not in kubectl("api-versions")
