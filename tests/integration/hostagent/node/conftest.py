"""A cluster of one node over a Docker daemon of the tests' own, whose agent, daemon and machine are made to fail."""

import json
import os
import ssl
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from functools import cached_property
from http.client import HTTPSConnection
from pathlib import Path
from subprocess import PIPE
from typing import Any

import pytest

from tests.support.cluster import environment_for
from tests.support.pods import pod_manifest
from tests.support.processes import has_exited, kill
from tests.support.repository import ROOT
from tests.support.waiting import wait_until
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.processes.control import SOCKET
from windlass.cli.local.processes.records import clean_environment
from windlass.testing.dockerd import PrivateDockerd
from windlass.testing.ports import free_port
from windlass_runtime.process.records import Records

WAIT_SECONDS = 120.0
REUSE_SECONDS = 20.0
"""Well below the time after which the API server closes an idle connection."""
PODS = "/api/v1/namespaces/default/pods"
AGENT_MODULES = (
    "windlass_hostagent.main", "windlass_runtime.docker.driver", "windlass_runtime.process.driver",
    "windlass_network.bridge.driver", "windlass_network.nftables.driver",
)  # fmt: skip
OWN = os.getpid()
"""Other processes of the tests have machines at the same time, each with its own bridge and range."""


@dataclass
class Machine:
    """The node's machine: API server and manager go on, agent and daemon may come and go."""

    data_dir: Path
    daemon: PrivateDockerd | None
    endpoint: str = ""
    cidr: str = f"10.248.{OWN % 256}.0/24"
    bridge: str = f"wln{OWN % 100_000}"
    port: int = field(default_factory=free_port)
    without_pods: dict[str, list[str]] = field(default_factory=dict)
    """The footprint after the first start."""
    _reusable_until: float = 0.0

    @property
    def dockerd(self) -> PrivateDockerd:
        assert self.daemon is not None
        return self.daemon

    @property
    def environment(self) -> dict[str, str]:
        kubeconfig = str(self.data_dir / "admin.kubeconfig")
        endpoint = {"DOCKER_HOST": self.endpoint} if self.endpoint else {}
        return {**os.environ, "KUBECONFIG": kubeconfig, "HOME": str(self.data_dir.parent), **endpoint}

    def run(self, *command: str, check: bool = True, text: str | None = None, **environment: str) -> str:
        result = subprocess.run(
            command,
            capture_output=True,
            text=True,
            check=False,
            input=text,
            env=environment_for(command, {**self.environment, **environment}),
            timeout=WAIT_SECONDS,
        )
        assert not check or result.returncode == 0, f"{command}\n{result.stdout}\n{result.stderr}"
        return result.stdout if check else result.stdout + result.stderr

    def up(self) -> None:
        """Start what does not run."""
        config = self.data_dir.parent / "windlass.toml"
        agent = "[plugins.config.windlass-hostagent]\ndns_standby = false\n"  # it would start at each of the many kills
        config.write_text(f'{agent}[plugins.config.windlass-network-bridge]\nbridge = "{self.bridge}"\n')
        options = ["--data-dir", str(self.data_dir), "--port", str(self.port), "--config", str(config)]
        options += ["--runtime", "docker" if self.daemon else "process", "--pod-cidr", self.cidr]
        windlass = [sys.executable, "-m", "windlass.cli", "up", "--no-restart", "--node-name", "node1"]
        self.run(*windlass, *options)
        self.connection.close()  # the API server may be a new one

    def down(self) -> None:
        options = ["--data-dir", str(self.data_dir), "--purge", "--yes", "--grace=0"]
        self.run(sys.executable, "-m", "windlass.cli", "down", *options, check=False)

    def record(self, name: str) -> dict[str, Any]:
        found: dict[str, Any] = json.loads((self.data_dir / "run" / f"{name}.json").read_text())
        return found

    def agent_runs(self) -> bool:
        return not has_exited(self.record("hostagent")["pid"])

    def kill_agent(self) -> None:
        kill(self.record("hostagent")["pid"])

    @contextmanager
    def agent_starter(self) -> Iterator[Callable[[str], None]]:
        """Yield a function that starts the agent with these failpoints. It does not wait until the agent is ready."""
        command = [
            sys.executable,
            "-m",
            "tests.support.preloading.restarts",
            self.data_dir,
            "hostagent",
            *AGENT_MODULES,
        ]
        environment = clean_environment(self.environment)
        with subprocess.Popen(command, stdin=PIPE, stdout=PIPE, text=True, env=environment, cwd=ROOT) as server:

            def start(failpoints: str) -> None:
                self.wait(lambda: not (DataDir(self.data_dir).run / SOCKET).exists())  # the supervisor writes records
                print(json.dumps({"WINDLASS_FAILPOINTS": failpoints}), file=server.stdin, flush=True)
                assert server.stdout.readline()

            yield start

    def kubectl(self, *arguments: str, check: bool = True, text: str | None = None) -> str:
        return self.run("kubectl", *arguments, check=check, text=text)

    @cached_property
    def connection(self) -> HTTPSConnection:
        pki = DataDir(self.data_dir).pki
        context = ssl.create_default_context(cafile=pki / "ca.crt")
        context.load_cert_chain(pki / "admin.crt", pki / "admin.key")
        return HTTPSConnection("127.0.0.1", self.port, timeout=WAIT_SECONDS, context=context)

    def request(self, method: str, path: str, body: Any = None) -> Any:
        """Call the API as the administrator, at a fraction of kubectl's cost. Return None if a GET finds nothing."""
        if time.monotonic() > self._reusable_until:
            self.connection.close()  # the request opens a new one
        self._reusable_until = time.monotonic() + REUSE_SECONDS
        self.connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        with self.connection.getresponse() as response:
            found = json.load(response)
        if (method, response.status) == ("GET", 404):
            return None
        assert response.status < 300, found
        return found

    def create(self, name: str, *containers: dict[str, Any], **spec: Any) -> None:
        body = pod_manifest(name, **{"terminationGracePeriodSeconds": 2, "containers": list(containers), **spec})
        self.request("POST", f"{PODS}?fieldValidation=Strict", body)

    def delete(self, name: str) -> None:
        """Start the deletion of a pod."""
        self.request("DELETE", f"{PODS}/{name}")

    def pod(self, name: str) -> Any:
        """The pod, None when there is none."""
        return self.request("GET", f"{PODS}/{name}")

    def main(self, name: str) -> Any:
        return ((self.pod(name) or {}).get("status", {}).get("containerStatuses") or [{}])[0]

    def is_ready(self, name: str) -> bool:
        conditions = (self.pod(name) or {}).get("status", {}).get("conditions") or ()
        return any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)

    def node_condition(self) -> Any:
        node = self.request("GET", "/api/v1/nodes/node1")
        return next(c for c in node["status"]["conditions"] if c["type"] == "Ready")

    def containers(self, name: str, *states: str) -> list[str]:
        """Names of what the runtime has of a pod, sandbox included, in these states (or all)."""
        found = self._docker_containers(name) if self.daemon else self._process_containers(name)
        return [what for what, state in found if not states or state in states]

    def _docker_containers(self, name: str) -> list[tuple[str, str]]:
        label = f"label=io.kubernetes.pod.name={name}"
        rows = self.dockerd.docker("ps", "-a", "--format", "{{json .}}", "--filter", label).splitlines()
        return [(row["Names"], row["State"]) for row in map(json.loads, rows)]

    def _process_containers(self, name: str) -> list[tuple[str, str]]:
        records = Records(DataDir(self.data_dir).agent("node1") / "process")
        boxes = [(f"sandbox-{s.id}", s.labels, "running" if s.ready else "exited") for s in records.sandboxes()]
        members = [(f"{c.name}-{c.id}", c.labels, str(c.state)) for c in records.containers()]
        return [(n, state) for n, labels, state in [*boxes, *members] if labels["io.kubernetes.pod.name"] == name]

    def wait(self, probe: Callable[[], Any], timeout: float = WAIT_SECONDS) -> Any:
        return wait_until(probe, timeout, interval=0.1, details=self.agent_log)

    def wait_footprint(self, wanted: dict[str, list[str]]) -> None:
        """Wait until pods have left what they had found."""
        try:
            self.wait(lambda: self.footprint() == wanted)
        except AssertionError:
            assert self.footprint() == wanted

    def agent_log(self) -> str:
        return (self.data_dir / "logs/hostagent.log").read_text(errors="replace")[-4000:]

    def has_bridge(self) -> bool:
        links = self.run("ip", "-o", "link", "show", "type", "bridge").split()
        return f"{self.bridge}:" in links

    def footprint(self) -> dict[str, list[str]]:
        """What pods leave on a machine when they leave something: links, addresses, directories."""
        links = self.run("ip", "-o", "link", "show", "master", self.bridge, check=False).splitlines()
        agent = DataDir(self.data_dir).agent("node1")
        addresses = [
            p for p in agent.glob("network/ipam/**/*") if p.is_file() and "lock" not in p.name and p.name != ".last"
        ]
        return {
            "links": sorted(line.split()[1].split("@")[0] for line in links),
            "files": sorted(str(p.relative_to(agent)) for p in [*agent.glob("pods/*"), *addresses]),
        }


