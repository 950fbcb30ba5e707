"""`windlass replay record`."""

import asyncio
import signal
from pathlib import Path
from typing import TYPE_CHECKING

import click

from windlass.commands import Seconds, plugin_options

if TYPE_CHECKING:
    from windlass.client import Client

PLUGIN = "windlass-scheduler-traces"


@click.command()
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@click.option("--duration", type=Seconds(), help="Stop after this time, such as 8h.  [default: at Ctrl-C]")
@click.option("--snapshot", is_flag=True, help="Record only the current state.")
@plugin_options(PLUGIN)
async def record(file: Path, duration: float | None, *, snapshot: bool, client: Client) -> None:
    """Record the cluster's nodes and pods, and the pods' arrivals and departures, to a new FILE.

    The file has names, labels, requests and placement rules. It has no Secrets, environment variables, commands or
    images, and no annotations other than those of GPU shares and bound claims.
    """
    # Imported late, so that `windlass --help` does not load aiohttp.
    from windlass.aio import wait_event  # noqa: PLC0415
    from windlass.clock import SystemClock  # noqa: PLC0415
    from windlass_replay.traces.recorder import Recorder  # noqa: PLC0415

    if snapshot and duration:
        raise click.UsageError("--snapshot and --duration exclude each other")
    if file.exists():  # noqa: ASYNC240 - nothing else runs yet
        raise click.UsageError(f"{file} exists; remove it, or choose another name")
    clock = SystemClock()
    recorder = Recorder(client, clock)

    async def until_stopped() -> None:
        if snapshot:
            return
        stopped = asyncio.Event()
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, stopped.set)
        click.echo(f"Recording to {file}. Press Ctrl-C to stop.", err=True)
        await wait_event(stopped, clock, duration)

    await recorder.run(file, until_stopped)
    click.echo(f"Recorded {recorder.counts['Node']} node(s) and {recorder.counts['Pod']} pod(s) in {file}.")
