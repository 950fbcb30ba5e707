"""Print, and run other programs. Neither a lost terminal nor a closed pipe interrupts the work."""

import os
import subprocess
import threading
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

STDOUT = 1
STDERR = 2
PROGRAM_SECONDS = 3600
MAX_ERROR_LINES = 15


class BundleError(Exception):
    """An expected failure. The message says what to do."""


def report(text: str, descriptor: int = STDOUT) -> None:
    """Print a line, with control characters escaped. It is dropped if nobody reads it."""
    escaped = "".join(one if one.isprintable() or one == "\n" else ascii(one)[1:-1] for one in text)
    with suppress(OSError):
        os.write(descriptor, f"{escaped}\n".encode())


def progress(text: str) -> None:
    """Print a line on standard error."""
    report(text, STDERR)


def output_of(title: str, command: Sequence[str | Path], environment: Mapping[str, str] | None = None) -> str:
    """Run a program, and return its standard output. Raises BundleError, which calls it `title`."""
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            command,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=PROGRAM_SECONDS,
            check=False,
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise BundleError(f"{title} failed: {error}") from None
    if done.returncode:
        lines = (done.stdout + done.stderr).splitlines()[-MAX_ERROR_LINES:]
        raise BundleError("\n  ".join([f"{title} failed with status {done.returncode}:", *lines]))
    return done.stdout


def succeeds(command: Sequence[str], environment: Mapping[str, str]) -> bool:
    """Run a program and show its output. It writes to pipes, so it does not notice if the terminal is lost."""
    with subprocess.Popen(  # noqa: S603 - no shell
        command,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        errors="replace",
    ) as process:
        errors = threading.Thread(target=_relay, args=(process.stderr, STDERR), daemon=True)
        errors.start()
        _relay(process.stdout, STDOUT)
        errors.join()
    return process.returncode == 0


def _relay(lines: Iterable[str] | None, descriptor: int) -> None:
    for line in lines or ():
        report(line.removesuffix("\n"), descriptor)


def release_of(windlass: Path) -> str:
    """Return the release of a `windlass` command, such as `0.6.0 (commit 0123456789ab)`. Raises BundleError."""
    printed = output_of(f"`{windlass} version`", [windlass, "version"])
    return printed.partition("\n")[0].removeprefix("windlass ")


def offline_environment(wheels: Path) -> dict[str, str]:
    """Return this process's variables, but pip and uv take packages from the folder `wheels` and from nowhere else."""
    own = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "UV_"))}
    for_pip = {"PIP_CONFIG_FILE": os.devnull, "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": wheels.as_uri()}
    for_uv = {"UV_NO_CONFIG": "1", "UV_OFFLINE": "1", "UV_FIND_LINKS": str(wheels)}
    return own | for_pip | for_uv
