"""Have the running host agents stop their pods, before anything else stops that the pods may need."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from threading import Thread

from windlass.cli.local.datadir import DataDir
from windlass_cluster.cluster import Cluster
from windlass_cluster.lifecycle.members import Member, members
from windlass_cluster.processes.foreground import notify
from windlass_hostlib.halting import SILENCE_SECONDS, halted_pods

SYSTEMCTL_SECONDS = 10
UNIT_SECONDS = SILENCE_SECONDS + 180
"""How long systemd waits after each message: for the next one, and then for Windlass's processes to exit."""


@contextmanager
def pods_halted(cluster: Cluster, data_dir: DataDir, longest_seconds: float, *, cleans_up: bool) -> Iterator[None]:
    """Stop the pods of all running agents at once. They start again after the block, unless their agent has exited."""
    with ExitStack() as stack:

        def halt(member: Member) -> None:
            report = partial(_report, member)
            stack.enter_context(halted_pods(data_dir.agent(member.name), longest_seconds, report, cleans_up=cleans_up))

        # Not a thread pool, for which Ctrl-C would wait.
        threads = [Thread(target=halt, args=(member,), daemon=True) for member in members(cluster, data_dir)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        yield


def _report(member: Member, message: str) -> None:
    notify(f"EXTEND_TIMEOUT_USEC={UNIT_SECONDS * 1e6:.0f}")
    member.report(message)


def is_stopped_for_shutdown() -> bool:
    """Return whether systemd is stopping this process's unit because the machine shuts down."""
    if "NOTIFY_SOCKET" not in os.environ:
        return False
    with suppress(OSError, subprocess.TimeoutExpired):
        command = ["systemctl", "is-system-running"]
        state = subprocess.run(command, capture_output=True, check=False, timeout=SYSTEMCTL_SECONDS)  # noqa: S603
        return state.stdout.strip() == b"stopping"
    return False
