"""`windlass hello`: run the example that ships with the package on the local cluster."""

import asyncio
import re
import shlex
import time
from collections.abc import Callable, Sequence
from functools import partial
from importlib import resources

import click
import yaml

from windlass.apimachinery.types import Obj
from windlass.apis.resources import PODS
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.datadir import DataDir
from windlass.cli.options import data_dir_option
from windlass.client import Client, load_kubeconfig
from windlass.client.manifests import apply_manifests, raise_for_failures
from windlass.client.rollout import wait_until_ready
from windlass.config.interpreter import OWN_PYTHON
from windlass.errors import ConfigError, WindlassError
from windlass.plugin.hostfs.privileges import Ability, can
from windlass_cluster.api import read_nodes
from windlass_cluster.cluster import Cluster
from windlass_cluster.commands.images import store_or_warn
from windlass_cluster.doctor.degradations import is_unisolated
from windlass_cluster.images.busybox import ARCHITECTURE, ensure_busybox, other_nodes, usable_nodes

MANIFEST = resources.files("windlass_cluster.commands") / "hello.yaml"
PORT = 8080
ROLLOUT_SECONDS = 300
RESPONSE_SECONDS = 60
PYTHON_SERVER = """\
import os
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer

class Greeter(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{os.environ['GREETING']}, this is {os.environ['POD']}\\n".encode())

server = ThreadingTCPServer(("127.0.0.1", 0), Greeter)
print(f"port={server.server_address[1]}", flush=True)
server.serve_forever()
"""
"""Plain processes share the machine's ports, so each takes a free one and logs it for `_query_process`."""
NEXT_STEPS = """
Next steps:
  export KUBECONFIG={kubeconfig}
  windlass apply -f FILE --wait     # or any Kubernetes client, such as kubectl get pods -o wide
  windlass delete deployment/hello configmap/hello
  windlass down
"""


@click.command()
@data_dir_option
def hello(data_dir: DataDir) -> None:
    """Deploy three example web servers on the local cluster and print their responses.

    The image is built from this machine's static busybox, so no registry is needed. On a node that does not
    isolate containers, the servers are Python processes that listen on 127.0.0.1.
    """
    cluster = Cluster.load(data_dir)
    nodes = [] if cluster is None or cluster.joined else read_nodes(cluster, data_dir)
    if cluster is None or not nodes:
        raise ConfigError(f"no cluster is running in {data_dir.root}; start one with `windlass up`")
    as_processes = is_unisolated(cluster, nodes)
    if cluster.runtime != "hollow" and not as_processes:
        store_copy = partial(store_or_warn, data_dir=data_dir)
        ensure_busybox(cluster.server, admin_context(data_dir), usable_nodes(nodes), store_copy)
    kubeconfig = data_dir.kubeconfig("admin")
    manifest = _manifest_for_processes(cluster.node_name) if as_processes else _manifest_for_containers(nodes)
    asyncio.run(_deploy(cluster, data_dir, manifest, as_processes=as_processes))
    click.echo(NEXT_STEPS.format(kubeconfig=shlex.quote(str(kubeconfig))))


def _manifest_for_containers(nodes: Sequence[Obj]) -> bytes:
    """Return the example, which stays on the nodes that can run this machine's busybox."""
    if not other_nodes(nodes):
        return MANIFEST.read_bytes()
    config_map, deployment = yaml.safe_load_all(MANIFEST.read_bytes())
    deployment["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/arch": ARCHITECTURE}
    return yaml.safe_dump_all([config_map, deployment]).encode()


def _manifest_for_processes(node: str) -> bytes:
    """Return the example for a node without isolation, where Python is the only program that is sure to exist."""
    config_map, deployment = yaml.safe_load_all(MANIFEST.read_bytes())
    pod = deployment["spec"]["template"]["spec"]
    pod["nodeSelector"] = {"kubernetes.io/hostname": node}
    (container,) = pod["containers"]
    container["image"] = "host"
    container["command"] = [OWN_PYTHON, "-I", "-c"]
    container["args"] = [PYTHON_SERVER]
    container["env"].append({"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}})
    del container["ports"]
    return yaml.safe_dump_all([config_map, deployment]).encode()


async def _deploy(cluster: Cluster, data_dir: DataDir, manifest: bytes, *, as_processes: bool) -> None:
    async with Client(load_kubeconfig(data_dir.kubeconfig("admin"))) as client:
        results = await apply_manifests(client, {MANIFEST.name: manifest}, namespace="default", force=True)
        raise_for_failures(results)
        await wait_until_ready(client, results, timeout_seconds=ROLLOUT_SECONDS, report=click.echo)
        if as_processes:
            click.echo(await _responses(client, partial(_query_process, cluster, data_dir)), nl=False)
        elif cluster.has_pod_network and can(Ability.POD_NETWORK):
            click.echo(await _responses(client, _query_container), nl=False)
        else:
            click.echo("The pods of this cluster have no network, so they are not queried")


async def _responses(client: Client, query: Callable[[Obj], str]) -> str:
    """Query every pod. After a restart the pods' status is briefly stale, so each attempt lists them again."""
    deadline = time.monotonic() + RESPONSE_SECONDS
    while True:
        pods = (await client.list(PODS, "default", label_selector="app=hello"))["items"]
        current = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
        pages = [await asyncio.to_thread(query, pod) for pod in current]
        if pages and all(pages):
            return "".join(pages)
        if time.monotonic() > deadline:
            raise WindlassError("not every pod of the Deployment hello responds; run `windlass doctor`")
        await asyncio.sleep(0.5)


def _query_container(pod: Obj) -> str:
    address = pod["status"].get("podIP")
    if not address:
        return ""
    host = f"[{address}]" if ":" in address else address
    return _get(f"http://{host}:{PORT}", address)


def _query_process(cluster: Cluster, data_dir: DataDir, pod: Obj) -> str:
    path = f"/api/v1/namespaces/default/pods/{pod['metadata']['name']}/log"
    _, log = fetch(cluster.server, path, admin_context(data_dir))
    found = re.search(rb"^port=(\d+)$", log, re.MULTILINE)
    if found is None:
        return ""
    address = f"127.0.0.1:{int(found[1])}"
    return _get(f"http://{address}", address)


def _get(url: str, label: str) -> str:
    """Return a pod's page after a label, or '' if it does not respond."""
    code, body = fetch(url, "/", None)
    return f"{label}: {body.decode(errors='replace')}" if code == 200 else ""
