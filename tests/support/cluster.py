"""A cluster of real processes, started by `windlass up`, and the commands that talk to it."""

import argparse
import json
import os
import re
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

from tests.support.admin_client import AdminClient
from tests.support.processes import kill
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir
from windlass_cluster.processes import ProcessTable

COMMAND_TIMEOUT = 240
SHORT_LIVED_GO = {"GOGC": "off", "GOMEMLIMIT": "512MiB", "GOMAXPROCS": "1"}
"""Saves a third of the CPU time of a kubectl command."""
WORKLOADS = ("cronjobs", "jobs", "deployments", "statefulsets", "daemonsets", "replicasets", "rc", "pods", "services")
"""What uses a node, owners first."""

GET = argparse.ArgumentParser("get", exit_on_error=False)
GET.add_argument("kind")
GET.add_argument("name", nargs="?", default="")
GET.add_argument("-n", dest="namespace", default="default")
GET.add_argument("--all-namespaces", dest="namespace", action="store_const", const=None)
GET.add_argument("-l", dest="selector", default="")


def environment_for(command, environment):
    return {**environment, **SHORT_LIVED_GO} if command[0] in ("kubectl", "docker") else environment


def topology_options(store):
    """Return the option of `up` that WINDLASS_SINGLE_PROCESS=1 selects, where it applies."""
    return ["--single-process"] if os.environ.get("WINDLASS_SINGLE_PROCESS") and store != "zookeeper" else []


