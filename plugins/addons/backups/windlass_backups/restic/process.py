"""Runs restic once.

Credentials are passed in the environment and in anonymous files, so none is in a command line or stays on a disk.
"""

import asyncio
import os
import shutil
import signal
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from windlass.plugin.hostfs.descriptors import memfd_create
from windlass.plugin.hostfs.files import read_or_empty, staging_directory
from windlass.plugin.hostfs.packages import install_hint
from windlass_backups.restic.errors import ResticError, classify, failure, is_retrying_in_vain
from windlass_backups.restic.locations import (
    CA,
    KNOWN_HOSTS,
    PASSWORD,
    REQUIRED_KEYS,
    S3_VARIABLES,
    SSH_KEY,
    Location,
    parse_url,
)

LAUNCHER = ("setpriv", "--pdeathsig", "KILL", "nice", "-n", "10", "ionice", "-t", "-c", "2", "-n", "7")
"""Runs a program with a low CPU and I/O priority, and kills it if its parent dies."""
INHERITED_VARIABLES = ("PATH", "SSL_CERT_FILE", "SSL_CERT_DIR", "HTTPS_PROXY", "HTTP_PROXY", "NO_PROXY")
SSH_OPTIONS = (
    "BatchMode=yes",
    "IdentitiesOnly=yes",
    "StrictHostKeyChecking=yes",
    "GlobalKnownHostsFile=/dev/null",
    "UpdateHostKeys=no",
    "ConnectTimeout=20",
    "ServerAliveInterval=15",
)
SAMPLE_SECONDS = 2.0
STALL_SECONDS = 600.0
STALL_BYTES = 256 * 1024  # more than progress lines and lock renewals add up to in STALL_SECONDS
EXIT_SECONDS = 5.0
MAX_LINE_BYTES = 256 * 1024 * 1024  # `snapshots` prints one line
MAX_ERROR_BYTES = 32 * 1024


@dataclass(frozen=True)
class Command:
    """The arguments of restic, and what to do while it runs. Its output goes to `stdout`, or else to `on_line`."""

    arguments: Sequence[str]
    directory: Path | None = None
    on_line: Callable[[bytes], None] | None = None
    on_written: Callable[[int], None] | None = None
    stall_seconds: float = STALL_SECONDS
    stdout: int = asyncio.subprocess.PIPE


def anonymous_file(files: ExitStack, text: str) -> str:
    """Return the path at which child processes can read `text`, until `files` is closed."""
    file = files.enter_context(os.fdopen(memfd_create("restic"), "w"))
    os.fchmod(file.fileno(), 0o600)  # ssh rejects a key that others can read
    file.write(text.strip() + "\n")
    file.flush()
    # ssh closes the descriptors that it inherits.
    return f"{Path('/proc/self').resolve()}/fd/{file.fileno()}"


async def run(url: str, secret: Mapping[str, str], command: Command) -> None:
    """Run restic on a repository. Raises ResticError. Cancellation stops restic."""
    location = _validate(url, secret)
    with ExitStack() as files:
        ssh_log = anonymous_file(files, "")  # restic may exit before it has forwarded ssh's messages
        options = _backend_options(location, secret, files, ssh_log)
        environment = {name: value for name, value in os.environ.items() if name.upper() in INHERITED_VARIABLES}
        environment |= {name: secret[name].strip() for name in S3_VARIABLES if name in secret}
        environment |= {
            "RESTIC_REPOSITORY": url,
            "RESTIC_PASSWORD_FILE": anonymous_file(files, secret[PASSWORD]),
            "RESTIC_PROGRESS_FPS": str(1 / SAMPLE_SECONDS),
            "TMPDIR": staging_directory(),  # for the pack files that wait for their upload
            # restic skips unchanged files only if the last snapshot has the same path, and a volume's path changes.
            "PWD": "/proc/self/cwd",
        }
        exit_code, printed = await _execute([*LAUNCHER, "restic", *options, *command.arguments], environment, command)
        printed = await asyncio.to_thread(read_or_empty, ssh_log) + printed
    if exit_code:
        # The message goes into a status, so it must have no credentials. The fourth variable is only the region.
        for name in S3_VARIABLES[:3]:
            credential = secret.get(name, "").strip()
            if credential:
                printed = printed.replace(credential, name)
        raise classify(exit_code, printed)


