"""The examples of the guides to resources, networking and security."""

import os
import shutil
import subprocess

import pytest

from tests.support.cdi import write_nvidia
from tests.support.cluster import WORKLOADS, Cluster
from tests.support.containers import import_busybox
from tests.support.csi_driver import CsiTestDriver
from tests.support.manual import Shell
from tests.support.pebble import run_pebble
from tests.support.remote_storage import cleaned_up, mounted_share
from tests.support.waiting import wait_until
from windlass.testing.netns import private_network

pytestmark = [pytest.mark.long, pytest.mark.root, pytest.mark.busybox]
ADDRESS = "192.0.2.10"
CONFIG = """
[plugins.config.windlass-storage-csi]
kubelet_dir = "{root}/kubelet"
[plugins.config.windlass-devices-kubelet]
kubelet_dir = "{root}/kubelet"
[plugins.config.windlass-devices-cdi]
directories = ["{root}/cdi"]
"""


def with_kubectl():
    """Return the replacement for a page that needs kubectl, which a `Shell` does not find."""
    return {"$ kubectl wait": "$ kubectl wait --timeout=120s", "$ kubectl": f"$ {shutil.which('kubectl')}"}


def failing(command):
    """Return the replacement for a command that must fail."""
    return {f"$ {command}\n": f"$ if {command}; then exit 1; fi\n"}


def settings(machine, section):
    """Return the replacement that adds a page's section to the settings that keep the cluster in its folder."""
    header = f"[plugins.config.{section}]"
    return {header: CONFIG.format(root=machine.data_dir.parent) + header}


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    """A cluster with the default ports, on a machine of its own that has a LAN address."""
    root = tmp_path_factory.mktemp("guides")
    (root / "windlass.toml").write_text(CONFIG.format(root=root))
    (root / "kubelet/plugins_registry").mkdir(parents=True)
    data_dir = root / "data"
    paths = {"HOME": root, "WINDLASS_DATA_DIR": data_dir, "KUBECONFIG": data_dir / "admin.kubeconfig"}
    environment = {**os.environ, **{name: str(path) for name, path in paths.items()}}
    options = ["--node-ip", ADDRESS, "--config", str(root / "windlass.toml")]
    cluster = Cluster(data_dir, 6443, environment, runtime="process", extra=options)
    with private_network():
        for command in ("link add eth0 type bridge", f"address add {ADDRESS}/24 dev eth0", "link set eth0 up"):
            subprocess.run(["ip", *command.split()], check=True)
        try:
            cluster.up()
            import_busybox(cluster)
            cluster.wait_untainted()
            yield cluster
        finally:
            cluster.down("--purge", "--grace", "0")


@pytest.fixture
def shell(machine, tmp_path):
    yield Shell(machine.environment, tmp_path, with_kubectl())
    for kind in ("ingresses", *WORKLOADS):
        machine.request("DELETE", f"{machine.api.path(kind, 'default')}?gracePeriodSeconds=0")


@pytest.fixture
def simulated(windlass_cluster_factory, tmp_path):
    """A shell for two simulated nodes with eight CPUs each."""
    cluster = windlass_cluster_factory(nodes=2)
    paths = {"HOME": tmp_path, "WINDLASS_DATA_DIR": tmp_path / "none", "KUBECONFIG": cluster.kubeconfig}
    return Shell({**os.environ, **{name: str(path) for name, path in paths.items()}}, tmp_path, with_kubectl())


def test_scheduling(simulated):
    simulated.follow_example("manifests/scheduling.md")
    simulated.follow("manifests/scheduling.md", "Explaining a placement")
    simulated.follow("manifests/scheduling.md", "Priorities")


def test_queues(simulated):
    simulated.follow_example("python/queues.md")


def test_storage(shell):
    shell.follow_example("manifests/storage.md")
    shell.follow("manifests/storage.md", "Snapshots and clones")


def test_remote_storage(shell, tmp_path):
    with cleaned_up(tmp_path):
        shell.replacements = {"/mnt/shared": str(mounted_share(tmp_path / "shared", 2 << 30))}
        shell.follow_example("manifests/storage.md#remote-storage")


def test_networks(shell):
    shell.follow_example("manifests/networks.md")


def test_resizing(shell):
    shell.follow_example("manifests/scheduling.md#resizing-a-running-pod")


def test_load_balancers(shell):
    shell.varying = (r"(?<=8000:)\d+",)
    shell.follow_example("manifests/networks.md#services-of-type-loadbalancer")


def test_user_namespaces(shell):
    shell.varying = (r"\b1\d{9}\b",)
    shell.follow_example("operate/security.md#user-namespaces")


def test_gpus(machine, shell, tmp_path):
    write_nvidia(machine.data_dir.parent / "cdi", tmp_path)
    machine.wait(lambda: machine.get("node", "node1")["status"]["allocatable"].get("nvidia.com/gpu") == "2")
    shell.follow_example("python/gpus.md")


def test_csi(machine, shell, tmp_path):
    name, volumes = "nas.example.com", tmp_path / "volumes"
    (volumes / "photos-1").mkdir(parents=True)
    (volumes / "photos-1/beach.jpg").touch()
    described = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": name}}
    machine.create("", {**described, "spec": {"attachRequired": False}})
    driver = CsiTestDriver(name, machine.data_dir.parent / "kubelet", volumes).start()
    try:
        machine.wait(lambda: name in str([node["spec"] for node in machine.get("csinodes")["items"]]))
        shell.varying = (r"(\w+\.windlass\.dev,)*nas\.example\.com(,\w+\.windlass\.dev)*",)  # `loop` may be missing
        shell.follow_example("manifests/storage.md#csi-drivers")
        shell.run("windlass delete pod gallery --now")  # only the driver can unmount its volume
    finally:
        driver.stop()


def test_security(shell):
    shell.replacements |= failing("windlass apply -n guests -f host-files.yaml")
    shell.follow_example("operate/security.md")


def test_access_control(shell):
    shell.replacements |= failing("windlass get secrets -n kube-system --kubeconfig ann.kubeconfig")
    shell.follow_example("operate/access_control.md")
    shell.follow("operate/access_control.md", "Let a CI job create namespaces")
    namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: pr-12, annotations: {windlass.dev/ttl: 1s}}}"
    shell.run(f"windlass apply -f - --kubeconfig ci.kubeconfig <<< '{namespace}'")
    wait_until(lambda: "pr-12" not in shell.run("windlass get namespaces"), timeout=120, interval=2)
    shell.follow("operate/access_control.md", "Replace a lost or expired kubeconfig")
    shell.follow("operate/access_control.md", "Remove a user")


@pytest.mark.nginx
@pytest.mark.pebble
def test_ingress_and_certificates(machine, shell, tmp_path):
    shell.follow_example("manifests/ingress.md")
    with run_pebble(tmp_path / "pebble", 80) as pebble:
        (tmp_path / "root.pem").write_text(pebble.root())
        shell.replacements |= {
            **settings(machine, "windlass-network-acme"),
            '"https://acme-v02.api.letsencrypt.org/directory"': f'"{pebble.directory}"\nca_file = "{pebble.ca_file}"',
            "$ curl": "$ curl --cacert root.pem --resolve shop.example.com:443:127.0.0.1",
        }
        shell.follow_example("manifests/ingress.md#automatic-certificates")


def test_audit(machine, shell, tmp_path):
    shell.replacements |= {**settings(machine, "windlass-audit"), "/var/log/windlass": str(tmp_path)}
    shell.follow_example("operate/security.md#audit-log")
