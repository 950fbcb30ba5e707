"""`windlass exec`."""

import asyncio
import os
import signal
import sys
import termios
import threading
import tty
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress

import click
import orjson

from windlass import Obj, WindlassError
from windlass.apis.resources import PODS
from windlass.cli.toolkit.kinds import path_of
from windlass.cli.toolkit.targets import parse_target
from windlass.client import Client
from windlass.commands import Scope, scoped_command
from windlass_cli.toolkit.channels import Channels, open_channels
from windlass_cli.toolkit.completion import complete_pod_owners
from windlass_cli.toolkit.options import container_option
from windlass_cli.toolkit.pods import choose_container, container_statuses, running_pod

STDIN, STDOUT, STDERR, STATUS, RESIZE = range(5)
"""The channels of a session. The first three are also the local file descriptors."""
CHUNK_BYTES = 32 * 1024


@scoped_command("exec")
@click.argument("name", metavar="POD | KIND/NAME", shell_complete=complete_pod_owners)
@click.argument("command", nargs=-1, metavar="-- COMMAND [ARGUMENT]...")
@container_option
@click.option("-i", "--stdin", is_flag=True, help="Pass standard input to the command.")
@click.option("-t", "--tty", "terminal", is_flag=True, help="With -i, give the command a terminal.")
def exec_(*, scope: Scope, name: str, command: Sequence[str], container: str, stdin: bool, terminal: bool) -> None:
    """Run a command in a container, and exit with its exit code.

    For a workload or a Service, one ready pod is used. `windlass exec -it deployment/web -- sh` opens a shell.
    """
    if not command:
        raise click.UsageError(f"name the command to run, as in `windlass exec {name} -- date`")
    pod = running_pod(scope, parse_target(scope.kinds, name))
    if any(status.get("containerID", "").startswith("hollow://") for status in container_statuses(pod)):
        click.echo("note: this container is only simulated (runtime hollow), so the command does not run", err=True)
    if terminal and stdin and not os.isatty(STDIN):
        click.echo("warning: -t is ignored, because standard input is not a terminal", err=True)
    terminal = terminal and stdin and os.isatty(STDIN)
    streams = {"stdin": stdin, "stdout": True, "stderr": not terminal, "tty": terminal}
    params = [
        ("container", choose_container(pod, container)),
        *(("command", word) for word in command),
        *((stream, "true") for stream, is_wanted in streams.items() if is_wanted),
    ]
    path = path_of(PODS, scope.namespace, pod["metadata"]["name"], "exec")

    async def run(client: Client) -> Obj:
        async with open_channels(client, path, params) as channels:
            with _raw_terminal() if terminal else nullcontext():
                return await _session(channels, stdin=stdin, terminal=terminal)

    if code := _exit_code(scope.run(run)):
        click.echo(f"command terminated with exit code {code}", err=True)
        sys.exit(code)


def _exit_code(status: Obj) -> int:
    """Return the command's exit code. Raises WindlassError if it did not run to its end."""
    if status.get("status") == "Success":
        return 0
    for cause in status.get("details", {}).get("causes") or ():
        if cause.get("reason") == "ExitCode":
            return int(cause["message"])
    raise WindlassError(status.get("message") or "the connection was closed before the command had exited")


async def _session(channels: Channels, *, stdin: bool, terminal: bool) -> Obj:
    """Copy the streams until the command exits, and return its Status."""
    async with asyncio.TaskGroup() as group:
        senders = [group.create_task(_send_sizes(channels))] if terminal else []
        senders += [group.create_task(_send_input(channels))] if stdin else []
        status = await _receive_output(channels)
        for sender in senders:
            sender.cancel()
    return status


async def _receive_output(channels: Channels) -> Obj:
    async for channel, data in channels:
        if channel == STATUS and data:
            return dict(orjson.loads(data))
        if channel in (STDOUT, STDERR):
            stream = (sys.stdout if channel == STDOUT else sys.stderr).buffer
            stream.write(data)
            stream.flush()
    return {}


async def _send_input(channels: Channels) -> None:
    loop = asyncio.get_running_loop()
    chunks: asyncio.Queue[bytes] = asyncio.Queue()
    sent = threading.Semaphore(0)

    def read() -> None:
        with suppress(RuntimeError):  # the command has exited, and the loop is closed
            while True:
                loop.call_soon_threadsafe(chunks.put_nowait, _read_input())
                sent.acquire()

    # The event loop cannot wait for a regular file, or for a terminal on macOS. A daemon thread does not delay the exit.
    threading.Thread(target=read, daemon=True).start()
    while (data := await chunks.get()) and await channels.send(STDIN, data):
        sent.release()
    await channels.end(STDIN)


def _read_input() -> bytes:
    try:
        return os.read(STDIN, CHUNK_BYTES)
    except OSError:  # it is closed, or a terminal that has hung up
        return b""


async def _send_sizes(channels: Channels) -> None:
    resized = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGWINCH, resized.set)
    while True:
        size = os.get_terminal_size(STDIN)
        await channels.send(RESIZE, orjson.dumps({"Width": size.columns, "Height": size.lines}))
        await resized.wait()
        resized.clear()


@contextmanager
def _raw_terminal() -> Iterator[None]:
    """Pass every key to the container, including Ctrl-C. The terminal is restored after SIGTERM too."""
    settings = termios.tcgetattr(STDIN)
    handler = signal.signal(signal.SIGTERM, lambda *_: signal.raise_signal(signal.SIGINT))
    tty.setraw(STDIN, termios.TCSANOW)
    try:
        yield
    finally:
        termios.tcsetattr(STDIN, termios.TCSADRAIN, settings)
        signal.signal(signal.SIGTERM, handler)
