"""Prints the log of one of Windlass's processes on a node, which its host agent serves."""

import asyncio
from typing import NamedTuple

import click

from windlass import ApiError, WindlassError
from windlass.apis.resources import NODES
from windlass.cli.toolkit.streams import checked_stream, whole_lines
from windlass.client import Client, HttpRequest
from windlass.client.messages import path_of
from windlass_cli.logs.following import RETRY_SECONDS
from windlass_cli.logs.printer import Printer

OFFSET_HEADER = "windlass-log-offset"


class Daemon(NamedTuple):
    """One process of a node."""

    node: str
    process: str

    @property
    def label(self) -> str:
        """The process as a prefix names it."""
        return f"node/{self.node}/{self.process}"


class DaemonLog:
    """Reads a log. When following, it continues where it was after the agent or the API server has restarted."""

    def __init__(self, daemon: Daemon, printer: Printer, *, tail: int, follow: bool) -> None:
        self._daemon = daemon
        self._printer = printer
        self._tail = tail
        self._follow = follow
        self._offset: int | None = None
        self._is_failing = False

    async def print(self, client: Client) -> None:
        """Print the log. Raises WindlassError."""
        await self._attempt(client)
        while self._follow:
            await asyncio.sleep(RETRY_SECONDS)
            await self._attempt(client)

    async def _attempt(self, client: Client) -> None:
        try:
            await self._copy(client)
        except ApiError as error:
            if error.code == 404 and error.message.endswith("404 Not Found"):
                raise WindlassError(
                    f"node {self._daemon.node} serves no logs: its host agent has no "
                    "--daemon-logs; read logs/ in that machine's data directory"
                ) from error
            if not self._follow or self._offset is None or error.code < 500:
                raise
            if not self._is_failing:
                click.echo(f"warning: {self._daemon.label}: {error}; retrying", err=True)
            self._is_failing = True

    async def _copy(self, client: Client) -> None:
        query = [("query", self._daemon.process), ("follow", str(self._follow).lower())]
        if self._offset is not None:
            query.append(("offset", str(self._offset)))
        elif self._tail >= 0:
            query.append(("tailLines", str(self._tail)))
        path = path_of(NODES, "", self._daemon.node, "proxy") + "/logs/"
        request = HttpRequest("GET", path, query, {"User-Agent": client.user_agent})
        async with checked_stream(client, request) as stream:
            headers = {name.lower(): value for name, value in stream.headers.items()}
            self._offset = int(headers.get(OFFSET_HEADER, 0))
            self._is_failing = False
            async for lines in whole_lines(stream.chunks):
                for line in lines:
                    self._printer.print(self._daemon, line)
                    self._offset += len(line)
                self._printer.flush()
