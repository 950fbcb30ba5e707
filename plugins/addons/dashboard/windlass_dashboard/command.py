"""`windlass dashboard`: run the gateway, and print login links."""

import asyncio
import os
import signal
import sys
import threading
import webbrowser
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

import click

from windlass.commands import Connection, DataDir, config_option, plugin_options


@click.command()
@click.option(
    "--port", type=click.IntRange(0, 65535), default=0, help="Port on 127.0.0.1 to listen on.  [default: a free one]"
)
@click.option("--no-browser", is_flag=True, help="Only print the login link.")
@config_option
@plugin_options("windlass-dashboard")
def dashboard(
    connection: Connection, data_dir: DataDir, config_path: Path | None, port: int, *, no_browser: bool
) -> None:
    """Open the web dashboard, with the identity and the permissions of your kubeconfig.

    The dashboard is available on this machine's loopback address until the command exits. Each login link works once.
    --config sets the scheduler plugins for the page "Why here", as for `windlass explain`.
    """
    explain_options = [f"--data-dir={data_dir.root}"]
    if config_path:
        explain_options.append(f"--config={config_path}")
    asyncio.run(_run(connection, port, explain_options, opens_browser=not no_browser and _has_desktop()))


async def _run(connection: Connection, port: int, explain_options: Sequence[str], *, opens_browser: bool) -> None:
    # Imported here, because `windlass --help` does not need aiohttp.
    from windlass_dashboard.gateway.logins import LOGIN_SECONDS  # noqa: PLC0415
    from windlass_dashboard.gateway.server import serve  # noqa: PLC0415

    kubeconfig = connection.kubeconfig
    loop = asyncio.get_running_loop()
    stop = asyncio.Event()
    async with serve(
        kubeconfig.transport(), port, namespace=kubeconfig.namespace, explain_options=explain_options
    ) as gateway:
        for number in (signal.SIGINT, signal.SIGTERM):
            loop.add_signal_handler(number, stop.set)
        link = gateway.login_link()
        click.echo(f"Dashboard of {kubeconfig.server} as {gateway.user}:\n\n    {link}\n")
        click.echo(f"The link works once, within {LOGIN_SECONDS // 60} minutes.")
        if opens_browser:
            _in_background(lambda: webbrowser.open(link))
        elif "SSH_CONNECTION" in os.environ:
            click.echo(f"On your own machine, first run: ssh -N -L {gateway.port}:127.0.0.1:{gateway.port} THIS_HOST")
        if _owns_terminal():
            click.echo("Press Enter for another link, or Ctrl-C to stop.")
            _in_background(lambda: _on_each_line(loop, lambda: click.echo(f"    {gateway.login_link()}")))
        await stop.wait()


def _has_desktop() -> bool:
    """Return whether a graphical browser can be opened. Under sudo it would run as root."""
    has_display = sys.platform == "darwin" or any(map(os.environ.get, ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER")))
    return has_display and "SUDO_USER" not in os.environ


def _owns_terminal() -> bool:
    """Return whether stdin is a terminal with this process in the foreground. Reading would stop a background job."""
    try:
        return os.tcgetpgrp(0) == os.getpgrp()
    except OSError:
        return False


def _in_background(work: Callable[[], object]) -> None:
    """Run a call that may block forever, without delaying the exit."""
    threading.Thread(target=work, daemon=True).start()


def _on_each_line(loop: asyncio.AbstractEventLoop, callback: Callable[[], None]) -> None:
    with suppress(OSError, RuntimeError):  # the terminal or the loop is closed
        while os.read(0, 1024):
            loop.call_soon_threadsafe(callback)
