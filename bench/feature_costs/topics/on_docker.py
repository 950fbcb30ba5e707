"""Logs and Compose on the Docker runtime. It needs dockerd, and Docker Compose from `.ci/setup reference` or the PATH.

The costs include the daemon, its shims and the containers.
"""

import json
import os
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from feature_costs.clusters import WINDLASS, cpu_ms_of, servers_of
from feature_costs.row import Row
from tests.support.cluster import Cluster
from windlass.libc import libc
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.netns import private_network
from windlass_runtime.linux.syscalls import PR_SET_CHILD_SUBREAPER

PEERS = Path(__file__).resolve().parents[3] / "build/reference/compose/bin"
IMAGE = "busybox:local"


@contextmanager
def cluster_on_docker():
    with private_network(), tempfile.TemporaryDirectory(prefix="windlass-bench-") as home, ExitStack() as stack:
        daemon = stack.enter_context(PrivateDockerd.temporary())
        daemon.import_busybox(IMAGE)
        environment = os.environ | {
            "DOCKER_HOST": daemon.endpoint,
            "PATH": f"{os.environ['PATH']}:{PEERS}",
            "WINDLASS_DATA_DIR": f"{home}/data",
            "WINDLASS_LOG_ROOT": f"{home}/log",
            "KUBECONFIG": f"{home}/data/admin.kubeconfig",
            "KUBECACHEDIR": f"{home}/cache",
        }
        environment.pop("PYTHONDONTWRITEBYTECODE", None)
        cluster = Cluster(Path(home, "data"), 6443, environment)
        stack.callback(cluster.down, "--purge")
        cluster.up()
        # The shims leave the daemon's tree. As children of this process, they keep their CPU time when they exit.
        libc.prctl(PR_SET_CHILD_SUBREAPER, 1)
        stack.callback(libc.prctl, PR_SET_CHILD_SUBREAPER, 0)
        yield cluster


def cpu_ms(cluster, *command):
    pids = [os.getpid(), *servers_of(cluster)]
    before = cpu_ms_of(pids)
    subprocess.run(command, env=cluster.environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=True)
    return cpu_ms_of(pids) - before


@contextmanager
def logs(cluster, options, count):
    name = f"log-{os.urandom(4).hex()}"
    script = f"seq {count} | busybox sed 's,.*,GET /page/& HTTP/1.1 200,'; echo end"
    cluster.kubectl("run", name, f"--image={IMAGE}", "--restart=Never", "--", "sh", "-c", script)
    cluster.wait(lambda: cluster.get("pod", name)["status"]["phase"] == "Succeeded")
    container = cluster.get("pod", name)["status"]["containerStatuses"][0]["containerID"].partition("://")[2]
    yield [
        partial(cpu_ms, cluster, WINDLASS, "logs", *options, name),
        partial(cpu_ms, cluster, "docker", "logs", *options, container),
    ]


def up_and_down(cluster, command, costs):
    """Return the cost of `up`, and add that of `down` to a list."""
    cost = cpu_ms(cluster, *command, "up", "--detach", "--wait")
    costs.append(cpu_ms(cluster, *command, "down"))
    return cost


@contextmanager
def compose_up(cluster, downs, count):
    file = cluster.data_dir.parent / "compose.yaml"
    service = {"image": IMAGE, "command": ["sh", "-c", "trap exit TERM; sleep 900 & wait"]}
    file.write_text(json.dumps({"services": {f"s{number}": service for number in range(count)}}))
    commands = ([WINDLASS, "compose", "-f", file, "-p", "ours"], ["docker-compose", "-f", file, "-p", "peer"])
    downs[count] = ([], [])
    yield [partial(up_and_down, cluster, *side) for side in zip(commands, downs[count], strict=True)]


@contextmanager
def compose_down(cluster, downs, count):
    """Report what the row of `up` has measured. Without that row, run it."""
    with ExitStack() as stack:
        ups = [None, None] if count in downs else stack.enter_context(compose_up(cluster, downs, count))

        def measure(up, costs):
            if up:
                up()
            return costs.pop(0)

        yield [partial(measure, *side) for side in zip(ups, downs[count], strict=True)]


def rows():
    with cluster_on_docker() as cluster:
        for options in ([], ["--tail=10"], ["--follow"]):
            feature = f"`{' '.join(['logs', *options])}` on Docker"
            yield Row(feature, 10_000, "lines", "ms CPU", "`docker logs`", partial(logs, cluster, options))
        downs = {}
        yield Row("`compose up`", 2, "services", "ms CPU", "Docker Compose", partial(compose_up, cluster, downs))
        yield Row("`compose down`", 2, "services", "ms CPU", "Docker Compose", partial(compose_down, cluster, downs))
