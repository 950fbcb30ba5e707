"""Starts the two control planes on loopback. Both sync every write to disk, and neither runs a node."""

import os
import secrets
import shutil
import socket
import ssl
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from http.client import HTTPSConnection
from pathlib import Path

from servers import HERE, HOST, WINDLASS, Process, api_server, free_port

from harness.client import ControlPlane
from windlass.cli.local.api import admin_context
from windlass.testing.zookeeper import Ensemble

INSTALLED = HERE.parent / "build/reference/kubernetes/bin"
ZOOKEEPER_HEAP_MB = 2048
WITHOUT_NODE_LIFECYCLE = '[plugins]\ndisabled = ["controllers/nodelifecycle", "controllers/tainteviction"]\n'
SELF_SIGN = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bench -keyout key.pem -out cert.pem"
KUBECONFIG = """\
clusters: [{{name: bench, cluster: {{server: "{url}", insecure-skip-tls-verify: true}}}}]
users: [{{name: bench, user: {{token: "{token}"}}}}]
contexts: [{{name: bench, context: {{cluster: bench, user: bench}}}}]
current-context: bench
"""


@contextmanager
def _store_url(store):
    if store != "zookeeper":
        yield store
        return
    with tempfile.TemporaryDirectory(prefix="zookeeper-bench-") as name:
        ensemble = Ensemble(Path(name), 1, heap_mb=ZOOKEEPER_HEAP_MB)
        ensemble.start()
        try:
            yield f"zookeeper://{ensemble.hosts}/bench"
        finally:
            ensemble.stop()


def program_of(checkout):
    """Return the `windlass` command of another checkout."""
    return (checkout.absolute() / ".venv/bin/python", "-m", "windlass.cli")


@contextmanager
def windlass(store, *, expects_heartbeats=False, program=WINDLASS, manager_program=None):
    """Run an API server and a manager. `store` is a store's URL, or `zookeeper` for a new ZooKeeper server."""
    with _store_url(store) as url, api_server(url, program) as (server, data_dir, port):
        config = data_dir.root / "bench.toml"
        config.write_text("" if expects_heartbeats else WITHOUT_NODE_LIFECYCLE)
        command = [
            *(manager_program or program),
            "manager",
            "--kubeconfig",
            data_dir.kubeconfig("manager"),
            "--port",
            0,
            "--config",
            config,
        ]
        with Process("manager", command, data_dir.root) as manager:
            yield ControlPlane("Windlass", port, admin_context(data_dir), "", [server, manager])


def find_program(name):
    folders = [os.environ.get("KUBE_BIN"), str(INSTALLED)]
    if not shutil.which("kube-controller-manager", path=folders[0] or ""):
        folders.reverse()  # $KUBE_BIN has only the newer API server of the comparisons
    path = os.pathsep.join(filter(None, (*folders, os.environ["PATH"])))
    if found := shutil.which(name, path=path):
        return found
    raise SystemExit(f"{name} is not in $KUBE_BIN or on the PATH. `.ci/setup reference` installs it.")


def _kubernetes_commands(port, etcd_port):
    client = f"http://{HOST}:{etcd_port}"
    peer = f"http://{HOST}:{free_port()}"
    # Without this, the client-side rate limits would decide the result.
    unthrottled = (
        "--kubeconfig=kubeconfig --secure-port=0 --leader-elect=false --kube-api-qps=5000 --kube-api-burst=5000"
    )
    return {
        "etcd": (
            f"--data-dir=etcd --listen-client-urls={client} --advertise-client-urls={client} --listen-peer-urls={peer} "
            f"--initial-advertise-peer-urls={peer} --initial-cluster=default={peer} --quota-backend-bytes={8 << 30}"
        ),
        "kube-apiserver": (
            f"--etcd-servers={client} --bind-address={HOST} --advertise-address={HOST} --secure-port={port} "
            "--tls-cert-file=cert.pem --tls-private-key-file=key.pem "
            "--endpoint-reconciler-type=none --token-auth-file=tokens.csv --authorization-mode=Node,RBAC "
            "--service-cluster-ip-range=10.96.0.0/12 --service-account-key-file=key.pem "
            "--service-account-signing-key-file=key.pem --service-account-issuer=https://kubernetes.default.svc"
        ),
        "kube-controller-manager": (
            f"{unthrottled} --service-account-private-key-file=key.pem "
            "--controllers=*,-node-lifecycle-controller,-taint-eviction-controller"
        ),
        "kube-scheduler": unthrottled,
    }


def _is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def _is_ready(port, tls, token):
    connection = HTTPSConnection(HOST, port, context=tls, timeout=30)
    try:
        connection.request("GET", "/readyz", headers={"Authorization": f"Bearer {token}"})
        return connection.getresponse().status == 200
    except OSError:
        return False
    finally:
        connection.close()


@contextmanager
def kubernetes():
    """Run etcd, kube-apiserver, kube-controller-manager and kube-scheduler."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kubernetes-bench-")))
        port = free_port()
        etcd_port = free_port()
        token = secrets.token_hex(16)
        processes = []
        subprocess.run(SELF_SIGN.split(), cwd=directory, check=True, capture_output=True)
        (directory / "tokens.csv").write_text(f"{token},admin,,system:masters\n")
        (directory / "kubeconfig").write_text(KUBECONFIG.format(url=f"https://{HOST}:{port}", token=token))
        tls = ssl.create_default_context()
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE  # the certificate is self-signed
        for name, options in _kubernetes_commands(port, etcd_port).items():
            processes.append(stack.enter_context(Process(name, [find_program(name), *options.split()], directory)))
            if name == "etcd":  # kube-apiserver would wait a second after a refused connection
                processes[-1].wait_until(lambda: _is_listening(etcd_port))
            elif name == "kube-apiserver":
                processes[-1].wait_until(lambda: _is_ready(port, tls, token))
        yield ControlPlane("Kubernetes", port, tls, token, processes)