def _validate(url: str, secret: Mapping[str, str]) -> Location:
    try:
        location = parse_url(url)
    except ValueError as error:
        raise ResticError("Invalid", f"the repository's URL {error}") from None
    for key in REQUIRED_KEYS[location.backend]:
        if not secret.get(key, "").strip():
            raise ResticError("Invalid", f"the repository's Secret has no key {key}. Add it")
    for key in S3_VARIABLES:
        if not secret.get(key, "").strip().isprintable():
            raise ResticError("Invalid", f"the key {key} of the repository's Secret must be one line of text")
    packages = {"restic": "restic", "setpriv": "util-linux"}
    if location.backend == "sftp":
        packages["ssh"] = "openssh-client"
    for program, package in packages.items():
        if shutil.which(program) is None:
            raise ResticError("NotInstalled", f"{program} is not installed. On every machine, {install_hint(package)}")
    return location


def _backend_options(location: Location, secret: Mapping[str, str], files: ExitStack, ssh_log: str) -> list[str]:
    if location.backend == "s3" and CA in secret:
        return [f"--cacert={anonymous_file(files, secret[CA])}"]
    if location.backend != "sftp":
        return []
    ssh = ["ssh", "-F", "/dev/null", "-E", ssh_log, "-i", anonymous_file(files, secret[SSH_KEY])]
    ssh.append(f"-oUserKnownHostsFile={anonymous_file(files, secret[KNOWN_HOSTS])}")
    ssh.extend(f"-o{option}" for option in SSH_OPTIONS)
    ssh.extend(["-p", location.port or "22", "-l", location.user, "-s", location.host.strip("[]"), "sftp"])
    return [f"--option=sftp.command={' '.join(ssh)}"]


async def _execute(arguments: list[str], environment: dict[str, str], command: Command) -> tuple[int, str]:
    try:
        process = await asyncio.create_subprocess_exec(
            *arguments,
            cwd=command.directory or "/",
            env=environment,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=command.stdout,
            stderr=asyncio.subprocess.PIPE,
            start_new_session=True,
            limit=MAX_LINE_BYTES,
        )
    except OSError as error:
        raise failure("Failed", str(error)) from error
    printed = bytearray()
    try:
        async with asyncio.TaskGroup() as tasks:
            if process.stdout is not None:
                tasks.create_task(_read_lines(process.stdout, command))
            tasks.create_task(_read_errors(process, printed))
            await _wait_while_active(process, command)
    except* TimeoutError:
        printed += f"\ni/o timeout: restic made no progress for {command.stall_seconds:.0f} s".encode()
    finally:
        await _stop(process)
    exit_code = 1 if process.returncode is None else process.returncode
    return exit_code, printed.decode(errors="replace")


async def _read_lines(stdout: asyncio.StreamReader, command: Command) -> None:
    async for line in stdout:
        if command.on_line is not None:
            command.on_line(line)


async def _read_errors(process: asyncio.subprocess.Process, printed: bytearray) -> None:
    assert process.stderr is not None
    while chunk := await process.stderr.read(MAX_ERROR_BYTES):
        printed += chunk
        del printed[MAX_ERROR_BYTES // 2 : -MAX_ERROR_BYTES // 2]  # the cause is at the start or at the end
        if is_retrying_in_vain(chunk.decode(errors="replace")):
            with suppress(ProcessLookupError):
                process.send_signal(signal.SIGINT)


async def _wait_while_active(process: asyncio.subprocess.Process, command: Command) -> None:
    """Wait for the exit. Raises TimeoutError once the process has stopped reading and writing."""
    loop = asyncio.get_running_loop()
    transferred = 0
    async with asyncio.timeout(command.stall_seconds) as deadline:
        while True:
            with suppress(TimeoutError):
                await asyncio.wait_for(process.wait(), SAMPLE_SECONDS)
                return
            read, written = _io_bytes(process.pid)
            if command.on_written is not None:
                command.on_written(written)
            if read + written > transferred + STALL_BYTES:
                transferred = read + written
                deadline.reschedule(loop.time() + command.stall_seconds)


def _io_bytes(pid: int) -> tuple[int, int]:
    try:
        counters = dict(line.split(": ") for line in Path(f"/proc/{pid}/io").read_text().splitlines())
    except OSError:
        return 0, 0
    return int(counters["rchar"]), int(counters["wchar"])


async def _stop(process: asyncio.subprocess.Process) -> None:
    # After SIGINT restic removes its lock, for which it needs its ssh.
    for send, number in ((os.kill, signal.SIGINT), (os.killpg, signal.SIGKILL)):
        if process.returncode is None:
            with suppress(ProcessLookupError, TimeoutError):  # a process that waits for a device cannot be killed
                send(process.pid, number)
                await asyncio.wait_for(process.communicate(), EXIT_SECONDS)
