"""Runs a command in a container's namespaces, cgroups and root, and waits for it. Standard library only."""

import contextlib
import os
import selectors
import signal
import socket
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass_runtime.linux import cgroups, rootfs, user_namespaces
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process import external
from windlass_runtime.process.files import read_json, start_time
from windlass_runtime.process.spawning import Child, spawn

HANGUP = b"H"
KILL = b"K"
HANGUP_SECONDS = 1.0
INSIDE = sys_.CLONE_NEWNS | sys_.CLONE_NEWCGROUP | sys_.CLONE_NEWUTS | sys_.CLONE_NEWIPC | sys_.CLONE_NEWNET
Config = Mapping[str, Any]


def run_exec(
    directory: Path, config: Config, request: Mapping[str, Any], report: socket.socket, streams: Sequence[int]
) -> None:
    """Start the command, and report over the socket until it has exited.

    Sends `T` with the terminal's descriptor, `E<reason>` if the start failed, `S` once it runs, and `X<code>` at its
    exit. `H` or a closed connection hangs the command up, and `K` kills it with all its descendants.
    """
    run = read_json(directory / "run.json") or {}
    pid = int(run.get("pid") or 0)
    if not pid or start_time(pid) != run["start"]:
        report.send(b"Ethe container is not running")
        return
    config = for_user(config, request.get("user", ""))
    container = sys_.pidfd_open(pid)
    own = cgroups.folder(config["cgroup"], cgroups.TRACKING) / f"exec-{os.getpid()}" if config["cgroups"] else None
    if request.get("launch", {}).get("pid_file"):
        child = _spawn_detached(config, request["launch"], streams, own)
    else:
        child = _spawn(config, request, streams, container, own)
    os.close(container)
    if child.terminal >= 0:
        socket.send_fds(report, [b"T"], [child.terminal])
        os.close(child.terminal)
    if child.problem:
        report.send(b"E" + child.problem)
    else:
        report.send(b"S")
        _wait(child.pid, report, own)
    code = child.wait()
    if own is not None:
        cgroups.leave(own)
    with contextlib.suppress(OSError):
        report.send(b"X" + str(code).encode())


def _spawn(config: Config, request: Config, streams: Sequence[int], container: int, own: Path | None) -> Child:
    """Fork the command into the namespaces of the pidfd `container`, and into its `own` cgroup."""
    if config["namespaces"]:
        sys_.enter(container, sys_.CLONE_NEWPID)
    # An executor's command is a program of the node, so it must not be looked up in the container's files.
    namespaces = INSIDE & ~sys_.CLONE_NEWNS if "launch" in request else INSIDE

    def enter() -> None:
        if own is not None:
            cgroups.join_child(config["cgroup"], own)
        with contextlib.suppress(OSError):
            Path("/proc/self/oom_score_adj").write_text(str(config["oom_score_adj"]))
        if config["namespaces"]:
            sys_.enter(container, namespaces)
        if config.get("first_host_id"):
            user_namespaces.join(container, config["first_host_id"], streams)

    if "launch" in request:
        return external.spawn_foreground(request["launch"], streams, enter)
    return spawn(config, request["command"], streams, enter=enter)


def _spawn_detached(config: Config, launch: Config, streams: Sequence[int], own: Path | None) -> Child:
    """Let an executor's command enter the container, and then move its process into its `own` cgroup."""
    child = external.spawn_detached(launch, config, streams, rootfs.copy_host_mounts)
    if own is not None:
        own.mkdir(exist_ok=True)
        with contextlib.suppress(ProcessLookupError):
            (own / "cgroup.procs").write_text(str(child.pid))
    return child


def for_user(config: Config, user: str) -> Config:
    """Return the record for a command of another user, if one is given. Raises OSError."""
    if not user:
        return config
    if not (config["namespaces"] or config.get("can_switch_user")):
        raise OSError("the node lacks the privilege to run a command as another user")
    return {**config, **config.get("declared_groups", {}), "user": user}


def _wait(child: int, report: socket.socket, own: Path | None) -> None:
    """Wait until the command has exited, and signal it when the driver requests that."""
    ended = sys_.pidfd_open(child)
    hung_up = False
    with selectors.DefaultSelector() as selector:
        selector.register(ended, selectors.EVENT_READ)
        selector.register(report, selectors.EVENT_READ)
        while True:
            events = selector.select(HANGUP_SECONDS if hung_up else None)
            ready = {key.fd for key, _ in events}
            if ended in ready:
                break
            message = report.recv(64) if report.fileno() in ready else b""
            if message == KILL or (hung_up and not ready):
                _kill(child, own)
            elif not hung_up:
                hung_up = True
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(child, signal.SIGHUP)
            if report.fileno() in ready and not message:
                selector.unregister(report)
    os.close(ended)


def _kill(child: int, own: Path | None) -> None:
    """Kill the command with all that it started."""
    with contextlib.suppress(ProcessLookupError):  # a detached process may have forked before it was moved to `own`
        os.killpg(child, signal.SIGKILL)
    if own is not None:
        cgroups.kill(own)
