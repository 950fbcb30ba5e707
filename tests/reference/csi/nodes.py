"""The nodes of the comparison. By default, none touches the machine's own /var/lib/kubelet."""

import os
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.reference.csi.scenario import DRIVERS
from tests.reference.node import images, real_node
from tests.reference.node.nodes import import_images
from tests.support.cluster import Cluster
from tests.support.waiting import wait_until
from windlass.testing.netns import private_network

REPOSITORY = Path(__file__).parents[3]
PROGRAMS = sorted({"/usr", "/lib", "/lib64", str(REPOSITORY), sys.prefix, sys.base_prefix})
"""The drivers' container has only busybox, so it gets Python and its libraries from the machine."""
CONFIG = """
[plugins.config]
windlass-storage-csi.kubelet_dir = "{kubelet_dir}"
windlass-devices-kubelet.kubelet_dir = "{kubelet_dir}"
windlass-devices-cdi.directories = ["{cdi_dir}"]
"""


def driver_command(node, pause_seconds=0):
    drivers = (f"{name}={capabilities}" for name, capabilities in DRIVERS.items())
    arguments = ["-m", "tests.support.csi_driver", str(node.kubelet_dir), str(node.data), str(pause_seconds), *drivers]
    return ["env", f"PYTHONPATH={REPOSITORY}", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", sys.executable, *arguments]


class KubeletNode:
    """A real kubelet. The drivers are a process in its mount namespace, which needs no image and no privileged container."""

    image, kubelet_dir = images.BUSYBOX, Path("/var/lib/kubelet")

    def __init__(self, directory, node):
        self.data, self.kubeconfig, self._node = directory / "volumes", directory / "admin.kubeconfig", node
        self.data.mkdir()
        self.host_dir = directory / "private/kubelet"
        """Where `kubelet_dir` is outside the node's mount namespace."""

    def start_drivers(self):
        inside = ["nsenter", "--mount", f"--target={self._node._processes['containerd'].pid}"]
        # When several drivers leave at once, the kubelet's updates of the CSINode conflict, and it gives up.
        self._node._start("drivers", *inside, *driver_command(self, pause_seconds=1.5))

    def stop_drivers(self):
        self._node._processes["drivers"].terminate()
        self._node._processes["drivers"].wait()

    def stop_agent(self):
        self._node._processes["kubelet"].kill()
        self._node._processes["kubelet"].wait()

    def start_agent(self):
        self._node._start("kubelet", *self._node._processes["kubelet"].args)


@contextmanager
def kubelet_node():
    with private_network(), tempfile.TemporaryDirectory(prefix="csi-") as temporary, ExitStack() as stack:
        subprocess.run(["sh", "-ec", real_node.NETWORK], check=True)
        node = real_node._Node(Path(temporary), stack, stock=False)
        node.write_credentials()
        node.write_configuration(stack.enter_context(real_node._cgroup_root()), os.devnull)
        node.start_control_plane()
        node.start_node()
        yield KubeletNode(Path(temporary), node)


class WindlassNode:
    """A Windlass node. The drivers are a DaemonSet with the mounts that published manifests have."""

    image = images.BUSYBOX

    def __init__(self, directory, environment, runtime, kubelet_dir):
        self.data, self.kubelet_dir = directory / "volumes", kubelet_dir
        self.data.mkdir()
        config = directory / "windlass.toml"
        self.host_dir, self.cdi_dir = kubelet_dir, directory / "cdi"
        config.write_text(CONFIG.format(kubelet_dir=kubelet_dir, cdi_dir=self.cdi_dir))
        self.cluster = Cluster(directory / "data", 6443, environment, runtime=runtime, extra=["--config", str(config)])
        self.kubeconfig = self.cluster.data_dir / "admin.kubeconfig"

    def start_drivers(self):
        both_ways = {"mountPropagation": "Bidirectional"}
        paths = [
            (self.kubelet_dir / "plugins_registry", "Directory", {}),
            (self.kubelet_dir / "plugins", "Directory", both_ways),
            (self.kubelet_dir / "pods", "DirectoryOrCreate", both_ways),
            (self.data, "Directory", {}),
            ("/dev", "Directory", {}),
            *((path, "Directory", {"readOnly": True}) for path in PROGRAMS if Path(path).exists()),
        ]
        container = {
            "name": "driver",
            "image": self.image,
            "command": driver_command(self),
            "securityContext": {"privileged": True},
            "volumeMounts": [{"name": f"v{i}", "mountPath": str(one[0]), **one[2]} for i, one in enumerate(paths)],
        }
        volumes = [{"name": f"v{i}", "hostPath": {"path": str(one[0]), "type": one[1]}} for i, one in enumerate(paths)]
        spec = {"priorityClassName": "system-node-critical", "containers": [container], "volumes": volumes}
        labels = {"app": "drivers"}
        daemons = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
        body = {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "drivers"}, "spec": daemons}
        self.cluster.create("kube-system", body)

    def stop_drivers(self):
        self.cluster.request("DELETE", self.cluster.api.path("daemonsets", "kube-system", "drivers"))
        wait_until(lambda: not self.cluster.get("pods", "-n", "kube-system", "-l", "app=drivers")["items"], 120)

    def stop_agent(self):
        self.cluster.kill("hostagent")

    def start_agent(self):
        self.cluster.up()


@contextmanager
def windlass_node(runtime, kubelet_dir=None):
    """Run Windlass. The runtime `docker` uses the machine's daemon, which must be able to start privileged containers."""
    with private_network(), tempfile.TemporaryDirectory(prefix="csi-") as temporary, ExitStack() as stack:
        directory, environment = Path(temporary), {**os.environ, "WINDLASS_LOG_ROOT": f"{temporary}/log"}
        node = WindlassNode(directory, environment, runtime, kubelet_dir or directory / "kubelet")
        stack.callback(node.cluster.down, "--purge")
        node.cluster.up()
        import_images(node.cluster)
        yield node
