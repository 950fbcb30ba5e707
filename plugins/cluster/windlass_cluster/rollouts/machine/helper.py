"""Carry out a machine's part of a rollout, and exit when there is nothing left to do."""

import os
import sys
import time
from contextlib import suppress
from dataclasses import replace
from typing import Any

from windlass.cli.local.datadir import DataDir
from windlass.config.cluster_plugins import read_entries
from windlass.errors import ConfigError, WindlassError
from windlass.logs import get_logger
from windlass.version import __version__
from windlass_cluster.cluster import Cluster
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import OPTED_OUT, RolloutDir
from windlass_cluster.rollouts.machine import health, hosts
from windlass_cluster.rollouts.machine.connection import Connection, RequestError
from windlass_cluster.rollouts.machine.control_plane import delete_probes
from windlass_cluster.rollouts.machine.coordinator import Silences, coordinate
from windlass_cluster.rollouts.machine.journal import Journal, catch_up_name
from windlass_cluster.rollouts.machine.plugin_sets import own_environment
from windlass_cluster.rollouts.machine.probes import Probes
from windlass_cluster.rollouts.machine.reporting import Reporter
from windlass_cluster.rollouts.machine.step import Plan
from windlass_cluster.rollouts.machine.steps import STEPS
from windlass_cluster.rollouts.model import Rollout, RolloutError, State
from windlass_cluster.rollouts.plan import BUSY, CHANGED, UNWATCHED, Action, next_action
from windlass_cluster.rollouts.upgrade.checks import UPGRADE

POLL_SECONDS = 0.25
POLL_SECONDS_PER_MACHINE = 0.02
"""Every machine polls during a rollout, so those of a large cluster do it less often."""
BUSY_POLL_SECONDS = 1.0
"""Replaces `POLL_SECONDS` while another machine restarts its processes, which takes far longer and needs the CPU."""
UNREACHABLE_SECONDS = 300.0
"""Then the helper exits, and the supervisor starts one that reads the certificates and the servers' addresses again."""
INTERRUPTED = "its step was interrupted"
log = get_logger(__name__)


