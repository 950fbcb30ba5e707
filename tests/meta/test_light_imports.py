"""What a process does not use it does not import: every megabyte counts four times in an idle cluster."""

import json
import socket
import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

HEAVY = "docker requests pyroute2 aiohttp numpy kazoo falcon uvicorn cryptography rich grpclib proto windlass_runtime.docker.driver"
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
CASES = {
    "plugins": (
        "from windlass.plugin.loading.manager import PluginManager, hookspecs; m = PluginManager(); m.load(); m.drivers(hookspecs.register_runtimes)",
        f"{HEAVY} windlass_admission.registrations windlass.plugin.interfaces.cluster_view windlass.kinds windlass.plugin.interfaces.runtime windlass_hostagent.command",
    ),
    "apiserver": (
        "import windlass.apiserver.worker",
        "docker requests pyroute2 aiohttp numpy kazoo cryptography rich re2 wsproto windlass_kinds.cel",
    ),
    "in-process client": (
        "from windlass.client import Client, InProcessTransport; import windlass_api.manifests.handler",
        "aiohttp yarl",
    ),
    "supervisor": ("import windlass_cluster.processes.supervisor", f"{HEAVY} asyncio ssl logging click"),
    "arbiter": ("import windlass.apiserver.server", f"{HEAVY} structlog windlass.apiserver.app"),
    "manager": ("import windlass.manager.main", "docker requests pyroute2 kazoo falcon uvicorn cryptography rich"),
    "hostagent": ("import windlass_hostagent.main", "docker requests pyroute2 numpy kazoo cryptography rich"),
    "status": (
        "import click; from windlass.cli.main import cli; cli.get_command(click.Context(cli), 'status')",
        "docker aiohttp kazoo yaml structlog prometheus_client marshmallow",
    ),
    "help": (
        "import click; from windlass.cli.main import cli; cli.get_help(click.Context(cli))",
        f"{HEAVY} yaml structlog prometheus_client marshmallow windlass.cli.commands.apply",
    ),
    "get": (
        "import windlass.cli.commands.get, windlass.client.kubeconfig",
        f"{HEAVY} structlog prometheus_client marshmallow windlass.plugin.loading.manager",
    ),
    "describe": ("import windlass_cli.commands.describe", f"{HEAVY} asyncio marshmallow"),
    "command": ("import windlass.cli.main", HEAVY),
}


@pytest.mark.parametrize("name", CASES)
def test_nothing_heavy_is_imported(name):
    program, heavy = CASES[name]
    program += f"; import sys; print([name for name in {heavy.split()} if name in sys.modules])"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    assert done.stdout == "[]\n", done.stderr


def test_get_pods_imports_no_event_loop_or_hook(tmp_path):
    """It runs up to its first request, for which the port is closed."""
    heavy = f"{HEAVY} asyncio logging pluggy tomllib ctypes decimal marshmallow importlib.metadata subprocess"
    report = f"import atexit, sys; atexit.register(lambda: print(sys.modules.keys() & {heavy.split()}))"
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        server = f"https://127.0.0.1:{closed.getsockname()[1]}"
        kubeconfig = tmp_path / "kubeconfig"
        kubeconfig.write_text(KUBECONFIG.format(server=server))
        command = [sys.executable, "-P", "-c", f"{report}; from windlass.cli.main import main; main()"]
        arguments = ["get", "pods", "--kubeconfig", kubeconfig, "--data-dir", tmp_path]
        done = subprocess.run([*command, *arguments], capture_output=True, text=True, check=False)
    assert "connection refused" in done.stderr
    assert done.stdout == "set()\n"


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
    "/apis/apps/v1/namespaces/default/deployments/web": DEPLOYMENT,
    "/apis/metrics.k8s.io/v1beta1/namespaces/default/pods": {"kind": "PodMetricsList", "items": [USAGE]},
}


class CannedServer(BaseHTTPRequestHandler):
    def respond(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        empty = {
            "kind": "List",
            "items": [],
            "results": [],
            "problems": [],
            "pending": [],
            "skipped": [],
            "simulated": False,
        }
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(RESPONSES.get(self.path.partition("?")[0], empty)).encode() + b"\n")

    do_GET = do_POST = do_PATCH = do_DELETE = respond  # noqa: N815


@pytest.fixture(scope="module")
def server():
    with HTTPServer(("127.0.0.1", 0), CannedServer) as running:
        threading.Thread(target=running.serve_forever, args=[0.01]).start()
        yield f"http://127.0.0.1:{running.server_port}"
        running.shutdown()


@pytest.mark.parametrize(
    "arguments",
    [
        "apply -f pod.json --wait",
        "create secret generic db --from-literal=a=b",
        "delete pod web --no-wait",
        "delete -f pod.json",
        "describe deployment/web",
        "logs web",
        "logs deployment/web",
        "rollout history deployment/web",
        "rollout restart deployment/web",
        "rollout status deployment/web",
        "scale deployment/web --replicas 1",
        "top pods",
    ],
)
def test_an_everyday_command_runs_without_aiohttp_or_schemas(server, tmp_path, arguments):
    heavy = f"{HEAVY} pluggy marshmallow windlass_kinds windlass.objects"
    report = f"import atexit, sys; atexit.register(lambda: print(sys.modules.keys() & {heavy.split()}))"
    (tmp_path / "kubeconfig").write_text(KUBECONFIG.format(server=server))
    (tmp_path / "pod.json").write_text(json.dumps(POD))
    command = [sys.executable, "-P", "-c", f"{report}; from windlass.cli.main import main; main()", *arguments.split()]
    options = ["--kubeconfig", "kubeconfig", "--data-dir", tmp_path]
    done = subprocess.run([*command, *options], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout.splitlines()[-1]) == (0, "set()"), done.stderr
