"""A container's shim starts it, is its parent, and outlives the agent. Standard library only.

A shim is a fork of the launcher (`launcher.py`). It reports to the driver over a socket whether the container started.
It then becomes a waiter, and leaves the log and the exit status to the monitor (`monitor.py`). A terminal or an open
stdin cannot be passed from one monitor to the next, so the shim of such a container does that work itself, as do all
shims without root and those that have hooks to run after the exit.

All state is in atomically written files in the container's directory: `config.json`, `run.json` and `exit.json`.
"""

import contextlib
import json
import os
import resource
import selectors
import signal
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from windlass_runtime.linux import become, cgroups, defaults, pausing, rootfs, user_namespaces, waiter
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.linux.hooks import Hooks
from windlass_runtime.process import external, frames
from windlass_runtime.process.console import Client, Console, send_exit
from windlass_runtime.process.crilog import LogWriter
from windlass_runtime.process.files import (
    boot_id,
    open_pipes,
    read_bytes,
    reserve_json,
    start_time,
    write_json,
    write_reserved_json,
)
from windlass_runtime.process.spawning import Child, spawn

START_ERROR = 128
READ_BYTES = 64 * 1024
DRAIN_READS = 256
"""More than a pipe or terminal holds. A process outside the container could write to it for ever."""
CONGESTED_POLL_SECONDS = 1.0
MONITOR_FILES = 4096
"""The monitor needs seven descriptors per container. With a lower limit than this, shims do not depend on it."""
Config = Mapping[str, Any]


@dataclass(slots=True)
class Streams:
    """The shim's ends of a container's streams; -1 for none. With a terminal, all of them are the terminal."""

    stdin: int = -1
    stdout: int = -1
    stderr: int = -1
    terminal: bool = False


def run_sandbox(directory: Path, config: Config) -> None:
    """Become the sandbox's process: new namespaces, then the pause program. Raises OSError."""
    isolated = config["namespaces"]
    state_dir = directory.absolute().parents[1]
    os.chdir(directory)  # from a user namespace, the directories above it may be closed
    root = _unshare(state_dir, config) if isolated else None
    ready, go = os.pipe()
    # After unshare, only children are in the new PID namespace. The first one is its process 1.
    child = os.fork() if isolated and config["unshare"] & sys_.CLONE_NEWPID else 0
    if child == 0:
        os.close(go)
        pid = os.getpid()
        if pid == 1:
            os.read(ready, 1)
        else:
            _record_sandbox(pid)
        if isolated:
            _configure_namespaces(config)
        become.reset_signals()
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # orphans of the pod leave no zombies
        pausing.run(state_dir, root)
    _record_sandbox(child)
    os.close(go)


def _unshare(state_dir: Path, config: Config) -> int:
    """Make the sandbox's mounts, which takes the host's privileges, and enter new namespaces. Return pause's root."""
    first_id = config.get("first_host_id", 0)
    if config.get("shm") and not os.path.ismount(config["shm"]):
        Path(config["shm"]).mkdir(exist_ok=True)
        flags = sys_.MS_NOSUID | sys_.MS_NODEV | sys_.MS_NOEXEC
        sys_.mount("shm", config["shm"], "tmpfs", flags, f"mode=1777,size=64m,uid={first_id},gid={first_id}")
    users = user_namespaces.create(first_id) if first_id else None
    root = pausing.mount_root(state_dir, users)
    if users is not None:
        user_namespaces.enter(users)
    sys_.unshare(config["unshare"])
    return root


def _record_sandbox(pid: int) -> None:
    write_json(Path("run.json"), {"pid": pid, "start": start_time(pid), "boot": boot_id()})


def _configure_namespaces(config: Config) -> None:
    """Set the host name and the sysctls. In a user namespace only its root may, which cannot write the records."""
    last_group = defaults.LAST_GROUP
    if config.get("first_host_id"):
        user_namespaces.become_root()
        last_group = user_namespaces.IDS - 1
    if config.get("hostname") and config["unshare"] & sys_.CLONE_NEWUTS:
        socket.sethostname(config["hostname"])
    if config["unshare"] & sys_.CLONE_NEWNET:
        defaults.apply_to_network(last_group)
    for name, value in config["sysctls"].items():
        defaults.set_sysctl(name, value)


def _join_namespaces(config: Config) -> None:
    """Enter the sandbox's namespaces, and the pid namespace that the container's processes shall be in."""
    with sys_.closing(sys_.pidfd_open(config["sandbox_pid"])) as sandbox:
        sys_.enter(sandbox, sys_.CLONE_NEWNET | sys_.CLONE_NEWIPC | sys_.CLONE_NEWUTS)
    shared = config.get("pid_of") or 0
    if shared:
        target = sys_.pidfd_open(shared)
        sys_.enter(target, sys_.CLONE_NEWPID)
        os.close(target)
    elif not config.get("host_pid"):
        sys_.unshare(sys_.CLONE_NEWPID)


