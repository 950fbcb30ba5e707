"""A cluster in a child process, for tests that inspect or change process-wide state such as threads, tasks and logging.

The parent sends the options on the child's stdin, and closes it to stop the child. So the child also exits when the
parent is killed. The child reports one line on stdout: its start-up error, or its warnings once it is ready. After
that, each line on stdin is a `NodeCommand`, to which the child responds with a line that has the error, if any.
"""

import asyncio
import json
import os
import sys
from collections.abc import Callable
from dataclasses import asdict, fields
from pathlib import Path
from types import ModuleType
from typing import Any, NoReturn
from urllib.parse import urlsplit

from windlass.client.client import Client
from windlass.client.kubeconfig import load_kubeconfig
from windlass.clock import SystemClock
from windlass.errors import WindlassError
from windlass.testing.cluster.faults import ApiFaults
from windlass.testing.cluster.identities import Identities
from windlass.testing.cluster.options import ClusterOptions, nodes_of
from windlass.testing.cluster.pods import NodeCommand


def needs_own_process(feature: str) -> WindlassError:
    """Return the error for a feature that a cluster in a child process lacks."""
    return WindlassError(f"{feature} needs the cluster in the test's process: remove out_of_process=True")


class UnavailableFaults(ApiFaults):
    """Rejects every fault, because the child would ignore it."""

    def _add(self, *_: object) -> NoReturn:
        raise needs_own_process("faults")


class ChildCluster:
    """The parent's side. `port`, `client` and `unused` are set once the cluster is ready."""

    port: int
    client: Client
    unused: list[str]
    _child: asyncio.subprocess.Process

    def __init__(self, directory: Path, options: ClusterOptions) -> None:
        if options.virtual_clock:
            raise needs_own_process("virtual_clock")
        self.clock = SystemClock()
        self._directory = directory
        self._options = options
        self._turn = asyncio.Lock()

    def _request(self) -> bytes:
        options = {field.name: getattr(self._options, field.name) for field in fields(self._options)}
        plugins = options.pop("plugins")
        nodes = [{field.name: getattr(node, field.name) for field in fields(node)} for node in nodes_of(self._options)]
        request = {
            "directory": str(self._directory),
            "options": {**options, "nodes": nodes, "out_of_process": False},
            "plugins": [
                (plugin.__name__, True) if isinstance(plugin, ModuleType) else (plugin, False) for plugin in plugins
            ],
        }
        return json.dumps(request, default=dict).encode() + b"\n"

    async def _exchange(self, line: bytes) -> dict[str, Any]:
        """Send a line, and return the child's response."""
        assert self._child.stdin is not None
        assert self._child.stdout is not None
        async with self._turn:
            if self._child.returncode is None:
                self._child.stdin.write(line)
            response = await self._child.stdout.readline()
        if not response:
            return {"error": f"exit code {await self._child.wait()}; see its stderr"}
        return dict(json.loads(response))

    async def execute(self, command: NodeCommand) -> None:
        """Have the child execute a command. Raises WindlassError."""
        response = await self._exchange(json.dumps(asdict(command)).encode() + b"\n")
        if response["error"]:
            raise WindlassError(response["error"])

    async def run(self, ready: Callable[[], None], stop: asyncio.Event) -> None:
        """Run the child until `stop` is set. Raises WindlassError if it does not start."""
        request = self._request()
        child = await asyncio.create_subprocess_exec(
            *(sys.executable, "-m", "windlass.testing.cluster"),
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
        )
        assert child.stdin is not None
        self._child = child
        try:
            report = await self._exchange(request)
            if report["error"]:
                raise WindlassError(f"the cluster's process did not start: {report['error']}")
            self.unused = report["unused"]
            kubeconfig = load_kubeconfig(Identities(self._directory).kubeconfig)
            self.port = urlsplit(kubeconfig.server).port or 0
            self.client = Client(kubeconfig, user_agent="windlass-testing")
            ready()
            await stop.wait()
            await self.client.close()
        finally:
            child.stdin.close()
            await child.wait()
