"""The last steps from a forked process to a container's program: set the user and privileges, then exec."""

import base64
import contextlib
import fcntl
import os
import signal
import socket
import stat
import struct
import termios
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass_runtime.linux import capabilities, defaults, identity
from windlass_runtime.linux import syscalls as sys_

PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
TIOCSPTLCK = 0x40045431
TIOCGPTPEER = 0x5441
Config = Mapping[str, Any]


def open_terminal() -> tuple[int, int]:
    """Open a terminal in this process's mount namespace, and return its master and slave descriptors."""
    ours = os.open("/dev/ptmx", os.O_RDWR | os.O_NOCTTY | os.O_CLOEXEC)
    fcntl.ioctl(ours, TIOCSPTLCK, struct.pack("i", 0))
    theirs = fcntl.ioctl(ours, TIOCGPTPEER, os.O_RDWR | os.O_NOCTTY | os.O_CLOEXEC)
    return ours, theirs


def take_terminal(theirs: int) -> None:
    """Make a terminal the session's controlling terminal and the standard streams."""
    fcntl.ioctl(theirs, termios.TIOCSCTTY, 0)
    use_streams(theirs, theirs, theirs)


def use_streams(*descriptors: int) -> None:
    """Make three descriptors the standard streams."""
    # Copy them out of the way first: a source may itself be 0, 1 or 2, which `dup2` would overwrite.
    moved = [fcntl.fcntl(d, fcntl.F_DUPFD_CLOEXEC, 10) for d in descriptors]
    for target, descriptor in enumerate(moved):
        os.dup2(descriptor, target)


def reset_signals() -> None:
    """Restore the signals that the launcher ignores. exec would keep them ignored."""
    for number in defaults.IGNORED_SIGNALS:
        signal.signal(number, signal.SIG_DFL)


def become(config: Config, argv: Sequence[str], before_exec: Callable[[], None] | None = None) -> None:
    """Execute the program, with the steps and messages of runc. Never returns. Raises OSError if it cannot be found."""
    isolated = bool(config["namespaces"])
    for name, (soft, hard) in config.get("ulimits", {}).items():
        defaults.set_ulimit(name, soft, hard)
    if isolated:
        capabilities.confine(config["capabilities"])  # before opening any path that the pod controls
        with contextlib.suppress(OSError):  # a kernel or an outer container without keyrings
            sys_.new_session_keyring()
    who = identity.resolve(
        config.get("user") or "", config.get("supplemental_groups") or (), strict=bool(config.get("strict_groups"))
    )
    env = environment(config, who, socket.gethostname(), terminal=os.isatty(0))
    program = base64.b64decode(config.get("seccomp") or "")
    reset_signals()
    if program and not config.get("no_new_privileges"):
        sys_.seccomp_filter(program)  # without no_new_privs this needs CAP_SYS_ADMIN, which is dropped below
    # Tried before and after the change of user: a home directory may be closed to the user, and one on NFS to root.
    entered = False
    with contextlib.suppress(OSError):
        _enter_directory(config["working_dir"])
        entered = True
    can_switch = config.get("can_switch_user", os.geteuid() == 0)  # a stored record may lack the key
    if isolated or (can_switch and config.get("user")):
        _change_user(who, config["capabilities"] if isolated else None)
    die_with_parent()  # only now, because a change of user clears the parent-death signal
    if not entered:
        _enter_directory(config["working_dir"])
    path = _find(argv[0], env["PATH"])
    if config.get("no_new_privileges"):
        sys_.no_new_privileges()
        if program:
            sys_.seccomp_filter(program)
    if before_exec is not None:
        before_exec()
    _exec(path, argv, env)


def environment(config: Config, who: identity.Identity, hostname: str, *, terminal: bool) -> dict[str, str]:
    """Return a program's variables, with the defaults. Raises OSError."""
    env = {"PATH": PATH, "HOSTNAME": hostname, **config["env"]}
    env["HOME"] = env.get("HOME") or who.home
    if terminal:
        env.setdefault("TERM", "xterm")
    for name, value in env.items():
        if "\0" in value:
            raise OSError(f"environment variable {name} contains a NUL byte")
    return env


def _enter_directory(path: str) -> None:
    with sys_.describing(f"cannot enter the working directory {path}"):
        os.chdir(path)
        os.getcwd()  # noqa: PTH109 - fails if a link in /proc has led out of the container's root


def give_streams(uid: int) -> None:
    """Let a user open the standard streams by name, such as /dev/stdout."""
    for descriptor in range(3):
        if stat.S_ISFIFO(os.fstat(descriptor).st_mode) or os.isatty(descriptor):  # not /dev/null, which is the node's
            os.fchown(descriptor, uid, -1)


def _change_user(who: identity.Identity, kept: Sequence[str] | None) -> None:
    give_streams(who.uid)
    # Under no_new_privs, a program gets only those of its file capabilities that this process still holds.
    sys_.prctl(sys_.PR_SET_KEEPCAPS, 1)
    identity.become(who)
    if kept is not None:
        capabilities.keep_only(kept)


def _find(name: str, search: str) -> str:
    """Return the path of a program. Raises OSError."""
    if "/" in name:
        with sys_.describing(f'exec: "{name}": stat {name}'):
            os.stat(name)  # noqa: PTH116 - only for its error
        if not _is_executable(name):
            raise OSError(f'exec: "{name}": permission denied')
        return name
    for directory in search.split(":"):
        path = f"{directory or '.'}/{name}"
        if _is_executable(path):
            return path
    raise OSError(f'exec: "{name}": executable file not found in $PATH')


def _is_executable(path: str) -> bool:
    return os.access(path, os.X_OK, effective_ids=True) and not Path(path).is_dir()


def _exec(path: str, argv: Sequence[str], env: Mapping[str, str]) -> None:
    """Execute a program, which counts as started. A wrong format or a missing interpreter is reported in its log."""
    try:
        os.execve(path, list(argv), env)  # noqa: S606 - the pod's own command, no shell
    except OSError as error:
        os.write(2, f"exec {path}: {(error.strerror or '').lower()}\n".encode(errors="replace"))
        os._exit(1)


def failure(error: BaseException) -> bytes:
    """Return an error's message for users."""
    text = str(error) or type(error).__name__
    if isinstance(error, OSError) and error.strerror:
        text = f"{error.filename}: {error.strerror}" if error.filename else error.strerror
    return text.encode(errors="replace")


def die_with_parent() -> None:
    """Make the kernel kill this process when its parent exits."""
    sys_.prctl(sys_.PR_SET_PDEATHSIG, signal.SIGKILL)
