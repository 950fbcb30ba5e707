"""Runs one seed's accidents, and checks the invariants after each."""

import json
import os
import re
import time
from contextlib import contextmanager

from tests.support.simulator.accidents import pods
from tests.support.simulator.accidents.small_machine import small_machine
from tests.support.simulator.applications import image_archive
from tests.support.simulator.clients import credential_on, expect, get, request, retry
from tests.support.simulator.files.cluster import CLAIMS, PODS
from tests.support.simulator.files.servers import webdav
from windlass.plugin.hostfs.cgroup_files import read_text
from windlass_diagnosis.command_table import PATH as DIAGNOSIS

SEEDS = "WINDLASS_ACCIDENT_SEEDS"
SERVER = re.compile(r"windlass\.cli (apiserver|manager|hostagent) |processes\.supervisor")
DAEMON = re.compile(r"launcher\.py|windlass-shim|rclone rcd|remote\.filesystem|dns_server\.standby")
SIGNS = {"memory": ("memory",), "processes": ("processes",)}
DISK_SIGNS = ("disk", "space", "storage")
"""A problem counts only if it mentions what was exhausted."""


class Scene:
    """A small machine on which the witness and the idle culprits run."""

    def __init__(self, machine, root):
        self._machine = machine
        self._root = root
        self._triggers = root / "triggers"
        self._secret = os.urandom(8).hex()
        self._innocent = {}
        self._servers = {}

    def set_up(self, server, culprits):
        machine = self._machine
        self._triggers.mkdir()
        (self._root / "image.tar").write_bytes(image_archive())
        machine.start()
        machine.windlass("images", "import", self._root / "image.tar")
        if any(culprit.accident == "spool" for culprit in culprits):
            password = self._root / "password"
            password.write_text(server.password)
            machine.windlass("storage", "add", pods.REMOTE_CLASS, *server.arguments, f"--password-file={password}")
        objects = pods.witness_objects(self._secret)
        for culprit in culprits:
            objects += culprit.objects(self._triggers)
        for body in objects:
            retry(request, machine, "POST", PODS if body["kind"] == "Pod" else CLAIMS, body)
        self._innocent = retry(self._running_containers)
        retry(
            lambda: expect("started" in request(machine, "GET", f"{PODS}/witness/log"), "the witness has no data yet")
        )
        self._servers = self._confined_servers()
        assert len(self._servers) >= 4, f"the servers are not confined: {machine.confined_commands()}"
        self._check_kill_order()

    def _check_kill_order(self):
        """If the memory runs out after all, the kernel must take a pod before a server or what a server keeps running."""
        commands = self._machine.confined_commands().items()
        own = _oom_scores(pid for pid, line in commands if pid in self._servers or DAEMON.search(line))
        of_pods = _oom_scores(pid for pid, line in commands if "/triggers/" in line)
        assert len(own) == 1, f"the servers and their daemons have the values {own}: {commands}"
        assert min(of_pods) > own.pop()

    def _pods(self):
        return {pod["metadata"]["name"]: pod for pod in get(self._machine, PODS)["items"]}

    def _running_containers(self):
        found = {name: _running(pod) for name, pod in self._pods().items()}
        expect(all(found.values()), f"not all pods run: {found}")
        return found

    def _confined_servers(self):
        """Return Windlass's servers by process ID. A command that one of them runs does not count."""
        commands = self._machine.confined_commands().items()
        return {pid: line for pid, line in commands if SERVER.search(line)}

    def play(self, culprit):
        del self._innocent[culprit.name]
        used_percent = self._machine.used_disk_percent()
        (self._triggers / culprit.name).touch()
        retry(self._check_named, culprit)
        self._check_unharmed()
        self._delete(f"{PODS}/{culprit.name}")
        if culprit.has_claim:
            self._delete(f"{CLAIMS}/{culprit.name}")
        retry(self._check_gone, culprit)
        if culprit.variant != "full-server":  # the node keeps a copy of abandoned writes
            retry(self._check_freed, culprit, used_percent)
        self._check_unharmed()
        data = self._machine.windlass("exec", "witness", "--", "cat", "/claim/data", "/scratch/data")
        assert data.split() == [self._secret] * 2, "the witness has lost its data"

    def _check_named(self, culprit):
        self._check_unharmed()
        # The command costs a hundred times as much as its request.
        problems = get(self._machine, DIAGNOSIS)["problems"]
        expect(
            any(_blames(problem, culprit) for problem in problems), f"`why` does not name {culprit.name}: {problems}"
        )
        expect(culprit.name in self._machine.windlass("why", "-A", check=False), f"`why` has forgotten {culprit.name}")

    def _delete(self, path):
        status, text = credential_on(self._machine).send(self._machine, "DELETE", path)
        assert status in (200, 202), f"the API has rejected the deletion of {path}: {status} {text}"

    def _check_gone(self, culprit):
        self._check_unharmed()
        # The pod stays until its user has decided about the only copy of its file. The node takes a while to report that.
        if culprit.variant == "full-server" and "abandon-writes" in request(self._machine, "GET", DIAGNOSIS):
            self._machine.windlass("abandon-writes", culprit.name, "--node", self._machine.name, "--yes", check=False)
        expect(culprit.name not in self._pods(), f"{culprit.name} is still there")
        for volume in get(self._machine, "/api/v1/persistentvolumes")["items"]:
            expect(volume["spec"]["claimRef"]["name"] != culprit.name, f"the volume of {culprit.name} is still there")

    def _check_freed(self, culprit, earlier_percent):
        """On a disk that is still full, the next culprit's first write would fail, and cause no accident."""
        used = self._machine.used_disk_percent()
        expect(used < earlier_percent + 20, f"{used}% of the disk is still used after {culprit.name}")

    def _check_unharmed(self):
        current = retry(self._pods)
        for name, containers in self._innocent.items():
            assert name in current, f"the innocent pod {name} was deleted"
            assert _running(current[name]) == containers, f"the innocent pod {name}: {current[name]['status']}"
        running = self._confined_servers()
        lost = [line for pid, line in self._servers.items() if pid not in running]
        assert not lost, f"servers have exited: {lost}"