def _log_writer(config: Config) -> LogWriter:
    return LogWriter(Path(config["log_path"]), rotate_bytes=config["log_max_bytes"], max_files=config["log_max_files"])


def _spawn(
    directory: Path, config: Config, lock: int, hooks: Hooks | None, template: int | None
) -> tuple[Child, Streams]:
    """Fork the container, and return it with the shim's ends of its streams. Raises OSError."""
    launch = config.get("launch")  # an executor's command
    detaches = bool(launch and launch["pid_file"])

    def enter() -> None:
        if config["cgroups"]:
            cgroups.join(config["cgroup"])
        Path("/proc/self/oom_score_adj").write_text(str(config["oom_score_adj"]))
        os.close(lock)
        users = user_namespaces.of_process(config["sandbox_pid"]) if config.get("first_host_id") else None
        if launch:
            rootfs.mount_beside_host(directory, config)
        elif config["namespaces"]:
            rootfs.enter(directory, config, users, hooks.before_pivot if hooks else None, template)
        if users is not None:
            user_namespaces.join(users, config["first_host_id"], theirs)
            sys_.unshare(sys_.CLONE_NEWNS)  # a copy that the pod owns: it may add mounts, but not undo ours

    _prepare(config)
    if config["namespaces"] and not detaches:
        _join_namespaces(config)
    ours, theirs = ((-1, -1, -1), ()) if config.get("tty") else open_pipes(stdin=bool(config.get("stdin")))
    if not launch:
        child = spawn(config, config["argv"], theirs, enter=enter, hooks=hooks)
    elif detaches:
        cgroups.create_parents(config["cgroup"])
        child = external.spawn_detached(launch, config, theirs, partial(rootfs.stage, directory, config))
    else:
        child = external.spawn_foreground(launch, theirs, enter)
    if hooks and not child.problem:
        child = _after_start(child, hooks)
    return child, Streams(*ours) if theirs else Streams(child.terminal, child.terminal, terminal=True)


def _prepare(config: Config) -> None:
    """Check the working directory and the log, and create the cgroup. Raises OSError."""
    if not config["working_dir"].startswith("/"):
        raise OSError(f"the working directory {config['working_dir']} must be an absolute path")
    with contextlib.closing(_log_writer(config)) as log:
        if log.problem:
            raise OSError(log.problem)
    if config["cgroups"]:
        rules = None if config.get("privileged") else config["device_rules"]
        cgroups.create(config["cgroup"], config["resources"], rules)


def _after_start(child: Child, hooks: Hooks) -> Child:
    """Run the poststart hooks. As with runc, the start fails if one of them does."""
    try:
        hooks.after_start()
    except OSError as error:
        os.kill(child.pid, signal.SIGKILL)
        return child._replace(problem=become.failure(error))
    return child


class Pump:
    """Copies a container's output to its log and to attached clients, until the descriptor `ended` is readable."""

    def __init__(self, directory: Path, config: Config, streams: Streams, *, ended: int) -> None:
        self._sources = {streams.stdout: "stdout"}
        if not streams.terminal:
            self._sources[streams.stderr] = "stderr"
        terminal = streams.stdout if streams.terminal else -1
        stdin = os.dup(streams.stdin) if config.get("stdin") and streams.stdin >= 0 else -1
        if streams.stdin >= 0 and not streams.terminal:
            os.close(streams.stdin)
        once = bool(config.get("stdin_once"))
        self._selector = selectors.EpollSelector()
        self.console = Console(directory, self._selector, stdin=stdin, terminal=terminal, once=once)
        self._ended = ended
        self._selector.register(ended, selectors.EVENT_READ)
        self.log = _log_writer(config)
        self._reading = False
        self._listen()

    def fileno(self) -> int:
        """Return a descriptor that is readable when `step` has work."""
        return self._selector.fileno()

    def step(self, timeout_seconds: float | None) -> bool:
        """Wait for work and do it. Return whether the container is still running."""
        ready = self._selector.select(timeout_seconds)
        for key, mask in ready:
            if key.fd != self._ended and key.fd in self._selector.get_map():  # an earlier callback may have removed it
                callback: Callable[[int], None] = key.data
                callback(mask)
        self.console.cut_stalled()
        self._listen()
        return all(key.fd != self._ended for key, _ in ready)

    def drain(self) -> None:
        """Copy the output that an exited container has left."""
        for descriptor in self._sources:
            for _ in range(DRAIN_READS):
                if not self._copy(descriptor, last=True):
                    break
        self.log.flush()

    def close(self) -> None:
        """Close the log and the clients' connections. The streams stay open."""
        self.log.close()
        for client in self.console.release():
            client.socket.close()
        self._selector.close()

    def _listen(self) -> None:
        """Read the container's output unless a client has to catch up."""
        should_read = not self.console.congested
        if self._reading == should_read:
            return
        self._reading = should_read
        for descriptor in self._sources:
            if self._reading:
                os.set_blocking(descriptor, False)
                self._selector.register(descriptor, selectors.EVENT_READ, self._reader(descriptor))
            else:
                self._selector.unregister(descriptor)

    def _reader(self, descriptor: int) -> Callable[[int], None]:
        def read(_mask: int) -> None:
            if not self._copy(descriptor):
                self._selector.unregister(descriptor)
                del self._sources[descriptor]

        return read

    def _copy(self, descriptor: int, *, last: bool = False) -> bool:
        """Copy the available output. Return False at its end, or if there is none and this is the `last` call."""
        stream = self._sources[descriptor]
        try:
            data = os.read(descriptor, READ_BYTES)
        except BlockingIOError:
            return not last
        except OSError:
            return False  # a terminal whose other end is closed
        if data:
            self.log.feed(stream, data)
            self.console.send(frames.STDOUT if stream == "stdout" else frames.STDERR, data)
        return bool(data)


