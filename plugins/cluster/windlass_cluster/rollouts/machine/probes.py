"""Find out whether a machine's processes do their work, and not only whether they run.

The same probes run before and after a change, and only one that worked before can fail it. So a cluster that is broken
can still be repaired by a rollout. A probe that the cluster's policies or its configuration rule out is skipped.
"""

from collections.abc import Callable, Collection, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial

from windlass.aio.liveness import last_beat
from windlass.apis.resources import NODES
from windlass.cli.local.api import admin_context, fetch
from windlass.cli.local.ready import log_tail
from windlass.client.messages import path_of
from windlass_cluster.api import error_message
from windlass_cluster.lifecycle.members import members
from windlass_cluster.rollouts.machine.connection import OUTAGE_SECONDS, Connection
from windlass_cluster.rollouts.machine.control_plane import PROBE_SECONDS, ControlPlane, SkippedError, poll
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.model import RolloutError

TRIAL_SECONDS = 70.0
"""Longer than the agent's own timeouts, so that its response has the reason."""


@dataclass(frozen=True, slots=True)
class Probe:
    """`run` raises RolloutError or SkippedError. `goal` completes a sentence about the `process`."""

    process: str
    goal: str
    run: Callable[[], None]

    def __str__(self) -> str:
        return f"{self.process} can {self.goal}"


@dataclass(frozen=True, slots=True)
class Baseline:
    """Why probes failed before the change, and the manager's loops that kept exiting then."""

    failures: Mapping[str, str] = field(default_factory=dict)
    exiting_loops: Collection[str] = ()


class Probes:
    """The probes for the `processes` that a step restarts.

    Only a machine that `has_turn` takes the managers' Lease. Several may catch up at once, and would compete for it.
    """

    def __init__(self, host: Host, processes: Collection[str], *, has_turn: bool) -> None:
        self._host = host
        self._processes = processes
        self._has_turn = has_turn
        self._control_plane = ControlPlane(host) if {"apiserver", "manager"} & set(processes) else None

    def baseline(self) -> Baseline:
        """Run the probes before the change."""
        failures: dict[str, str] = {}
        for probe in self._probes():
            # Each of its other probes would wait for its timeout.
            silence = failures.get(str(self._responds(probe.process)))
            if silence:
                failures[str(probe)] = silence
                continue
            try:
                probe.run()
            except SkippedError:
                pass
            except RolloutError as error:
                failures[str(probe)] = str(error)
        return Baseline(failures, self._control_plane.exiting_loops() if self._control_plane else ())

    def begin(self, baseline: Baseline) -> None:
        """Have the restarted manager lead while the machine settles, because a standby runs no controller."""
        for probe in self._leading()[:1]:
            self._run(probe, baseline)

    def verify(self, baseline: Baseline) -> str:
        """Return what could not be checked. Raises RolloutError if something has stopped working."""
        notes = [self._run(probe, baseline) for probe in self._probes()]
        exiting = self._control_plane.exiting_loops() if self._control_plane else set()
        loops = exiting.difference(baseline.exiting_loops)
        if loops:
            tail = log_tail(self._host.processes, "manager")
            raise RolloutError(f"manager cannot run {', '.join(sorted(loops))}, which keeps exiting; {tail}")
        return "; ".join(note for note in notes if note)

    def _run(self, probe: Probe, baseline: Baseline) -> str:
        """Run a probe after the change. Return why it was skipped, or ''. Raises RolloutError if it fails."""
        if str(probe) in baseline.failures:
            return f"not checked that {probe}, which failed before the rollout"
        try:
            probe.run()
        except SkippedError as reason:
            return f"not checked that {probe}: {reason}"
        except RolloutError as error:
            tail = log_tail(self._host.processes, probe.process)
            raise RolloutError(f"{probe.process} cannot {probe.goal}: {error}; {tail}") from error
        return ""

    def _probes(self) -> list[Probe]:
        probes = []
        control_plane = self._control_plane
        if control_plane:
            write = Probe("apiserver", "accept writes", control_plane.write)
            probes += [write, self._responds("manager"), *self._leading()]
        for member in members(self._host.cluster, self._host.data_dir):
            if member.process in self._processes:
                sync = Probe(member.process, "sync a pod", partial(run_trial_pod, self._host, member.name, member.ip))
                probes += [self._responds(member.process), sync]
        return probes

    def _leading(self) -> list[Probe]:
        """Return the probes that need the managers' Lease. The first one acquires it."""
        if self._control_plane is None or not self._has_turn:
            return []
        return [
            Probe("manager", "lead", self._control_plane.lead),
            Probe("manager", "reconcile a ReplicaSet", self._control_plane.reconcile),
            Probe("manager", "schedule a pod", self._control_plane.schedule),
        ]

    def _responds(self, process: str) -> Probe:
        return Probe(process, "run its event loop", partial(wait_for_heartbeat, self._host, process))


def wait_for_heartbeat(host: Host, process: str) -> None:
    """Wait until a process's event loop runs. Raises RolloutError."""
    record = host.processes.get(process)
    if record is None or not record.running:
        raise RolloutError("it does not run")
    first = last_beat(record.pid)
    poll(lambda: last_beat(record.pid) not in (first, None), f"it was blocked for {PROBE_SECONDS:g} s")


def run_trial_pod(host: Host, node: str, address: str) -> None:
    """Have an agent sync its trial pod. Raises RolloutError."""
    with closing(Connection(host.cluster, host.data_dir)) as connection:
        status = connection.request(path_of(NODES, name=node), retry_seconds=OUTAGE_SECONDS)["status"]
    port = status["daemonEndpoints"]["kubeletEndpoint"]["Port"]
    server = f"https://[{address}]:{port}" if ":" in address else f"https://{address}:{port}"
    context = admin_context(host.data_dir, host.cluster.user)
    code, body = fetch(server, "/trial", context, method="POST", timeout=TRIAL_SECONDS)
    if code != 200:
        raise RolloutError(error_message(code, body))
