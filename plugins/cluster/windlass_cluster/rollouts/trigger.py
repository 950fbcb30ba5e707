"""Start a machine's helper when the rollout changes. Until then, a machine only has an idle watch."""

import asyncio
import os
from collections.abc import Mapping
from contextlib import aclosing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import Obj
from windlass.apis.resources import NODES
from windlass.backoff import doubled
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.rollout_default import Default
from windlass.client import Client
from windlass.config.cluster_plugins import FILE_VARIABLE, own_node
from windlass.errors import WindlassError
from windlass.files import make_directories
from windlass.logs import get_logger
from windlass_cluster.rollouts import wire
from windlass_cluster.rollouts.directory import KEY, RolloutDir
from windlass_cluster.rollouts.model import Rollout

LABEL_SECONDS = 15
"""How often an agent reads its node's labels, if a plugin has a selector."""
WAKE_SECONDS = 1.0
FIRST_RETRY_SECONDS = 0.25
MAX_RETRY_SECONDS = 15.0
log = get_logger(__name__)


async def run(client: Client, section: Mapping[str, Any], *, is_manager: bool) -> None:
    """Watch the rollout until cancelled."""
    directory = RolloutDir(DataDir(Path(os.environ[FILE_VARIABLE]).parents[1]))
    trigger = Trigger(client, directory, own_node())
    must_announce = is_manager
    retry_seconds = FIRST_RETRY_SECONDS
    while True:
        try:
            if must_announce:
                await _announce_choice(client, directory, section)
                must_announce = False
            await trigger.watch()
            retry_seconds = FIRST_RETRY_SECONDS
        except (WindlassError, OSError) as error:
            log.debug("rollout_not_watched", error=str(error), retry_seconds=retry_seconds)
            retry_seconds = doubled(retry_seconds, max_seconds=MAX_RETRY_SECONDS)
        await asyncio.sleep(retry_seconds)


async def _announce_choice(client: Client, directory: RolloutDir, section: Mapping[str, Any]) -> None:
    """Record this control plane's choice for the machines that join later. One that has not chosen records nothing."""
    accepts = directory.accepts(section)
    if not accepts and KEY not in section:
        return
    stored: Obj = next(iter((await client.list(wire.ROLLOUTS))["items"]), {})
    rollout = wire.rollout_of(stored)
    if rollout.accepts_new_machines != accepts:
        write = client.update if stored else client.create
        await write(wire.ROLLOUTS, wire.rollout_object(replace(rollout, accepts_new_machines=accepts), stored))


class Trigger:
    """Wakes the helper. `node` is empty in the manager."""

    def __init__(self, client: Client, directory: RolloutDir, node: str) -> None:
        self._client = client
        self._directory = directory
        self._node = node
        self._seen: object = None

    async def watch(self) -> None:
        """Follow the rollout until the watch ends, or must change its timeout. Raises WindlassError and OSError."""
        listed = await self._client.list(wire.ROLLOUTS)
        rollout = wire.rollout_of(next(iter(listed["items"]), {}))
        await self._notice(rollout)
        reads_labels = self._reads_labels(rollout)
        version = listed["metadata"]["resourceVersion"]
        seconds = LABEL_SECONDS if reads_labels else 0
        events = self._client.watch(wire.ROLLOUTS, resource_version=version, timeout_seconds=seconds)
        async with aclosing(events):
            async for event in events:
                if event.type == "BOOKMARK":
                    continue
                rollout = wire.rollout_of({} if event.type == "DELETED" else event.object)
                await self._notice(rollout)
                if self._reads_labels(rollout) != reads_labels:
                    return

    def _reads_labels(self, rollout: Rollout) -> bool:
        return bool(self._node) and any(plugin.node_selector for plugin in rollout.installed)

    async def _notice(self, rollout: Rollout) -> None:
        labels = labels_of(await self._client.get(NODES, self._node)) if self._reads_labels(rollout) else {}
        seen = (rollout.id, rollout.survey, rollout.is_active, rollout.installed, labels)
        is_in_use = rollout.id or rollout.survey or self._directory.data_dir.cluster_plugins.exists()
        if seen != self._seen and (is_in_use or self._directory.default is Default.NEW):
            await self._wake()
        self._seen = seen

    async def _wake(self) -> None:
        """Start the helper until it has taken the marker. One that runs may be about to exit."""
        make_directories(self._directory.root)
        self._directory.wake.touch()
        while self._directory.wake.exists():
            await asyncio.to_thread(_start_helper, self._directory.data_dir)
            await asyncio.sleep(WAKE_SECONDS)


def _start_helper(data_dir: DataDir) -> None:
    from windlass_cluster.processes.rollout_helper import start_helper  # noqa: PLC0415 - most processes never need it

    with suppress(WindlassError):  # it is tried again
        start_helper(data_dir)