def run_container(
    directory: Path,
    config: Config,
    report: socket.socket,
    lock: int,
    template: int | None,
    clients: Sequence[socket.socket],
) -> None:
    """Start the container, release the launch lock, report, and stay until the container has exited.

    `clients` have attached before the start.
    """
    stages = {hook["stage"] for hook in (config.get("cdi") or {}).get("hooks", ())}
    hooks = Hooks(directory, config) if stages else None
    reserve_json(directory / "exit.json")  # another pod may fill the disk, and a success must not become a failure
    try:
        child, streams = _spawn(directory, config, lock, hooks, template)
    except OSError as error:
        child = Child(0, -1, become.failure(error))
        streams = Streams()
    if problem := child.problem:
        if child.pid:
            child.wait()
        kill_leftovers(config)
        if child.pid and hooks:
            hooks.after_exit()
        _write_exit(directory, START_ERROR, "StartError", problem.decode(errors="replace"))
        report.send(problem)
        send_exit([Client(connection) for connection in clients], START_ERROR)
        return
    mine = os.getpid()
    run = {"pid": child.pid, "start": start_time(child.pid), "shim": mine, "shim_start": start_time(mine)}
    started = {**run, "boot": boot_id(), "started_at": time.time()}
    has_own_work = streams.stdin >= 0 or bool(clients) or "poststop" in stages
    if "launch" in config and not external.reap_others(child.pid):
        has_own_work = True  # a waiter would report the exit of any child as the container's
    if config["namespaces"] and not has_own_work and resource.getrlimit(resource.RLIMIT_NOFILE)[0] >= MONITOR_FILES:
        status, status_writer = os.pipe()
        pipes = [streams.stdout, streams.stderr, status]
        write_json(directory / "run.json", {**started, "pipes": pipes})
        waiter.run(directory.parents[1], directory.name, status=status_writer, held=pipes)  # closes `lock` and `report`
    pump = Pump(directory, config, streams, ended=sys_.pidfd_open(child.pid))
    for connection in clients:
        pump.console.add(connection)
    write_json(directory / "run.json", started)
    os.close(lock)
    report.close()
    _serve(directory, config, child, pump, hooks)


def _serve(directory: Path, config: Config, child: Child, pump: Pump, hooks: Hooks | None) -> None:
    """Do the monitor's work for this shim's own container."""
    while pump.step(CONGESTED_POLL_SECONDS if pump.console.congested else None):
        pass
    if not config["namespaces"]:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(child.pid, signal.SIGKILL)
    kill_leftovers(config)
    pump.drain()
    code = child.wait()
    hook_failures = hooks.after_exit() if hooks else ""
    record_exit(directory, config, code, hook_failures)
    if clients := pump.console.release():
        if config["namespaces"]:  # children would go into the container's pid namespace, which is gone
            sys_.setns("/proc/self/ns/pid")
        if os.fork() == 0:  # the driver waits for this process to exit, and clients may be slow
            send_exit(clients, code)
            os._exit(0)


def kill_leftovers(config: Config) -> None:
    """Kill the processes that remain after the container's first one, as in a shared pid namespace."""
    if config["cgroups"]:
        with contextlib.suppress(OSError):  # one in uninterruptible sleep must not hide the exit status
            cgroups.kill(cgroups.folder(config["cgroup"], cgroups.TRACKING))


def record_exit(directory: Path, config: Config, code: int, message: str = "") -> None:
    """Write the exit status. As in containerd, the OOM kill of any process is the reason, whatever the exit code."""
    oom = config["cgroups"] and cgroups.oom_kills(config["cgroup"]) > 0
    reason = "Completed" if code == 0 else "Error"
    _write_exit(directory, code, "OOMKilled" if oom else reason, message)


def _write_exit(directory: Path, code: int, reason: str, message: str) -> None:
    ended = {"exit_code": code, "finished_at": time.time(), "reason": reason, "message": message}
    write_reserved_json(directory / "exit.json", ended)


def load(directory: Path) -> Config:
    """Read the record that the driver wrote."""
    return dict(json.loads(read_bytes(directory / "config.json")))
