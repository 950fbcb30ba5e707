"""Reads a project's state from Docker's API, /proc and the volumes' directories. It starts no process.

A state maps these keys to text. A key is absent if there is no such thing.

    volume NAME         the files of a Docker volume
    SERVICE runs        the version of its definition and of its image, for each running container
    SERVICE sees PATH   the files that it has there
    SERVICE started     "yes" if its process is new since the previous step
    task ran            the versions of each run since the previous step
"""

import threading
from dataclasses import dataclass
from pathlib import Path

import docker

from tests.support.admin_client import AdminClient
from windlass.cli.local.datadir import DataDir

MOUNTS = ("data", "anonymous")


class UnsettledError(Exception):
    """A container is about to start or to exit."""


@dataclass(frozen=True)
class Process:
    pid: int
    variables: dict[str, str]


class Daemon:
    """The view of a machine's Docker that all sequences share."""

    def __init__(self, dockerd):
        self.client = docker.APIClient(dockerd.endpoint, timeout=240)
        self.volumes = dockerd.root / "data/volumes"
        self._variables = {}
        self._lock = threading.Lock()

    def processes(self, project):
        """Return the first process of each running container of a project."""
        found = []
        with self._lock:
            for container in self.client.containers():
                key = container["Id"]
                if key in self._variables and self._variables[key].get("PROJECT") != project:
                    continue
                try:
                    details = self.client.inspect_container(key)
                except docker.errors.NotFound:
                    continue
                variables = dict(entry.partition("=")[::2] for entry in details["Config"]["Env"] or ())
                self._variables[key] = variables
                if variables.get("PROJECT") == project:
                    found.append(Process(details["State"]["Pid"], variables))
        return found


class Observer:
    def __init__(self, daemon, project):
        self._daemon = daemon
        self._name = project.variables["PROJECT"]
        self._log = project.directory / "out/task"
        cluster = project.machine.cluster
        self._api = cluster and AdminClient(DataDir(cluster.data_dir))  # threads cannot share a connection
        self._processes = self._earlier_processes = []
        self._runs = self._earlier_runs = []

    def begin_step(self):
        self._earlier_processes = self._processes
        self._earlier_runs = self._runs

    def read(self):
        """Return the state. Raises UnsettledError."""
        self._processes = self._daemon.processes(self._name)
        for process in self._processes:
            # A task never creates this file.
            if not Path(f"/proc/{process.pid}/root/dev/ready").exists():
                raise UnsettledError(f"{process.variables['NAME']} is starting or exiting")
        if self._api:
            self._check_pods()
        self._runs = self._log.read_text().splitlines() if self._log.exists() else []
        state = {}
        try:
            for key, value in self._facts():
                state[key] = f"{state[key]}; {value}" if key in state else value
        except (FileNotFoundError, ProcessLookupError) as error:
            raise UnsettledError(str(error)) from None
        return state

    def _check_pods(self):
        """The next command must know of an exit, which the node reports a moment after Docker."""
        pods = self._api.request("GET", f"/api/v1/namespaces/{self._name}/pods")["items"]
        statuses = [status for pod in pods for status in pod["status"].get("containerStatuses", ())]
        reported = sorted(status["name"] for status in statuses if "running" in status["state"])
        if reported != sorted(process.variables["NAME"] for process in self._processes):
            raise UnsettledError(f"the pods that run are {reported}, which are not Docker's containers")

    def _facts(self):
        for volume in sorted(self._daemon.volumes.glob(f"{self._name}_*")):
            yield f"volume {volume.name.removeprefix(f'{self._name}_')}", _files(volume / "_data")
        for process in self._processes:
            service = process.variables["NAME"]
            yield f"{service} runs", f"V={process.variables['V']} BUILD={process.variables.get('BUILD', '')}"
            if process not in self._earlier_processes:
                yield f"{service} started", "yes"
            for mount in MOUNTS:
                directory = Path(f"/proc/{process.pid}/root", mount)
                if directory.exists():
                    yield f"{service} sees /{mount}", _files(directory)
        for run in self._runs[len(self._earlier_runs) :]:
            yield "task ran", run


def _files(directory):
    return " ".join(map(_file, sorted(directory.iterdir())))


def _file(path):
    content = _files(path) if path.is_dir() else ",".join(path.read_text().splitlines())
    return f"{path.name}({content})" if content else path.name