def _oom_scores(pids):
    texts = (read_text(f"/proc/{pid}/oom_score_adj") for pid in pids)
    return {int(text) for text in texts if text}  # the process may have exited


def _running(pod):
    """Return the IDs of a pod's containers if all of them run for the first time, and otherwise None."""
    statuses = pod["status"].get("containerStatuses") or ()
    is_first_run = all("running" in status["state"] and not status["restartCount"] for status in statuses)
    if pod["status"].get("phase") != "Running" or not is_first_run:
        return None
    return [status["containerID"] for status in statuses]


def _blames(problem, culprit):
    text = json.dumps(problem).lower()
    signs = SIGNS.get(culprit.accident, DISK_SIGNS)
    return culprit.name in text and any(sign in text.replace(culprit.name, "") for sign in signs)


@contextmanager
def _explained(machine, seed):
    try:
        yield
    except BaseException:
        if machine.is_on:
            machine.print_logs()
        print(f"To replay: {SEEDS}={seed} make test-accidents")
        raise


def simulate_accidents(root, seed, only=()):
    """Run the accidents of a seed: all, or those that `only` names."""
    culprits = [culprit for culprit in pods.culprits(seed) if not only or culprit.accident in only]
    assert culprits, f"no such accidents: {only}"
    server_bytes = (16 if any(culprit.variant == "full-server" for culprit in culprits) else 512) << 20
    with small_machine(root) as machine, webdav(root, server_bytes) as server, _explained(machine, seed):
        scene = Scene(machine, root)
        started = time.monotonic()
        scene.set_up(server, culprits)
        for culprit in culprits:
            print(f"=== {time.monotonic() - started:.0f} s: {culprit}")
            scene.play(culprit)
