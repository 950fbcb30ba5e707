"""Run a private nginx in a private directory, never the system's. A configuration is tested before it is used."""

import asyncio
import contextlib
import os
import re
import shutil
import signal
from asyncio.subprocess import DEVNULL, PIPE, Process
from pathlib import Path

from windlass import Clock, ConfigError
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass_network.ingress.model import IngressPlan
from windlass_network.ingress.nginx_config import file_stem

CANDIDATE, CURRENT = "candidate.conf", "nginx.conf"
CERTIFICATES, PASSWORDS = "certificates", "passwords"
DIRECTORIES = {"": 0o700, CERTIFICATES: 0o700, "temp": 0o700, PASSWORDS: 0o711}
"""nginx's unprivileged workers open a password file at each request, but cannot enter the private prefix. They reach
the file through their working directory instead, which is PASSWORDS."""
LOG_PREFIX = re.compile(r"^.*?\[\w+\] (\d+#\d+: )?| in \S+:\d+$")
RESTART_SECONDS = 1.0
ORPHAN_POLL_SECONDS = 0.05
STOP_SECONDS = 10.0
TEST_SECONDS = 60.0
log = get_logger(__name__)


def _files(plan: IngressPlan) -> dict[str, bytes]:
    """Return the files that the configuration of a plan refers to, by their path below the prefix."""
    files = {f"{PASSWORDS}/{file_stem(name)}": content for name, content in plan.password_files.items()}
    for name, certificate in plan.certificates.items():
        files[f"{CERTIFICATES}/{file_stem(name)}.crt"] = certificate.chain
        files[f"{CERTIFICATES}/{file_stem(name)}.key"] = certificate.key
    return files


def _command_line(pid: int) -> bytes:
    return Path(f"/proc/{pid}/cmdline").read_bytes()


def _cause(stderr: str) -> str:
    """Return nginx's error without the time, process id and line number, which differ from one test to the next."""
    lines = [line for line in stderr.splitlines() if "[emerg]" in line] or stderr.splitlines()
    return LOG_PREFIX.sub("", lines[0]) if lines else "nginx -t failed without a message"


class Nginx:
    """One nginx: `test` and `use_tested` configure it, and `run` keeps it alive until cancelled."""

    def __init__(self, prefix: Path, clock: Clock, *, program: str = "nginx") -> None:
        found = shutil.which(program) or shutil.which(program, path="/usr/sbin:/usr/local/sbin")
        if found is None:
            raise ConfigError(f"{program} is not installed; Debian's package is `nginx-light`")
        self._program = str(Path(found).absolute())
        self._prefix = prefix.absolute()
        self._clock = clock
        self._process: Process | None = None
        self._applied = asyncio.Event()
        for name, mode in DIRECTORIES.items():
            (self._prefix / name).mkdir(parents=True, exist_ok=True, mode=mode)
            (self._prefix / name).chmod(mode)

    def write_files(self, plan: IngressPlan) -> None:
        """Write the certificates and password files of a plan, where they have changed."""
        for name, content in _files(plan).items():
            path = self._prefix / name
            if not path.exists() or path.read_bytes() != content:
                write_atomically(path, content, mode=0o644 if path.parent.name == PASSWORDS else 0o600)

    def remove_unused_files(self, plan: IngressPlan) -> None:
        """Remove the certificates and password files that a plan does not have."""
        used = _files(plan)
        for directory in (CERTIFICATES, PASSWORDS):
            for path in (self._prefix / directory).iterdir():
                if f"{directory}/{path.name}" not in used:
                    path.unlink()

    async def test(self, text: str) -> str:
        """Have nginx check a configuration. Return its error, or ''."""
        write_atomically(self._prefix / CANDIDATE, text.encode(), mode=0o600)
        process = await asyncio.create_subprocess_exec(
            *self._command(CANDIDATE), "-t", "-q", stdin=DEVNULL, stdout=DEVNULL, stderr=PIPE
        )
        try:
            async with asyncio.timeout(TEST_SECONDS):
                _, stderr = await process.communicate()
        except TimeoutError:
            process.kill()
            await process.wait()
            return "nginx did not finish checking the configuration"
        return "" if process.returncode == 0 else _cause(stderr.decode(errors="replace"))

    def use_tested(self) -> None:
        """Make the configuration last tested the current one, and reload: connections under way are finished."""
        (self._prefix / CANDIDATE).replace(self._prefix / CURRENT)
        self._applied.set()
        if self._process is not None and self._process.returncode is None:
            self._process.send_signal(signal.SIGHUP)

    def _command(self, config: str) -> list[str]:
        return [self._program, "-p", f"{self._prefix}/", "-e", "stderr", "-c", config]

    async def run(self) -> None:
        """Run nginx once there is a configuration, and again when it dies; end it when cancelled."""
        await self._applied.wait()
        await self._stop_orphan()
        while True:
            self._process = await asyncio.create_subprocess_exec(
                *self._command(CURRENT), stdin=DEVNULL, cwd=self._prefix / PASSWORDS, start_new_session=True
            )
            try:
                code = await self._process.wait()
            finally:
                await self._end()
            log.warning("nginx_ended", code=code)
            await self._clock.sleep(RESTART_SECONDS)

    async def _stop_orphan(self) -> None:
        """Stop the nginx of a controller that was killed. It holds the ports and serves an outdated configuration."""
        title = f"nginx: master process {' '.join(self._command(CURRENT))}".encode()
        with contextlib.suppress(OSError, ValueError):
            pid = int((self._prefix / "nginx.pid").read_text())
            if _command_line(pid).startswith(title):
                log.warning("nginx_orphan_stopping", pid=pid)
                os.kill(pid, signal.SIGTERM)
            while _command_line(pid).startswith(title):
                await self._clock.sleep(ORPHAN_POLL_SECONDS)

    async def _end(self) -> None:
        process = self._process
        if process is None or process.returncode is not None:
            return
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        try:
            async with asyncio.timeout(STOP_SECONDS):
                await process.wait()
        except TimeoutError:
            process.kill()
            await process.wait()
