"""Run scripts on another machine with the user's own `ssh` and its configuration."""

import re
import shlex
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import IO

from windlass import WindlassError
from windlass.plugin.hostfs.packages import install_hint

SSH_FAILED = 255
LOCAL_SECONDS = 60
LOGIN_SECONDS = 600
"""It includes the time in which the user confirms a host key and types a password."""
IDLE_SECONDS = 900
"""After this, a shared connection closes by itself. That matters only if this process is killed."""
MAX_ERROR_LINES = 15
MAX_PORT = 65535
HOST_AND_PORT = re.compile(r"(?P<user>.*@)?(?:\[(?P<ipv6>[^]]+)\]|(?P<host>[^:@]+))(?::(?P<port>[^:@]*))?")
"""It matches neither an IPv6 address without brackets nor an `ssh://` URL, which ssh reads itself."""
FOR_SCRIPTS = ("RequestTTY=no", "RemoteCommand=none", "ClearAllForwardings=yes", "ForwardX11=no")
"""Settings for interactive logins would garble the data that a script reads, or replace the script."""


class MachineError(WindlassError):
    """A step has failed for one machine."""


@dataclass(frozen=True, slots=True)
class Session:
    """A login on a machine. `command` is `ssh` with all its arguments, up to the remote command."""

    destination: str
    command: Sequence[str]

    def run(
        self,
        script: str,
        arguments: Sequence[str] = (),
        *,
        sudo: bool = False,
        stdin: IO[bytes] | None = None,
        on_line: Callable[[str], None] = lambda _: None,
    ) -> list[str]:
        """Run a script in `sh`, and return the lines of both its output streams. Raises MachineError if it fails.

        Secrets belong in `stdin`, because the users of both machines can see the arguments.
        """
        # The login shell may be csh, in which a quoted word cannot span lines.
        words = ["sh", "-c", " ".join(script.split("\n")), "sh", *arguments]
        remote = shlex.join(["sudo", "-H", "-n", *words] if sudo else words)
        lines = []
        with subprocess.Popen(  # noqa: S603 - the remote command is quoted
            [*self.command, remote],
            stdin=stdin or subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
        ) as process:
            for line in process.stdout or ():
                lines.append(line.rstrip())
                on_line(lines[-1])
        if process.returncode:
            reason = "the SSH connection was lost" if process.returncode == SSH_FAILED else ""
            raise MachineError(_last_lines([reason, *lines]) or f"exit status {process.returncode}")
        return lines


def check_installed() -> None:
    """Raise WindlassError if this machine has no SSH client."""
    if shutil.which("ssh") is None:
        raise WindlassError(f"the command `ssh` is not on the PATH; {install_hint('openssh-client')}")


def split_port(destination: str) -> tuple[str, list[str]]:
    """Return `[USER@]HOST[:PORT]` as ssh's destination and options. Raises MachineError."""
    found = HOST_AND_PORT.fullmatch(destination)
    if found is None or destination.startswith("ssh://"):
        return destination, []
    login = f"{found['user'] or ''}{found['ipv6'] or found['host']}"
    port = found["port"]
    if port is None:
        return login, []
    if not (port.isdecimal() and 0 < int(port) <= MAX_PORT):
        raise MachineError(
            f"{port!r} is not a port; name a machine as in root@192.0.2.2:2222 or root@[2001:db8::2]:2222"
        )
    return login, ["-p", port]


@contextmanager
def logged_in(destination: str, options: Sequence[str]) -> Iterator[Session]:
    """Log in once, so that the user answers each prompt once. `options` are arguments of ssh. Raises MachineError."""
    login, port_options = split_port(destination)
    options = [*port_options, *options]
    # For each setting, ssh takes the first value, and the command line comes before its configuration files.
    ssh = ["ssh", *_as_options(FOR_SCRIPTS), *options]
    ssh += _as_options(safety_settings(_effective_settings(ssh, login)))
    with tempfile.TemporaryDirectory(prefix="windlass-ssh-", dir="/tmp") as directory:  # a socket's path must be short
        ssh += ["-S", f"{directory}/control"]
        try:
            _open_shared_connection(ssh, login, by_hand=shlex.join(["ssh", *options, login]))
            yield Session(destination, [*ssh, "-o", "ControlMaster=no", "--", login])
        finally:
            closing = [*ssh, "-O", "exit", "--", login]
            subprocess.run(closing, capture_output=True, timeout=LOCAL_SECONDS, check=False)  # noqa: S603 - no shell


def safety_settings(configured: dict[str, str]) -> list[str]:
    """Return what to add to the user's settings, so that host keys are checked and a dead connection is noticed."""
    settings = []
    if configured.get("stricthostkeychecking") in ("false", "no", "off"):  # the machine gets a token for the cluster
        settings.append("StrictHostKeyChecking=ask")
    if configured.get("connecttimeout", "none") == "none":
        settings.append("ConnectTimeout=20")
    if configured.get("serveraliveinterval", "0") == "0":
        settings.append("ServerAliveInterval=20")
    return settings


def _as_options(settings: Sequence[str]) -> list[str]:
    return [word for setting in settings for word in ("-o", setting)]


def _effective_settings(ssh: Sequence[str], destination: str) -> dict[str, str]:
    done = subprocess.run(  # noqa: S603 - no shell
        [*ssh, "-G", "--", destination], capture_output=True, text=True, timeout=LOCAL_SECONDS, check=False
    )
    if done.returncode:
        raise MachineError(f"ssh rejects the destination or its options: {_last_lines(done.stderr.splitlines())}")
    pairs = (line.partition(" ") for line in done.stdout.splitlines())
    return {key: value for key, _, value in pairs}


def _open_shared_connection(ssh: Sequence[str], destination: str, by_hand: str) -> None:
    sharing = _as_options(["ControlMaster=yes", f"ControlPersist={IDLE_SECONDS}"])
    with tempfile.TemporaryFile("w+", errors="replace") as output:  # the connection would keep a pipe open
        try:
            done = subprocess.run(  # noqa: S603 - no shell
                [*ssh, *sharing, "--", destination, "true"],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                timeout=LOGIN_SECONDS,
                check=False,
            )
        except subprocess.TimeoutExpired:
            raise MachineError(f"the login did not finish within {LOGIN_SECONDS} s") from None
        output.seek(0)
        printed = output.read()
    if done.returncode:
        advice = f"make `{by_hand} true` work first"
        if "Host key verification failed" in printed:
            advice = f"run `{by_hand}` and check the host key, or pass `-o StrictHostKeyChecking=accept-new`"
        raise MachineError(f"cannot log in; {advice}:\n  {_last_lines(printed.splitlines())}")


def _last_lines(lines: Sequence[str]) -> str:
    written = [line.removeprefix("windlass: ") for line in lines if line.strip()]
    return "\n  ".join(written[-MAX_ERROR_LINES:])