def sleeper(image: str = "busybox:local", **fields: Any) -> dict[str, Any]:
    script = "trap 'exit 0' TERM; while :; do sleep 3600 & wait; done"
    return {"name": "main", "image": image, "imagePullPolicy": "Never", "command": ["sh", "-c", script], **fields}


@pytest.fixture(name="sleeper")
def sleeper_fixture() -> Callable[..., dict[str, Any]]:
    return sleeper


@pytest.fixture(scope="session")
def dockerd() -> Iterator[PrivateDockerd]:
    """A daemon whose containers outlive it, as under a service manager, and that does not retry a broken layer."""
    with PrivateDockerd.temporary(separate_containerd=True, options=["--max-download-attempts=1"]) as daemon:
        daemon.import_busybox()
        yield daemon


def running(machine: Machine) -> Iterator[Machine]:
    try:
        machine.up()
        machine.without_pods = machine.footprint()
        with closing(machine.connection):
            yield machine
    finally:
        print(machine.agent_log())
        machine.down()
        assert not machine.has_bridge()


@pytest.fixture(scope="session")
def machine(tmp_path_factory: pytest.TempPathFactory, dockerd: PrivateDockerd) -> Iterator[Machine]:
    """Shared by the files of one `xdist_group`. Each test leaves it running, without pods."""
    yield from running(Machine(tmp_path_factory.mktemp("machine") / "data", dockerd, dockerd.endpoint))


@pytest.fixture(scope="module")
def bare_machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    """A machine without a daemon: the process runtime."""
    root = tmp_path_factory.mktemp("bare")
    yield from running(Machine(root / "data", None, cidr=f"10.249.{OWN % 256}.0/24", bridge=f"wlb{OWN % 100_000}"))