class Helper:
    """The machine's state is its journal. Each change of it is saved first, and then reported."""

    def __init__(self, cluster: Cluster, data_dir: DataDir, processes: ProcessTable) -> None:
        self._directory = RolloutDir(data_dir)
        self._connection = Connection(cluster, data_dir)
        self._host = hosts.build_host(cluster, data_dir, processes, self._connection)
        self._reporter = Reporter(cluster, data_dir)
        self._silences = Silences()
        self._journal = Journal.load(self._directory)
        self._rollout: Rollout | None = None

    def run(self) -> None:
        """Work until no rollout is active and the API has the machine's last report."""
        self._describe(Rollout())
        with self._reporter.beating():
            if self._journal.state in UNWATCHED:
                self._undo(self._journal.failure or INTERRUPTED)
            reached = time.monotonic()
            while True:
                self._directory.wake.unlink(missing_ok=True)
                self._watch()
                try:
                    if self._sync():
                        return
                    reached = time.monotonic()
                except RequestError as error:
                    # A helper that has applied its step must stay, because its successor would undo the step.
                    if self._journal.state is not State.APPLIED and time.monotonic() > reached + UNREACHABLE_SECONDS:
                        sys.exit(f"cannot read the rollout: {error}")
                time.sleep(self._poll_seconds())

    def _poll_seconds(self) -> float:
        machines = self._rollout.machines if self._rollout else ()
        is_waiting = any(machine.state in BUSY and machine.name != self._host.cluster.node_name for machine in machines)
        return (BUSY_POLL_SECONDS if is_waiting else POLL_SECONDS) + POLL_SECONDS_PER_MACHINE * len(machines)

    def _sync(self) -> bool:
        """Read the rollout and take the next action. Return whether the helper has finished."""
        stored = self._connection.stored_rollout()
        rollout = wire.rollout_of(stored)
        hosts.adopt_default(self._directory, rollout)
        if self._rollout is None or (rollout.survey, rollout.id) != (self._rollout.survey, self._rollout.id):
            self._describe(rollout)
        self._rollout = rollout
        self._reporter.flush()
        if rollout.is_active and not self._host.cluster.joined:
            rollout = coordinate(self._connection, stored, self._silences)
        action = next_action(rollout, self._host.cluster.node_name, self._journal.rollout, self._journal.state)
        match action:
            case Action.PREPARE:
                self._prepare(rollout, rollout.id)
            case Action.APPLY:
                self._apply(rollout)
            case Action.PASS:
                self._finish(State.RETURNED)
            case Action.CONFIRM:
                self._confirm()
            case Action.UNDO:
                self._undo("")
            case Action.FINISH:
                self._keep()
            case Action.CATCH_UP:
                self._catch_up(rollout)
        return action is Action.CATCH_UP and self._reporter.flush() and not self._directory.wake.exists()

    def _watch(self) -> None:
        """Switch back if a process has exited since the machine's turn. This needs no API."""
        if self._journal.state is State.APPLIED:
            try:
                health.check_exits(self._host.processes, self._journal.exits)
            except RolloutError as error:
                self._undo(str(error))

    # -- actions

    def _prepare(self, rollout: Rollout, name: str) -> None:
        kind = rollout.change.kind
        journal = Journal(name, kind)
        try:
            if not hosts.accepts_rollouts(self._host.cluster, self._directory, rollout):
                journal = replace(journal, state=State.OPTED_OUT, message=OPTED_OUT)
            elif kind not in STEPS:
                journal = replace(journal, state=State.FAILED, message=f"Windlass {__version__} has no step {kind!r}")
            else:
                journal = replace(journal, state=State.CHECKED, plan=STEPS[kind].prepare(self._host, rollout))
        except Exception as error:  # noqa: BLE001 - whatever a step raises, the other machines must learn of it
            journal = replace(journal, state=State.FAILED, message=_explain(error))
        is_caught_up = journal.is_catch_up and journal.state is not State.FAILED and journal.plan == Plan()
        if not is_caught_up or self._journal.is_catch_up:  # otherwise the report keeps the result of the last rollout
            self._record(journal)

    def _apply(self, rollout: Rollout) -> None:
        plan = self._journal.plan
        processes = self._host.processes
        self._record(replace(self._journal, state=State.APPLYING, pids=health.running_pids(processes, plan.processes)))
        try:
            probes = Probes(self._host, plan.processes, has_turn=not self._journal.is_catch_up)
            baseline = probes.baseline()
            stable = health.read_exits(processes, plan.processes, only_stable=True)
            STEPS[self._journal.kind].apply(self._host, plan)
            health.restart(self._host, plan.processes)
            exits = health.read_exits(processes, plan.processes) | stable
            try:
                probes.begin(baseline)
                health.settle(processes, exits, rollout.change.settle_seconds)
                unchecked = probes.verify(baseline)
            except RolloutError:
                health.check_exits(processes, exits)  # a process that exits makes the probes of the others fail
                raise
            if "apiserver" in plan.processes:
                self._reporter.write_through_own_server()
            health.check_exits(processes, exits)
            health.check_plugins(self._host, self._connection, plan.plugins)
            self._record(replace(self._journal, state=State.APPLIED, exits=exits, message=unchecked))
        except Exception as error:  # noqa: BLE001 - whatever a step raises, it must be undone
            self._undo(_explain(error))

    def _confirm(self) -> None:
        try:
            health.check_plugins(self._host, self._connection, self._journal.plan.plugins)
            STEPS[self._journal.kind].confirm(self._host, self._journal.plan)
        except Exception as error:  # noqa: BLE001 - whatever a step raises, it must be undone
            self._undo(_explain(error))
        else:
            self._record(replace(self._journal, state=State.CONFIRMED))

    def _undo(self, failure: str) -> None:
        """Switch back. `failure` is empty if another machine is the reason."""
        journal = self._journal
        processes = self._host.processes
        with suppress(OSError):  # a full disk may be what has failed
            self._record(replace(journal, state=State.RETURNING, message=failure))
        try:
            STEPS[journal.kind].undo(self._host, journal.plan)
            pids = health.running_pids(processes, journal.plan.processes)
            started = [name for name in journal.plan.processes if pids.get(name, 0) != journal.pids.get(name)]
            errors = health.restart_each(self._host, started)
        except Exception as error:  # noqa: BLE001 - the rollout must end, and name this machine
            errors = [_explain(error)]
        if not self._host.cluster.joined:  # a crash or the change may have kept a probe from deleting its objects
            delete_probes(self._connection)
        message = "\n".join(filter(None, [failure, *(f"while returning: {error}" for error in errors)]))
        self._finish(State.FAILED if message else State.RETURNED, message)

    def _finish(self, state: State, message: str = "") -> None:
        try:
            STEPS[self._journal.kind].finish(self._host, self._journal.plan)
        except Exception as error:  # noqa: BLE001 - the result stands
            message = message or f"while cleaning up: {_explain(error)}"
        hosts.delete_downloads(self._directory)
        self._record(replace(self._journal, state=state, message=message))

    def _keep(self) -> None:
        self._finish(State.DONE, self._journal.message)
        if self._journal.kind == UPGRADE:  # this process has the previous version, whose files are deleted
            os.execv(sys.executable, sys.orig_argv)  # noqa: S606 - our own command

    def _catch_up(self, rollout: Rollout) -> None:
        if self._journal.state is State.CHECKED:  # the rollout has ended before this machine's turn
            self._finish(State.RETURNED)
        name = catch_up_name(rollout)
        # Another attempt would restart processes in a loop, since each start wakes the helper.
        if self._journal.rollout == name and self._journal.state is State.FAILED and self._journal.pids:
            return
        self._prepare(hosts.as_catch_up(rollout), name)
        if self._journal.state is State.CHECKED and self._journal.plan != Plan():
            self._apply(rollout)
        if self._journal.state in (State.CHECKED, *CHANGED):
            self._finish(State.DONE)

    # -- reporting

    def _record(self, journal: Journal) -> None:
        self._connection.close()  # a restart may follow
        journal.save(self._directory)
        self._journal = journal
        log.info(
            "rollout_step", rollout=journal.rollout, kind=journal.kind, state=journal.state, detail=journal.message
        )
        self._reporter.update(**self._progress())
        self._reporter.flush()

    def _progress(self) -> dict[str, Any]:
        journal = self._journal
        entries = read_entries(self._host.data_dir.cluster_plugins)
        return {
            "rollout": journal.rollout,
            "state": journal.state,
            "message": journal.message,
            "problem": journal.message if journal.is_catch_up and journal.state is State.FAILED else "",
            "plugins": {entry["name"]: entry["version"] for entry in entries},
        }

    def _describe(self, rollout: Rollout) -> None:
        accepts = False
        with suppress(ConfigError):  # a step reports it
            accepts = hosts.accepts_rollouts(self._host.cluster, self._directory, rollout)
        facts = {kind: step.describe(self._host) for kind, step in STEPS.items()}
        environment = own_environment(self._directory)
        self._reporter.update(
            accepts=accepts,
            version=__version__,
            environment=environment,
            facts=facts,
            survey=rollout.survey,
            **self._progress(),
        )


def _explain(error: Exception) -> str:
    if isinstance(error, WindlassError | OSError):
        return str(error)
    log.error("rollout_step_crashed", exc_info=error)
    return f"{type(error).__name__}: {error}"
