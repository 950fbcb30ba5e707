"""The nodes that scenarios run on, each in a network namespace and a temporary directory of its own."""

import os
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.reference.node import images
from tests.reference.node.real_node import MAX_PODS, real_node
from tests.support.cluster import Cluster
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network
from windlass_runtime.linux.syscalls import default_signal_action

KUBERNETES = "kubernetes"
RUNTIMES = ("docker", "containerd", "process")
RESOLV_CONF = "nameserver 192.0.2.53\nsearch node.test\noptions timeout:1\n"
"""The namespace has no route to this server."""
SIGCANCEL = 32
"""`make` starts programs with glibc's posix_spawn, which leaves this signal ignored. Containers would inherit that."""


@contextmanager
def node(name, *, stock=False, max_pods=MAX_PODS):
    """Run the real node or Windlass with a runtime, and yield the path of a kubeconfig.

    With `stock`, for benchmarks, the real node has none of the settings that shorten the scenarios.
    """
    default_signal_action(SIGCANCEL)
    with private_network(), tempfile.TemporaryDirectory(prefix="node-") as temporary:
        directory = Path(temporary)
        resolv_conf = directory / "resolv.conf"
        resolv_conf.write_text(RESOLV_CONF)
        if name == KUBERNETES:
            running = real_node(directory, resolv_conf, stock, max_pods)
        else:
            running = _windlass(directory, resolv_conf, name, max_pods)
        with running as path:
            yield path


@contextmanager
def _windlass(directory, resolv_conf, runtime, max_pods):
    config = directory / "windlass.toml"
    config.write_text(f'[hostagent]\nresolv_conf = "{resolv_conf}"\n')
    environment = {**os.environ, "WINDLASS_LOG_ROOT": str(directory / "log")}
    with ExitStack() as stack:
        if runtime == "docker":
            environment["DOCKER_HOST"] = stack.enter_context(PrivateDockerd.temporary()).endpoint
        extra = ["--config", str(config), "--max-pods", str(max_pods)]
        cluster = Cluster(directory / "data", 6443, environment, runtime=runtime, extra=extra)
        stack.callback(cluster.down, "--purge")
        cluster.up()
        import_images(cluster)
        cluster.wait_untainted()
        yield cluster.data_dir / "admin.kubeconfig"


def import_images(cluster):
    """Give the scenarios' images to the node of a Windlass cluster."""
    if cluster.runtime == "docker":
        subprocess.run(
            ["docker", "load"], input=images.archive(), env=cluster.environment, capture_output=True, check=True
        )
    else:
        archive = cluster.data_dir.with_name("scenarios.tar")
        archive.write_bytes(images.archive())
        cluster.windlass("images", "import", str(archive), "--data-dir", str(cluster.data_dir))
