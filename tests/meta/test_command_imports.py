"""Imports take most of an everyday command's time, so each has a budget of modules.

Only Windlass's own are counted, because those of Python and click differ between their versions. Of the others, the
costly ones are forbidden. Raise a budget only for a module that the command runs; otherwise import it where it is used.
"""

import json
import os
import re
import subprocess
import sys
from functools import cache
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from tests.support.threaded_servers import in_thread

# The command line: the budget, and what it may import beyond `LIBRARIES` or despite `COSTLY`.
COMMANDS = {
    "get pods": (84, ""),
    "get pod/web -o yaml": (89, ""),
    "logs web": (98, ""),
    "logs deployment/web": (102, "tempfile"),
    "logs -f done": (101, "asyncio concurrent.futures logging subprocess"),
    "exec web -- true": (94, ""),
    "apply -f pod.json": (81, ""),
    "apply -f pod.json --wait": (91, ""),
    "diff -f pod.json": (93, ""),
    "create secret generic db --from-literal=a=b": (91, ""),
    "delete pod web --no-wait": (97, ""),
    "delete -f pod.json": (97, ""),
    "describe deployment/web": (97, ""),
    "rollout history deployment/web": (107, ""),
    "rollout restart deployment/web": (107, ""),
    "rollout status deployment/web": (107, ""),
    "scale deployment/web --replicas 1": (87, ""),
    "top pods": (92, ""),
}
LIBRARIES = {"click", "httptools", "orjson", "yaml"}
COSTLY = "asyncio concurrent.futures ctypes email http.client importlib.metadata logging subprocess tempfile tomllib"
"""Parts of the standard library."""
PROGRAM = """\
import atexit, sys
at_start = set(sys.modules)
atexit.register(lambda: print("", *(name for name in sys.modules if name not in at_start), sep="\\nimported "))
from windlass.cli.main import main
main()
"""
KUBECONFIG = """\
clusters:
- name: local
  cluster:
    server: {server}
users:
- name: admin
  user:
    token: secret
contexts:
- name: local
  context:
    cluster: local
    user: admin
current-context: local
"""


def discovery(group, kind, subresource):
    resource = {"resource": f"{kind.lower()}s", "responseKind": {"kind": kind}, "scope": "Namespaced"}
    resource["subresources"] = [{"subresource": subresource}]
    return {"items": [{"metadata": {"name": group}, "versions": [{"version": "v1", "resources": [resource]}]}]}


METADATA = {"name": "web", "namespace": "default", "uid": "1", "generation": 1}
RUNNING = {"name": "main", "containerID": "a", "restartCount": 0, "state": {"running": {}}}
POD = {"apiVersion": "v1", "kind": "Pod", "metadata": METADATA, "spec": {"containers": [{"name": "main"}]}}
POD["status"] = {"phase": "Running", "containerStatuses": [RUNNING]}
DEPLOYMENT = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": METADATA, "status": {"observedGeneration": 1}}
DEPLOYMENT["spec"] = {"replicas": 0, "selector": {"matchLabels": {"app": "web"}}, "template": {"spec": POD["spec"]}}
USAGE = {"metadata": METADATA, "containers": [{"name": "main", "usage": {"cpu": "1m", "memory": "1Mi"}}]}
RESPONSES = {
    "/api": discovery("", "Pod", "log"),
    "/apis": discovery("apps", "Deployment", "scale"),
    "/api/v1/namespaces/default/pods": {"kind": "PodList", "items": [POD]},
    "/api/v1/namespaces/default/pods/web": POD,
    "/api/v1/namespaces/default/pods/done": {**POD, "status": {"phase": "Succeeded"}},
    "/apis/apps/v1/namespaces/default/deployments/web": DEPLOYMENT,
    "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods": {"kind": "PodMetricsList", "items": [USAGE]},
}
EXEC_FRAMES = b'\x82\x15\x03{"status":"Success"}' + b"\x88\x02\x03\xe8"
"""A command's Status, and a normal close."""


class CannedServer(BaseHTTPRequestHandler):
    def respond(self):
        if "Upgrade" in self.headers:
            self.wfile.write(b"HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n" + EXEC_FRAMES)
            return
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        empty = {
            "kind": "List",
            "metadata": {"resourceVersion": "1"},
            "items": [],
            "results": [],
            "problems": [],
            "pending": [],
            "skipped": [],
            "simulated": False,
        }
        path, _, query = self.path.partition("?")
        response = empty if "fieldSelector" in query else RESPONSES.get(path, empty)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(response).encode() + b"\n")

    do_GET = do_POST = do_PATCH = do_DELETE = respond  # noqa: N815


@pytest.fixture(scope="module")
def server():
    with in_thread(HTTPServer(("127.0.0.1", 0), CannedServer)) as running:
        yield f"http://127.0.0.1:{running.server_port}"


@pytest.fixture(scope="module")
def imports_of(server, tmp_path_factory):
    """Return the modules that a successful run of a command line imports."""
    directory = tmp_path_factory.mktemp("commands")
    (directory / "kubeconfig").write_text(KUBECONFIG.format(server=server))
    (directory / "pod.json").write_text(json.dumps(POD))

    @cache
    def run(line):
        command = [sys.executable, "-P", "-c", PROGRAM, "--kubeconfig", "kubeconfig", *line.split()]
        variables = {**os.environ, "WINDLASS_DATA_DIR": str(directory)}
        done = subprocess.run(
            command, cwd=directory, env=variables, capture_output=True, text=True, timeout=120, check=False
        )
        assert done.returncode == 0, done.stderr
        return set(re.findall(r"^imported (.+)$", done.stdout, re.MULTILINE))

    return run


@pytest.mark.parametrize("line", COMMANDS)
def test_a_command_stays_within_its_budget(imports_of, line):
    budget, allowed = COMMANDS[line]
    modules = imports_of(line)
    own = sorted(name for name in modules if name.startswith("windlass"))
    packages = {name.partition(".")[0] for name in modules.difference(own)}
    # Compiled libraries add modules such as `_cython_3_1_0` and `cython_runtime`.
    libraries = {name for name in packages - sys.stdlib_module_names if not name.startswith(("_", "cython"))}
    costly = (libraries - LIBRARIES) | modules.intersection(COSTLY.split())
    assert costly <= set(allowed.split())
    assert 0 < len(own) <= budget, own
