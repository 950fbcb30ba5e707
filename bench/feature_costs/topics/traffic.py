"""Policies, DNS, port-forward and logs. It needs kubectl, and CoreDNS from `.ci/setup reference` or on the PATH."""

import json
import os
import re
import socket
import subprocess
import sys
import time
import uuid
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from dnslib import RCODE, DNSRecord

from feature_costs.clusters import WINDLASS, command_cpu_ms, cpu_ms_of, running_cluster, servers_of
from feature_costs.row import Row
from tests.support.waiting import wait_until

PEERS = Path(__file__).resolve().parents[3] / "build/reference/kubernetes/bin"
QUIET_SECONDS = 2
QUERIES_AT_ONCE = 50
COREDNS_PORT = 15353
COREFILE = """\
cluster.local:{port} {{
    bind 127.0.0.1
    kubernetes cluster.local {{
        kubeconfig {kubeconfig}
    }}
}}
"""
SLICE_WRITES = re.compile(r'apiserver_request_total\{(?=.*"endpointslices")(?=.*"(?:POST|PUT|DELETE)").* (\S+)')
WEB_SERVER = """
import socket
server = socket.create_server(("", 8080))
print("end", flush=True)
while True:
    with server.accept()[0] as client:
        client.sendall(client.recv(4096))
"""


def slice_writes(cluster):
    """Return how often EndpointSlices have been written, once that has stopped."""
    before = None
    while True:
        count = sum(map(float, SLICE_WRITES.findall(cluster.kubectl("get", "--raw", "/metrics"))))
        if count == before:
            return count
        before = count
        time.sleep(QUIET_SECONDS)


@contextmanager
def pod_replacement(cluster, count):
    project = f"services-{count}"
    file = cluster.data_dir.parent / "compose.yaml"
    service = {"image": "host", "command": ["sleep", "900"], "expose": [80], "stop_grace_period": "1s"}
    file.write_text(json.dumps({"services": {f"s{number}": service for number in range(count)}}))
    cluster.windlass("compose", "-f", str(file), "-p", project, "up", "--detach", "--wait")

    def replace():
        before = slice_writes(cluster)
        cluster.kubectl("delete", "pods", "-n", project, "-l", "compose.windlass.dev/service=s0")
        cluster.wait_rolled_out(project, "s0")
        return slice_writes(cluster) - before

    yield [replace]


@contextmanager
def running(cluster, *command):
    environment = cluster.environment | {"PATH": f"{os.environ['PATH']}:{PEERS}"}
    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL) as process:
        try:
            yield process.pid
        finally:
            process.kill()


@contextmanager
def pod(cluster, *command):
    """Run a pod until it prints `end`, and yield its name."""
    name = f"pod-{uuid.uuid4().hex[:8]}"
    cluster.kubectl("run", name, "--image=host", "--command", "--", *command)
    cluster.wait(lambda: cluster.logs("default", name, tailLines="1") == "end\n")
    yield name
    cluster.kubectl("delete", "pod", name, "--now")  # its CPU time must not vanish during the next measurement


def succeeds(function, *arguments):
    try:
        function(*arguments)
    except OSError, RuntimeError:
        return False
    return True


def cost_of(work, address, pids, count):
    """Return a function that measures some work, as soon as its server responds."""
    wait_until(lambda: succeeds(work, address, 1), interval=0.1)

    def measure():
        before = cpu_ms_of(pids)
        work(address, count)
        return cpu_ms_of(pids) - before

    return measure


def look_up_new_names(address, count):
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(20)
        client.connect(address)
        for start in range(0, count, QUERIES_AT_ONCE):
            batch = range(min(QUERIES_AT_ONCE, count - start))
            for _ in batch:
                client.send(DNSRecord.question(f"{uuid.uuid4().hex}.example.org.default.svc.cluster.local").pack())
            for _ in batch:
                if client.recv(1500)[3] & 15 != RCODE.NXDOMAIN:
                    raise RuntimeError(f"{address} did not respond with NXDOMAIN")


@contextmanager
def new_names(cluster, count):
    home = cluster.data_dir.parent
    (home / "Corefile").write_text(COREFILE.format(port=COREDNS_PORT, kubeconfig=cluster.environment["KUBECONFIG"]))
    with (
        pod(cluster, "sh", "-c", "cat /etc/resolv.conf; echo end; exec sleep 900") as name,
        running(cluster, "coredns", "-conf", home / "Corefile") as coredns,
    ):
        address = re.search(r"nameserver (\S+)", cluster.logs("default", name))[1]
        yield [
            cost_of(look_up_new_names, (address, 53), servers_of(cluster), count),
            cost_of(look_up_new_names, ("127.0.0.1", COREDNS_PORT), [coredns], count),
        ]


def connect(address, count, at_once=1):
    for _ in range(0, count, at_once):
        with ExitStack() as stack:
            clients = [stack.enter_context(socket.create_connection(address, 20)) for _ in range(at_once)]
            for client in clients:
                client.sendall(b"hello")
            for client in clients:
                with client.makefile("rb") as response:
                    if response.read() != b"hello":
                        raise RuntimeError(f"{address} did not repeat the request")


@contextmanager
def forwarded_connections(cluster, at_once, count):
    with pod(cluster, sys.executable, "-c", WEB_SERVER) as name, ExitStack() as stack:
        sides = []
        for port, program in enumerate([WINDLASS, "kubectl"], 18080):
            pid = stack.enter_context(running(cluster, program, "port-forward", name, f"{port}:8080"))
            work = partial(connect, at_once=at_once)
            sides.append(cost_of(work, ("127.0.0.1", port), [pid, *servers_of(cluster)], count))
        yield sides


@contextmanager
def log_tail(cluster, count):
    with pod(cluster, "sh", "-c", f"seq -f 'GET /page/%g HTTP/1.1 200' {count}; echo end; exec sleep 900") as name:
        measure = partial(command_cpu_ms, servers=servers_of(cluster), env=cluster.environment)
        yield [partial(measure, program, "logs", "--tail=10", name) for program in (WINDLASS, "kubectl")]


def rows():
    with running_cluster("hollow") as cluster:
        yield Row("Replace one Compose pod", 8, "services", "slice writes", "", partial(pod_replacement, cluster))
    with running_cluster() as cluster:
        yield Row("DNS, uncached names", 3000, "names", "ms CPU", "CoreDNS", partial(new_names, cluster))
        for feature, at_once in (("`port-forward`", 1), ("`port-forward`, 5 at once", 5)):
            prepare = partial(forwarded_connections, cluster, at_once)
            yield Row(feature, 100, "connections", "ms CPU", "kubectl", prepare)
        yield Row("`logs --tail 10`", 15_000, "lines", "ms CPU", "kubectl", partial(log_tail, cluster))
