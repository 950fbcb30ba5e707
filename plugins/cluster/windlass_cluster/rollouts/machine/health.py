"""Restart a machine's processes, and find out whether they stay healthy."""

import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from tempfile import NamedTemporaryFile

from windlass.apis.resources import PLUGINREPORTS
from windlass.cli.local.command_lines import WINDLASS
from windlass.cli.local.processes.records import ZOOKEEPER
from windlass.cli.local.ready import log_tail
from windlass.client.messages import path_of
from windlass.clock import parse_rfc3339
from windlass_cluster.processes import ProcessTable
from windlass_cluster.rollouts.machine.children import MAX_OUTPUT_CHARACTERS, run_child
from windlass_cluster.rollouts.machine.connection import Connection, RequestError
from windlass_cluster.rollouts.machine.control_plane import own_reports
from windlass_cluster.rollouts.machine.step import Host
from windlass_cluster.rollouts.model import RolloutError

RESTART_SECONDS = 90.0
"""For each process."""
POLL_SECONDS = 0.25
RECENTLY = timedelta(minutes=2)


def restart(host: Host, names: Sequence[str]) -> None:
    """Restart processes, and wait until they are ready. Raises RolloutError."""
    if not names:
        return
    title = f"restarting {', '.join(names)}"
    with NamedTemporaryFile("r", encoding="utf-8", errors="replace") as reason_file:
        options = ["--data-dir", str(host.data_dir.root), "--reason-file", reason_file.name]
        # Unless it is named, a ZooKeeper member that the quorum needs is skipped.
        named = () if ZOOKEEPER in names else names
        command = [*WINDLASS, "builtin:restart", *options, *named]
        try:
            run_child(host, title, command, RESTART_SECONDS * len(names))
        except RolloutError as error:
            reason = reason_file.read()
            if reason:  # the output also has progress, and advice that does not suit a rollout
                raise RolloutError(f"{title} failed: {reason[-MAX_OUTPUT_CHARACTERS:]}") from error
            raise
        finally:
            host.processes.keep_running(*names)  # the command may have been killed between a stop and a start


def restart_each(host: Host, names: Sequence[str]) -> list[str]:
    """Restart processes even if one of them fails, and return the errors."""
    with suppress(RolloutError):
        restart(host, names)
        return []
    errors = []
    for name in names:
        try:
            if name != ZOOKEEPER:  # for this name, `restart` would restart all processes again
                restart(host, [name])
        except RolloutError as error:
            errors.append(str(error))
    return errors


def running_pids(processes: ProcessTable, names: Collection[str]) -> dict[str, int]:
    """Return the IDs of those processes that run."""
    return {record.name: record.pid for record in processes.all() if record.name in names and record.running}


def read_exits(processes: ProcessTable, names: Collection[str], *, only_stable: bool = False) -> dict[str, str]:
    """Return for each process a text that changes when it exits unexpectedly.

    `only_stable` leaves out those that have exited recently, and may do so again before they are restarted.
    """
    exits = {}
    now = datetime.now(UTC)
    for record in processes.all():
        # An exit that is far in the future was recorded by a wrong clock, and is not recent.
        is_stable = not record.last_exit_time or abs(now - parse_rfc3339(record.last_exit_time)) > RECENTLY
        if record.name in names and (not only_stable or (is_stable and record.running)):
            exits[record.name] = f"{record.restarts} {record.last_exit_time}"
    return exits


def check_exits(processes: ProcessTable, exits: Mapping[str, str]) -> None:
    """Raise RolloutError if a process has exited unexpectedly since `read_exits`."""
    for name, now in read_exits(processes, exits).items():
        if now != exits[name]:
            raise RolloutError(f"{name} {processes.exit_reason(name)} after its restart; {log_tail(processes, name)}")


def settle(processes: ProcessTable, exits: Mapping[str, str], seconds: float) -> None:
    """Raise RolloutError unless the processes keep running for some time."""
    deadline = time.monotonic() + seconds
    while exits and time.monotonic() < deadline:
        check_exits(processes, exits)
        time.sleep(POLL_SECONDS)
    check_exits(processes, exits)
    stopped = exits.keys() - processes.running()
    if stopped:
        name = stopped.pop()
        raise RolloutError(f"{name} does not run; {log_tail(processes, name)}")


def check_plugins(host: Host, connection: Connection, plugins: Collection[str]) -> None:
    """Raise RolloutError if one of this machine's processes has reported that one of these plugins has failed."""
    nodes = [node for node, _ in host.cluster.identities()]
    reports = []
    with suppress(RequestError):  # the reports are optional
        if plugins and host.cluster.joined:
            reports = [connection.request(path_of(PLUGINREPORTS, name=node)) for node in nodes]
        elif plugins:
            reports = connection.items(PLUGINREPORTS)
    for spec in own_reports(host, reports):
        for plugin in spec.get("plugins") or ():
            if plugin["name"] in plugins and plugin["state"] == "failed":
                raise RolloutError(f"plugin {plugin['name']} failed in {spec['process']}: {plugin.get('reason', '')}")
