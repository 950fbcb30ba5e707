"""A cluster in a child process, for tests that inspect or change process-wide state such as threads, tasks and logging.

The parent sends the options on the child's stdin, and closes it to stop the child. So the child also exits when the parent
is killed. The child reports one line on stdout: its start-up error, or nothing once it is ready.
"""

import asyncio
import json
import os
import sys
from collections.abc import Callable
from dataclasses import fields
from pathlib import Path
from types import ModuleType
from typing import NoReturn
from urllib.parse import urlsplit

from windlass.client.client import Client
from windlass.client.kubeconfig import load_kubeconfig
from windlass.clock import SystemClock
from windlass.errors import WindlassError
from windlass.testing.cluster.faults import ApiFaults
from windlass.testing.cluster.identities import Identities
from windlass.testing.cluster.options import ClusterOptions


def needs_own_process(feature: str) -> WindlassError:
    """Return the error for a feature that a cluster in a child process lacks."""
    return WindlassError(f"{feature} needs the cluster in the test's process: remove out_of_process=True")


class UnavailableFaults(ApiFaults):
    """Rejects every fault, because the child would ignore it."""

    def _add(self, *_: object) -> NoReturn:
        raise needs_own_process("faults")


class ChildCluster:
    """The parent's side. `port` and `client` are set once the cluster is ready."""

    port: int
    client: Client

    def __init__(self, directory: Path, options: ClusterOptions) -> None:
        if options.virtual_clock:
            raise needs_own_process("virtual_clock")
        self.clock = SystemClock()
        self._directory = directory
        self._options = options

    def _request(self) -> bytes:
        options = {field.name: getattr(self._options, field.name) for field in fields(self._options)}
        plugins = options.pop("plugins")
        request = {
            "directory": str(self._directory),
            "options": {**options, "out_of_process": False},
            "plugins": [(one.__name__, True) if isinstance(one, ModuleType) else (one, False) for one in plugins],
        }
        return json.dumps(request, default=dict).encode() + b"\n"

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
        assert child.stdout is not None
        try:
            child.stdin.write(request)
            report = await child.stdout.readline()
            error = json.loads(report) if report else f"exit code {await child.wait()}; see its stderr"
            if error:
                raise WindlassError(f"the cluster's process did not start: {error}")
            kubeconfig = load_kubeconfig(Identities(self._directory).kubeconfig)
            self.port = urlsplit(kubeconfig.server).port or 0
            self.client = Client(kubeconfig, user_agent="windlass-testing")
            ready()
            await stop.wait()
            await self.client.close()
        finally:
            child.stdin.close()
            await child.wait()
