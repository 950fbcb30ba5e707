"""Containers that are created only to query the daemon, and are never started."""

import json
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any

from windlass import RuntimeDriverError
from windlass.logs import get_logger
from windlass_runtime import pause
from windlass_runtime.docker.sdk import SdkEngine

LABEL = "windlass.dev/scratch"
"""Its value is the node's name."""
log = get_logger(__name__)


class Scratch:
    """The scratch containers of one node."""

    def __init__(self, engine: SdkEngine, node_name: str) -> None:
        self.engine = engine
        self._node_name = node_name

    @asynccontextmanager
    async def container(self, image: str, mounts: Sequence[Mapping[str, Any]] = ()) -> AsyncIterator[str]:
        """Create a container for the block, and yield its id. Raises RuntimeDriverError."""
        body = {
            "Image": image,
            "Entrypoint": [pause.PROGRAM],
            "Labels": {LABEL: self._node_name},
            "HostConfig": {"Mounts": mounts, "NetworkMode": "none"},
        }
        container_id = await self.engine.create_container(body)
        try:
            yield container_id
        finally:
            await self._remove(container_id)

    async def collect(self) -> None:
        """Remove the containers that an earlier agent left. Raises RuntimeDriverError."""
        params = {"all": "1", "filters": json.dumps({"label": [f"{LABEL}={self._node_name}"]})}
        for row in await self.engine.request("GET", "/containers/json", params=params):
            await self._remove(row["Id"])

    async def _remove(self, container_id: str) -> None:
        try:
            await self.engine.remove_container(container_id)
        except RuntimeDriverError as error:
            log.warning("scratch_container_kept", container=container_id, error=str(error))
