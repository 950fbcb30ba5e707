"""Signals a container's main process directly, where that has the same effect as a request to Docker.

For each signal, the daemon writes the container's state to disk and starts runc, which then makes this one system call.
"""

import os
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from windlass.plugin.hostfs.descriptors import pidfd_open, pidfd_send_signal

RUNC = ("runc", "io.containerd.runc.v2")
"""With another runtime, such as gVisor or Kata, the process that Docker reports is not the container's."""


def is_alive(attrs: Mapping[str, Any]) -> bool:
    """Return whether the process of an inspect result is known to exist. After False, only the daemon can tell."""
    if attrs["HostConfig"].get("Runtime") not in RUNC:
        return False
    try:
        # The pid may have been reused, or be from another PID namespace.
        return attrs["Id"] in Path(f"/proc/{attrs['State']['Pid']}/cgroup").read_text()
    except OSError:
        return False


def send_directly(attrs: Mapping[str, Any], name: str) -> bool:
    """Send a signal to the process of an inspect result. Return False if the daemon has to do it."""
    state = attrs["State"]
    number = signal.Signals.__members__.get(name)
    if number is None or state.get("Paused") or attrs["HostConfig"].get("Runtime") not in RUNC:
        return False
    try:
        process = pidfd_open(state["Pid"])
    except OSError:
        return False
    try:
        if not is_alive(attrs):  # the descriptor stays with the process checked here
            return False
        pidfd_send_signal(process, number)
    except OSError:
        return False
    finally:
        os.close(process)
    return True
