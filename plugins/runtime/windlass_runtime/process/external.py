"""Starts a process with an executor's command, as `windlass_runtime.executor.Launch` describes. Standard library only.

Either way the process ends up as the caller's child, so shims and exec helpers wait for it as they do for their own.
"""

import contextlib
import os
import select
import signal
import socket
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from windlass_runtime.linux import become, cgroups
from windlass_runtime.linux import syscalls as sys_
from windlass_runtime.process.files import receive
from windlass_runtime.process.spawning import Child, fork_child

START_DESCRIPTOR = 3
START_SECONDS = 120.0
"""A start holds the launch lock, so a command that hangs would keep its pod from being deleted."""
ADOPTION_SECONDS = 10.0
ADOPTION_POLL_SECONDS = 0.005
MAX_ERROR_BYTES = 4000
HYBRID_HIERARCHY = f"{cgroups.ROOT}/unified"
Config = Mapping[str, Any]


def spawn_foreground(launch: Config, streams: Sequence[int], enter: Callable[[], None]) -> Child:
    """Run a command that becomes the process. The arguments are those of `spawning.spawn`."""
    errors, error_writer = os.pipe()
    child = fork_child(streams, enter, partial(_execute, launch, error_writer if launch["reports_start"] else None))
    os.close(error_writer)
    problem = child.problem or _read_start_error(launch, errors)
    os.close(errors)
    if problem:
        os.kill(child.pid, signal.SIGKILL)  # the caller waits for it
    return child._replace(problem=problem)


def _read_start_error(launch: Config, errors: int) -> bytes:
    """Read until the command has closed the descriptor."""
    text = b""
    while select.select([errors], [], [], START_SECONDS)[0]:
        more = os.read(errors, MAX_ERROR_BYTES - len(text))
        if not more:
            return text.strip()
        text += more
    return text or f"{launch['command'][0]} did not close descriptor 3 within {START_SECONDS:g} s".encode()


def spawn_detached(launch: Config, config: Config, streams: Sequence[int], prepare: Callable[[], None]) -> Child:
    """Run a command that detaches, and adopt its process. `prepare` runs in the command's mount namespace.

    Raises OSError.
    """

    def enter() -> None:
        Path("/proc/self/oom_score_adj").write_text(str(config["oom_score_adj"]))
        prepare()
        # Windlass uses version 1 on a machine that has both versions, and crun fails if it sees both.
        if os.path.ismount(HYBRID_HIERARCHY):
            sys_.unmount(HYBRID_HIERARCHY)

    os.chdir(launch["directory"])  # a socket's absolute path could be too long
    has_terminal = not streams
    with socket.socket(socket.AF_UNIX) as console:
        if has_terminal:
            console.bind(launch["console_socket"])
            console.listen()
            streams = _streams_beside_terminal()
        sys_.prctl(sys_.PR_SET_CHILD_SUBREAPER, 1)
        _run_to_end(launch, streams, enter)
        pid = _adopted_pid(launch, config["cgroup"])
        sys_.prctl(sys_.PR_SET_CHILD_SUBREAPER, 0)
        terminal = _receive_terminal(launch, console) if has_terminal else -1
    os.chdir("/")
    return Child(pid, terminal, b"")


def _streams_beside_terminal() -> list[int]:
    """Return streams for the command alone. Only its errors are kept."""
    return [os.open(os.devnull, os.O_RDONLY), os.open(os.devnull, os.O_WRONLY), sys_.memfd_create("stderr")]


def _run_to_end(launch: Config, streams: Sequence[int], enter: Callable[[], None]) -> None:
    """Run the command until it exits. Raises OSError with its stderr."""
    program = launch["command"][0]
    with sys_.opened(f"/proc/self/fd/{streams[2]}", os.O_RDONLY | os.O_NONBLOCK) as stderr:
        command = fork_child(streams, enter, partial(_execute, launch, None))
        if not sys_.exits_within(command.pid, START_SECONDS):
            os.killpg(command.pid, signal.SIGKILL)
            raise OSError(f"{program} did not detach within {START_SECONDS:g} s")
        if code := command.wait():
            problem = command.problem
            with contextlib.suppress(BlockingIOError):
                problem = problem or os.read(stderr, MAX_ERROR_BYTES)
            raise OSError(problem.decode(errors="replace").strip() or f"{program} exited with {code}")


def _adopted_pid(launch: Config, group: str) -> int:
    """Return the process that the command has started. Raises OSError if it is missing, or would have no limits."""
    program = launch["command"][0]
    try:
        pid = int(Path(launch["pid_file"]).read_text())
        _await_adoption(pid)
    except (OSError, ValueError) as error:
        raise OSError(f"{program} left no process whose ID is in the file {launch['pid_file']}: {error}") from error
    if group not in Path(f"/proc/{pid}/cgroup").read_text() and not _is_exiting(pid):
        os.kill(pid, signal.SIGKILL)
        raise OSError(f"{program} did not start its process in the cgroup /{group}, which has the container's limits")
    return pid


def _await_adoption(pid: int) -> None:
    """Wait until a process is our child. crun's helper, which is its parent, exits a moment after crun itself."""
    deadline = time.monotonic() + ADOPTION_SECONDS
    while time.monotonic() < deadline:
        with contextlib.suppress(ChildProcessError):
            os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT)
            return
        os.kill(pid, 0)  # fails if it does not exist
        time.sleep(ADOPTION_POLL_SECONDS)
    raise OSError(f"process {pid} still has another parent")


def _is_exiting(pid: int) -> bool:
    """Return whether a child has begun to exit. From then on, version 1 no longer shows its cgroups."""
    exiting_flag = 0x4
    fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    return bool(int(fields[6]) & exiting_flag)


def _receive_terminal(launch: Config, console: socket.socket) -> int:
    console.setblocking(False)  # the command has exited, so it has sent all that it will
    with contextlib.suppress(BlockingIOError), console.accept()[0] as connection:
        connection.setblocking(False)
        _, descriptors = receive(connection, 4096, 1)
        if descriptors:
            return descriptors[0]
    raise OSError(f"{launch['command'][0]} sent no terminal to {launch['console_socket']}")


def _execute(launch: Config, error_writer: int | None) -> None:
    """Execute the command. It gets none of the pod's variables, because LD_PRELOAD would run the pod's code as root."""
    become.reset_signals()
    become.give_streams(launch["uid"])
    os.chdir(launch["directory"])
    if error_writer is not None:
        os.dup2(error_writer, START_DESCRIPTOR)
        os.set_inheritable(START_DESCRIPTOR, True)
    command = launch["command"]
    with sys_.describing(f"cannot run {command[0]} on this node"):
        os.execvpe(command[0], command, {"PATH": f"{os.environ['PATH']}:{become.PATH}"})  # noqa: S606 - no shell


def remove_directory(launch: Config) -> None:
    """Remove the files of a process that has exited. Probes would otherwise fill the disk."""
    import shutil  # noqa: PLC0415 - it loads three compression libraries, which every shim would keep in memory

    shutil.rmtree(launch["directory"], ignore_errors=True)


def reap_others(pid: int) -> bool:
    """Reap the command's helpers, and return whether `pid` is the only child that remains."""
    try:
        children = set(map(int, Path("/proc/thread-self/children").read_text().split()))
    except FileNotFoundError:  # not every kernel has the file
        return False
    running = [other for other in children - {pid} if os.waitpid(other, os.WNOHANG)[0] == 0]
    return not running
