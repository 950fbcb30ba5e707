"""The two servers: Windlass in this process, and a kube-apiserver that exists already or is started here."""

import asyncio
import os
import secrets
import shutil
import ssl
import subprocess
import tempfile
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from windlass.client.asgi import InProcessTransport
from windlass.client.kubeconfig import load_kubeconfig
from windlass.client.messages import HttpRequest
from windlass.client.transport import HttpTransport
from windlass.errors import RequestTimeoutError, UnavailableError
from windlass.testing.cluster import ApiFaults, ClusterOptions
from windlass.testing.cluster.identities import Identities
from windlass.testing.cluster.parts import ClusterParts
from windlass.testing.cluster.serving import listening_socket, served
from windlass.testing.ports import free_ports
from windlass.version import KUBERNETES_LEVEL, KUBERNETES_MINOR, KUBERNETES_RELEASE

HOST = "127.0.0.1"
START_SECONDS = 180
INSTALLED = Path(__file__).parents[2] / "build/reference/kubernetes/bin"


@asynccontextmanager
async def windlass():
    """Yield a transport to an API server with no controllers, like the reference."""
    options = ClusterOptions(nodes=0, controllers=(), scheduler=False)
    with tempfile.TemporaryDirectory() as directory, closing(listening_socket(HOST)) as listener:
        parts = ClusterParts(Path(directory), options, ApiFaults(), listener)
        async with served(parts._app, listener, Identities(Path(directory)).pki):
            yield InProcessTransport(parts._app, user="admin", groups=("system:masters",))


def _program(name):
    """Return a program of a whole cluster. $KUBE_BIN may have only a newer API server, which is not mixed in."""
    folders = [os.environ.get("KUBE_BIN"), str(INSTALLED)]
    if not shutil.which("kube-controller-manager", path=folders[0] or ""):
        folders.reverse()
    path = os.pathsep.join(filter(None, (*folders, os.environ["PATH"])))
    if found := shutil.which(name, path=path):
        return found
    raise SystemExit(f"{name} is not in $KUBE_BIN or on the PATH. `make test-reference` installs it.")


def api_server():
    """Return a kube-apiserver of the version that Windlass serves."""
    program = shutil.which("kube-apiserver", path=os.environ.get("KUBE_BIN", "")) or _program("kube-apiserver")
    version = subprocess.check_output([program, "--version"], text=True).strip()
    if int(version.split(".")[1]) < KUBERNETES_MINOR:
        raise SystemExit(
            f"This comparison needs kube-apiserver {KUBERNETES_LEVEL}, but {program} is {version}. Put the one from "
            f"the server binaries of Kubernetes {KUBERNETES_RELEASE} into a directory, and set KUBE_BIN to it."
        )
    return program


def _commands(directory, token, ports, program):
    key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )
    (directory / "key.pem").write_bytes(key)
    (directory / "tokens.csv").write_text(f"{token},admin,,system:masters\n")
    client, peer = (f"http://{HOST}:{port}" for port in ports[1:])
    etcd = (
        f"--data-dir=etcd --listen-client-urls={client} --advertise-client-urls={client} --listen-peer-urls={peer} "
        f"--initial-advertise-peer-urls={peer} --initial-cluster=default={peer}"
    )
    apiserver = (
        f"--etcd-servers={client} --bind-address={HOST} --advertise-address={HOST} --secure-port={ports[0]} --cert-dir=. "
        "--endpoint-reconciler-type=none --token-auth-file=tokens.csv --authorization-mode=Node,RBAC --allow-privileged "
        "--service-cluster-ip-range=10.96.0.0/12 --service-account-key-file=key.pem --service-account-signing-key-file=key.pem "
        "--service-account-issuer=https://kubernetes.default.svc.cluster.local --enable-admission-plugins=NodeRestriction"
    )
    return [_program("etcd"), *etcd.split()], [program or api_server(), *apiserver.split()]


async def _wait_ready(transport, processes, log):
    for _ in range(START_SECONDS * 5):
        if any(process.poll() is not None for process in processes):
            break
        with suppress(UnavailableError, RequestTimeoutError):
            if (await transport.request(HttpRequest("GET", "/readyz"))).status == 200:
                return
        await asyncio.sleep(0.2)
    raise SystemExit(f"the reference did not start:\n{log.read_text()[-2000:]}")


@asynccontextmanager
async def reference(kubeconfig=None, *, program=None):
    """Yield a transport to the server of a kubeconfig, or else to a new kube-apiserver on loopback.

    Pass `program` if other programs of Kubernetes use the server, so that all have one version.
    """
    with ExitStack() as stack:
        if kubeconfig:
            transport = load_kubeconfig(kubeconfig)
        else:
            directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
            token, ports, processes = secrets.token_hex(16), free_ports(3), []
            log = stack.enter_context((directory / "log").open("w"))
            for command in _commands(directory, token, ports, program):
                processes.append(stack.enter_context(subprocess.Popen(command, cwd=directory, stdout=log, stderr=log)))
                stack.callback(processes[-1].kill)
            context = ssl.create_default_context()
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE  # it signs its own certificate
            transport = HttpTransport(f"https://{HOST}:{ports[0]}", context, token)
        try:
            if not kubeconfig:
                await _wait_ready(transport, processes, directory / "log")
            yield transport
        finally:
            await transport.close()
