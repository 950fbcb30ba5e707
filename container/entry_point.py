#!/opt/windlass/bin/python
"""Run a cluster for as long as the container runs. The arguments are options of `windlass up`.

For Windlass, each start of the container is a boot, and each stop is a `windlass down`. Pods cannot outlive the
container, so they get their grace period, which `windlass up --foreground` alone would not give them.
"""

import fcntl
import os
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from host_ports import forward_to_loopback, read_uplink
from machine import DATA_DIR, READY, STATE_DIR, StartError, boot

from windlass.plugin.hostfs.descriptors import pidfd_open

NOTIFY_SOCKET = STATE_DIR / "notify"
FIRST_OPTIONS = ("--node-name", "windlass", "--runtime", "process")
"""`up` remembers these. Volumes belong to a Node, so it must not take the host name, which each container changes."""


def lock_volume(data_dir: Path) -> int:
    """Return a descriptor that excludes other containers while it is open. Raises StartError."""
    descriptor = os.open(data_dir / "container.lock", os.O_CREAT | os.O_RDONLY, 0o600)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        os.close(descriptor)
        raise StartError(f"another container uses the volume at {data_dir}; stop it, or use another volume") from None
    return descriptor


def up_command(data_dir: Path, address: str, options: Sequence[str]) -> list[str]:
    """Return the command that starts the cluster. The user's options are last, so they take precedence."""
    first = () if (data_dir / "cluster.json").exists() else FIRST_OPTIONS
    # Docker forwards published ports to the container's address, and load balancers listen at the Node's.
    return ["windlass", "up", "--foreground", *first, "--node-ip", address, *options]


def run_cluster(command: Sequence[str]) -> int:
    """Run `windlass up --foreground` until it exits or a signal arrives, then stop the pods. Return an exit code."""
    signals, wakeup = socket.socketpair()
    with signals, wakeup, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notifications:
        wakeup.setblocking(False)
        signal.set_wakeup_fd(wakeup.fileno(), warn_on_full_buffer=False)
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, lambda *_: None)
        notifications.bind(str(NOTIFY_SOCKET))
        up = subprocess.Popen(command, env={**os.environ, "NOTIFY_SOCKET": str(NOTIFY_SOCKET)})  # noqa: S603 - no shell
        exited = pidfd_open(up.pid)
        while True:
            readable, _, _ = select.select([signals.fileno(), exited, notifications.fileno()], [], [])
            is_stopped = signals.fileno() in readable
            if is_stopped or exited in readable:
                break
            if notifications.recv(4096) == b"READY=1":
                READY.touch()
        is_serving = is_stopped and READY.exists()
        READY.unlink(missing_ok=True)
        signal.set_wakeup_fd(-1)
        os.close(exited)
    if is_serving:  # the pods stop while the API server and the agent still serve them
        down_code = run_down()
        up.terminate()
        up.wait()
        return down_code
    up.terminate()
    up_code = up.wait()
    down_code = run_down()
    return down_code if is_stopped else up_code or down_code


def run_down() -> int:
    """Run `windlass down`, and return its exit code."""
    return subprocess.run(["windlass", "down"], stdin=subprocess.DEVNULL, check=False).returncode  # noqa: S607


def main(options: Sequence[str]) -> int:
    """Return the container's exit code."""
    try:
        boot()
        uplink = read_uplink()
        lock_volume(DATA_DIR)
        forward_to_loopback(uplink)
    except StartError as error:
        sys.stderr.write(f"error: {error}\n")
        return 1
    return run_cluster(up_command(DATA_DIR, str(uplink.address.ip), options))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
