"""Run a private nginx in a private directory, never the system's. A configuration is tested before it is used."""

import asyncio
import hashlib
import re
import shutil
import subprocess
from asyncio.subprocess import DEVNULL, PIPE
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from windlass import Clock, ConfigError
from windlass.aio import first
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.hostfs.log_rotation import rotate
from windlass.plugin.hostfs.packages import install_hint
from windlass_network.ingress.config.layout import ACCESS_LOG, REVISION, WORKING_DIRECTORY
from windlass_network.ingress.files import Files
from windlass_network.ingress.packages import nginx_hint
from windlass_network.ingress.process import LOADED, NginxProcess, find_members
from windlass_network.ingress.workers import limit_old_workers, wait_for_open_connections

CANDIDATE = "candidate.conf"
CURRENT = "nginx.conf"
LUA_MODULES = ("ndk_http_module.so", "ngx_http_lua_module.so")
ERROR_LOG_OPTION_SINCE = (1, 19, 5)
HTTP2_DIRECTIVE_SINCE = (1, 25, 1)
"""Earlier versions reject `http2 on`. From this one, `listen ... http2` is deprecated."""
MISSING_MODULE = re.compile(r"--without-http_(geo|limit_conn|limit_req|split_clients)_module")
LOG_PREFIX = re.compile(r"^.*?\[\w+\] (\d+#\d+: )?| in \S+:\d+$")
TEST_SECONDS = 60.0
DRAIN_SECONDS = 3.0
"""A client that stays idle for longer sees its connection closed, as it would at the keep-alive timeout."""
DRAIN_SECONDS_WITHOUT_LUA = 1.0
"""Changes of endpoints then wait too, and terminating pods get requests meanwhile."""
ROTATION_SECONDS = 10.0
log = get_logger(__name__)


class Build(NamedTuple):
    """What an installed nginx supports: the options that keep it off the system's error log, and its Lua modules."""

    log_options: tuple[str, ...]
    lua_modules: tuple[str, ...]
    has_http2_directive: bool = False


def inspect_build(program: str) -> Build:
    """Return what an nginx supports. Blocks. Raises ConfigError if it cannot be used."""
    try:
        output = subprocess.run([program, "-V"], capture_output=True, text=True, check=False, timeout=TEST_SECONDS)  # noqa: S603
    except subprocess.TimeoutExpired as error:
        raise ConfigError(f"`{program} -V` did not finish within {TEST_SECONDS:.0f} s") from error
    if missing := MISSING_MODULE.findall(output.stderr):
        raise ConfigError(f"{program} lacks the modules {', '.join(missing)}; {install_hint('nginx-core')}")
    found = re.search(r"version: \S+/(\d+)\.(\d+)\.(\d+)", output.stderr)
    version = tuple(map(int, found.groups())) if found else ()
    if version and version < ERROR_LOG_OPTION_SINCE:
        # The Lua packages of that age lack `ngx.balancer`, which `nginx -t` does not notice.
        return Build((), ())
    directory = re.search(r"--modules-path=(\S+)", output.stderr)
    paths = [Path(directory[1], name) for name in LUA_MODULES] if directory else []
    has_lua = all(path.exists() for path in paths)
    return Build(("-e", "stderr"), tuple(map(str, paths)) if has_lua else (), version >= HTTP2_DIRECTIVE_SINCE)


def _cause(stderr: str) -> str:
    """Return nginx's error without the time, process id and line number, which differ from one test to the next."""
    lines = [line for line in stderr.splitlines() if "[emerg]" in line] or stderr.splitlines()
    return LOG_PREFIX.sub("", lines[0]) if lines else "nginx -t failed without a message"


class Nginx:
    """One nginx: `test` and `use_tested` configure it, and `run` keeps it alive until cancelled.

    With `outlives`, nginx keeps running after that, until `process.stop`.
    """

    def __init__(self, prefix: Path, clock: Clock, *, program: str = "nginx", outlives: bool = False) -> None:
        found = shutil.which(program) or shutil.which(program, path="/usr/sbin:/usr/local/sbin")
        if found is None:
            raise ConfigError(f"{program} is not installed; {nginx_hint()}")
        self._program = str(Path(found).absolute())
        self._prefix = prefix.absolute()
        self._clock = clock
        self._outlives = outlives
        self._tested = ""
        build = inspect_build(self._program)
        self._log_options = build.log_options
        self.lua_modules = build.lua_modules
        self.has_http2_directive = build.has_http2_directive
        self.files = Files(self._prefix)
        self.process = NginxProcess(self._command(CURRENT), self._prefix, self._prefix / WORKING_DIRECTORY, clock)

    async def test(self, text: str) -> str:
        """Have nginx check a configuration. Return its error, or ''."""
        self._tested = hashlib.sha256(text.encode()).hexdigest()
        write_atomically(self._prefix / CANDIDATE, text.replace(REVISION, self._tested))
        # The test creates directories in its working directory. In the server's, it would count as one of its
        # processes.
        process = await asyncio.create_subprocess_exec(
            *self._command(CANDIDATE), "-t", "-q", stdin=DEVNULL, stdout=DEVNULL, stderr=PIPE, cwd=self._prefix / "temp"
        )
        try:
            async with asyncio.timeout(TEST_SECONDS):
                _, stderr = await process.communicate()
        except TimeoutError:
            process.kill()
            await process.wait()
            return "nginx did not finish checking the configuration"
        return "" if process.returncode == 0 else _cause(stderr.decode(errors="replace"))

    async def use_tested(self, ports: Collection[int] = ()) -> None:
        """Make the configuration last tested the current one.

        Unless nginx serves the same already, it drains its connections on `ports` and is reloaded.
        """
        self.files.announce(self._tested)
        if self._tested != read_or_empty(self._prefix / LOADED):
            seconds = DRAIN_SECONDS if self.lua_modules else DRAIN_SECONDS_WITHOUT_LUA
            await wait_for_open_connections(ports, self._clock, seconds)
            limit_old_workers(find_members(self._prefix, self._prefix / WORKING_DIRECTORY))
        (self._prefix / CANDIDATE).replace(self._prefix / CURRENT)
        self.process.load(self._tested)

    def _command(self, config: str) -> list[str]:
        return [self._program, "-p", f"{self._prefix}/", *self._log_options, "-c", config]

    async def run(self) -> None:
        """Adopt a running nginx or start one once there is a configuration, and start it again if it exits."""
        if not self.lua_modules:
            log.warning("nginx_reloads_for_endpoints", hint=install_hint("libnginx-mod-http-lua"))
        try:
            await first(self.process.run(), self._rotate_access_log())
        finally:
            if not self._outlives:
                await self.process.stop()

    async def _rotate_access_log(self) -> None:
        while True:
            await self._clock.sleep(ROTATION_SECONDS)
            try:
                with suppress(FileNotFoundError):
                    await asyncio.to_thread(rotate, self._prefix / ACCESS_LOG)
            except OSError as error:
                log.warning("access_log_not_rotated", error=str(error))