@dataclass
class Cluster:
    """A running cluster and the commands that talk to it."""

    data_dir: Path
    port: int
    environment: dict[str, str]
    store: str = "sqlite"
    runtime: str = "docker"
    extra: list[str] = field(default_factory=list)
    gateway: str = "10.244.0.1"

    def windlass(self, *arguments: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        return self.run(sys.executable, "-m", "windlass.cli", *arguments, check=check)

    def up(self) -> str:
        return self.windlass(
            "up",
            "--data-dir",
            str(self.data_dir),
            "--port",
            str(self.port),
            "--store",
            self.store,
            "--runtime",
            self.runtime,
            "--node-name",
            "node1",
            *topology_options(self.store),
            *self.extra,
        ).stdout

    def down(self, *arguments: str) -> None:
        """Stop the cluster. A purge needs no consent, and does not wait for the pods unless it has --grace."""
        vars(self).pop("api", None)  # the next `up` may have another address
        defaults = ["--yes", "--grace=0"] if "--purge" in arguments else []
        self.windlass("down", "--data-dir", str(self.data_dir), *defaults, *arguments)

    def run(
        self, *command: str, check: bool = True, text: str | None = None, timeout: float = COMMAND_TIMEOUT
    ) -> subprocess.CompletedProcess[str]:
        """Run a command. It never inherits standard input, because on a terminal it might ask a question."""
        environment = environment_for(command, self.environment)
        result = subprocess.run(
            command, capture_output=True, text=True, check=False, input=text or "", env=environment, timeout=timeout
        )
        assert not check or result.returncode == 0, f"{command}\n{result.stdout}\n{result.stderr}"
        return result

    def kubectl(self, *arguments: str, check: bool = True, text: str | None = None) -> str:
        result = self.run("kubectl", *arguments, check=check, text=text)
        return result.stdout if check else result.stdout + result.stderr

    @cached_property
    def api(self) -> AdminClient:
        return AdminClient(DataDir(self.data_dir))

    def request(self, method: str, path: str, body: Any = None) -> Any:
        return self.api.request(method, path, body)

    def get(self, *arguments: str) -> Any:
        """Return what `kubectl get -o json` would for one built-in kind, without running kubectl."""
        asked = GET.parse_intermixed_args(arguments)
        query = f"?{urlencode({'labelSelector': asked.selector})}" if asked.selector else ""
        return self.request("GET", self.api.path(asked.kind, asked.namespace, asked.name) + query)

    def create(self, namespace: str, *objects: Any) -> None:
        for body in objects:
            self.request("POST", f"{self.api.path(body['kind'], namespace)}?fieldValidation=Strict", body)

    def apply(self, namespace: str, body: Any) -> None:
        """Create or update an object with server-side apply."""
        path = f"{self.api.path(body['kind'], namespace, body['metadata']['name'])}?fieldManager=tests&force=true"
        self.api.request("PATCH", path, body, **{"Content-Type": "application/apply-patch+yaml"})

    def deploy(self, namespace: str, manifest: str) -> str:
        """Create the Deployment in a file, wait until it is rolled out, and return its name for kubectl."""
        body = json.loads(Path(manifest).read_text())
        self.create(namespace, body)
        self.wait_rolled_out(namespace, body["metadata"]["name"])
        return f"deployment/{body['metadata']['name']}"

    def wait_rolled_out(self, namespace: str, name: str = "web") -> None:
        """Wait for a Deployment as `kubectl rollout status` does."""

        def is_complete() -> bool:
            found = self.get("deployment", name, "-n", namespace)
            status = found.get("status", {})
            counts = {status.get(count, 0) for count in ("replicas", "updatedReplicas", "availableReplicas")}
            observed = status.get("observedGeneration") == found["metadata"]["generation"]
            return observed and counts == {found["spec"]["replicas"]}

        self.wait(is_complete, 180)

    def wait_ready(self, namespace: str, *pods: str) -> None:
        def is_ready(pod: str) -> bool:
            conditions = self.get("pod", pod, "-n", namespace)["status"].get("conditions", ())
            return any((one["type"], one["status"]) == ("Ready", "True") for one in conditions)

        for pod in pods:
            self.wait(partial(is_ready, pod))

    def wait_untainted(self) -> None:
        """Wait until no node has a taint. A controller removes them some time after a node is Ready or uncordoned."""
        self.wait(lambda: not any(node["spec"].get("taints") for node in self.get("nodes")["items"]))

    def logs(self, namespace: str, pod: str, **query: str) -> str:
        """Return a container's log, or '' if it has none yet."""
        status, text = self.api.send("GET", f"{self.api.path('pod', namespace, pod)}/log?{urlencode(query)}")
        return str(text) if status == 200 else ""

    @contextmanager
    def temporary_namespace(self) -> Iterator[str]:
        """Create a namespace and wait until its pods can start. Afterwards, delete its workloads without waiting.

        The namespace stays: to delete one, the controller lists every kind four times, which costs more than most tests.
        """
        name = f"t-{os.urandom(4).hex()}"
        self.create("", {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        for kind in ("serviceaccounts", "configmaps"):
            wait_until(lambda kind=kind: self.get(kind, "-n", name)["items"], interval=0.01)
        yield name
        for kind in WORKLOADS:
            self.request("DELETE", f"{self.api.path(kind, name)}?gracePeriodSeconds=0&propagationPolicy=Background")

    @contextmanager
    def background(self, *arguments: str, **options: Any) -> Iterator[subprocess.Popen[bytes]]:
        """A kubectl that runs on, its output in `stdout`."""
        process = subprocess.Popen(
            ["kubectl", *arguments], env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options
        )
        try:
            yield process
        finally:
            if process.poll() is None:
                process.terminate()  # not SIGINT: a shell in the background has that ignored
            try:
                process.wait(COMMAND_TIMEOUT)
            except subprocess.TimeoutExpired:
                process.kill()
                raise
            assert process.stdout is not None
            process.stdout.close()

    @contextmanager
    def forward(self, *arguments: str) -> Iterator[tuple[int, subprocess.Popen[bytes]]]:
        """A `kubectl port-forward`, with the local port that leads there."""
        with self.background("port-forward", *arguments, "--address=127.0.0.1") as process:
            line = process.stdout.readline().decode() if process.stdout else ""
            found = re.search(r"127\.0\.0\.1:(\d+) ->", line)
            assert found, line
            yield int(found[1]), process

    def process(self, name: str) -> int:
        return ProcessTable(self.data_dir / "run", self.data_dir / "logs").get(name).pid

    def kill(self, name: str) -> None:
        """Kill one of the cluster's processes, which stays dead until the next `up`."""
        processes = ProcessTable(self.data_dir / "run", self.data_dir / "logs")
        processes.release(name)
        kill(self.process(name))

    def wait(self, probe: Callable[[], Any], timeout: float = 120.0) -> Any:
        return wait_until(probe, timeout, interval=0.1)

    def wait_said(self, command: Callable[[], str], *expected: str) -> str:
        """Wait until a command's output has all of this, and return it: Events come after what they tell of."""

        def complete() -> str:
            output = command()
            return output if all(each in output for each in expected) else ""

        return str(self.wait(complete))

    def fetch(self, url: str) -> bytes:
        """Return a page once somebody serves it: a container runs, and its pod may be Ready, before its server listens."""

        def page() -> bytes:
            try:
                with urllib.request.urlopen(url, timeout=30) as answer:
                    return bytes(answer.read())
            except OSError:
                return b""

        return bytes(self.wait(page))
