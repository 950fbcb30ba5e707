"""How a command that is a client of the API finds its cluster."""

import os
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
import orjson
from click.core import ParameterSource

from windlass.apimachinery import durations
from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir, default_data_dir
from windlass.cli.options import FILE
from windlass.client.access.waiting import complete
from windlass.client.messages import HttpRequest, Transport, error_of
from windlass.errors import ConfigError, UnavailableError

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.client.kubeconfig import Kubeconfig


@dataclass(frozen=True, slots=True)
class Connection:
    """The kubeconfig context that a command uses."""

    kubeconfig: Kubeconfig

    def run[T](self, work: Callable[[Client], Awaitable[T]]) -> T:
        """Run a coroutine function with a client, and close the client. Its transport is an `HttpTransport`."""
        return _run_in_loop(work, self.kubeconfig.transport)

    def run_light[T](self, work: Callable[[Client], Awaitable[T]]) -> T:
        """Like `run`, but starts faster, because it does not import aiohttp.

        The client has all verbs, watches and `open_channels`, also for several tasks at once. It does not limit the
        requests in flight.
        """
        from windlass.client.access.loop_waiting import LoopWaiter  # noqa: PLC0415 - imports asyncio

        if self.kubeconfig.options.proxy_url:
            return self.run(work)
        return _run_in_loop(work, lambda: self.kubeconfig.light_transport(LoopWaiter()))

    def run_without_loop[T](self, work: Callable[[Client], Awaitable[T]]) -> T:
        """Like `run_light`, but does not import asyncio either. `work` may await only the client."""
        from windlass.client.client import Client  # noqa: PLC0415 - `--help` needs none

        if self.kubeconfig.options.proxy_url:
            return self.run(work)
        return complete(work(Client(self.kubeconfig.reader)))

    def get(
        self,
        path: str,
        params: Mapping[str, str] | None = None,
        headers: Mapping[str, str] | None = None,
        *,
        timeout_seconds: float = 60,
    ) -> Obj:
        """Return the JSON at a quoted path, through `run_without_loop`. Raises ApiError."""
        sent = {"Accept": "application/json", "User-Agent": "windlass", **(headers or {})}
        query = [item for item in (params or {}).items() if item[1]]
        request = HttpRequest("GET", path, query, sent, timeout_seconds=timeout_seconds)
        response = self.run_without_loop(lambda client: client.transport.request(request))
        if response.status >= 300:
            raise error_of(response)
        try:
            return dict(orjson.loads(response.body))
        except ValueError, TypeError:
            raise UnavailableError(
                f"{self.kubeconfig.server}{path} did not return JSON; is it an API server?"
            ) from None


def _run_in_loop[T](work: Callable[[Client], Awaitable[T]], create_transport: Callable[[], Transport]) -> T:
    import asyncio  # noqa: PLC0415 - most commands need no event loop
    from concurrent.futures import ThreadPoolExecutor  # noqa: PLC0415

    from windlass.client.client import Client  # noqa: PLC0415

    async def with_client() -> T:
        async with Client(create_transport()) as client:
            return await work(client)

    if not _is_in_event_loop():
        return asyncio.run(with_client())
    with ThreadPoolExecutor(1) as thread:  # loops cannot be nested
        return thread.submit(asyncio.run, with_client()).result()


def _is_in_event_loop() -> bool:
    import asyncio  # noqa: PLC0415 - as above

    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


class Seconds(click.ParamType):  # type: ignore[type-arg, unused-ignore]  # generic in newer versions only
    """A positive duration such as `90s`, `1h30m` or `7d`. A plain number is in seconds."""

    name = "duration"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        """Return the number of seconds."""
        try:
            return durations.parse_seconds(str(value))
        except ValueError as error:
            self.fail(str(error), param, ctx)


def kubeconfig_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add `--kubeconfig` and `--context`."""
    context = click.option("--context", default="", help="Kubeconfig context.  [default: the current one]")
    kubeconfig = click.option(
        "--kubeconfig",
        type=FILE,
        help="Kubeconfig file.  [default: $KUBECONFIG, then the local cluster, then ~/.kube/config]",
    )
    return kubeconfig(context(command))


def connect(data_dir: DataDir, kubeconfig: Path | None, context: str = "") -> Connection:
    """Return the connection that a command's options select. Raises ConfigError."""
    from windlass.client.kubeconfig import Kubeconfig  # noqa: PLC0415 - as above

    chosen = Kubeconfig([kubeconfig] if kubeconfig else _find_kubeconfigs(data_dir, context), context)
    chosen.choose_server()
    return Connection(chosen)


def connection_of(ctx: click.Context) -> Connection:
    """Return the connection of a command line that is still incomplete, for `shell_complete`. Raises ConfigError."""
    data_dir, kubeconfig, context = (ctx.params.get(name) for name in ("data_dir", "kubeconfig", "context"))
    with ctx.scope(cleanup=False):
        return connect(data_dir or DataDir(Path(default_data_dir())), kubeconfig, context or "")


def kubeconfig_variable() -> list[Path]:
    """Return the files that KUBECONFIG lists, whether or not they exist."""
    return [Path(name).expanduser() for name in os.environ.get("KUBECONFIG", "").split(os.pathsep) if name]


def _find_kubeconfigs(data_dir: DataDir, context: str) -> list[Path]:
    local = data_dir.kubeconfig("admin")
    personal = Path("~/.kube/config").expanduser()
    if click.get_current_context().get_parameter_source("data_dir") is ParameterSource.COMMANDLINE:
        candidates = [local]
    elif listed := kubeconfig_variable():
        return [file for file in listed if os.access(file, os.F_OK)] or listed
    else:
        candidates = [personal, local] if context else [local, personal]
    for file in candidates:
        if os.access(file, os.R_OK):
            return [file]
    raise ConfigError(
        f"no readable kubeconfig at {' or '.join(map(str, candidates))}; start a cluster with `windlass up`, "
        "pass --kubeconfig, or use sudo if root started the cluster"
    )
