"""Tests of `LayerKeeping`. Part of `RuntimeConformance`."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any
from uuid import uuid4

import pytest

from windlass.plugin.interfaces.runtime import ContainerState, RuntimeDriver
from windlass.plugin.interfaces.runtime_features import FeatureReporting, KeptLayer, LayerKeeping
from windlass.testing.conformance.runtime_subject import RuntimeSubject

_WRITE = (
    "echo rows >/data; busybox chown 12:34 /data; busybox chmod 4750 /data; busybox ln /data /same; "
    "busybox head -c 1000000 /dev/zero >/large; busybox rm /bin/sleep"
)
_READ = "busybox cat /data; busybox stat -c '%u:%g %a %h' /data; [ -e /bin/sleep ] || echo deleted"
_KEPT = ["rows", "12:34", "4750", "2", "deleted"]


class RuntimeLayersConformance(RuntimeSubject):
    """Tests of the writable layers that outlast their containers."""

    @asynccontextmanager
    async def _layer_name(self, driver: RuntimeDriver) -> AsyncIterator[str]:
        """Yield a name, and remove its layer afterwards. Skip the test unless the runtime keeps layers."""
        if not (isinstance(driver, FeatureReporting) and (await driver.runtime_features())[""].kept_layers):
            pytest.skip("the runtime does not report kept_layers")
        assert isinstance(driver, LayerKeeping)
        name = str(uuid4())
        try:
            yield name
        finally:
            await driver.remove_kept_layer(name)

    async def _words_on_layer(self, driver: Any, sandbox_id: str, name: str, script: str, attempt: int) -> list[str]:
        config = self.container(script, attempt=attempt)
        container_id = await driver.create_container(sandbox_id, config)
        for _ in range(2):  # as after a crash of the agent
            await driver.keep_layer(KeptLayer(name, container_id, {"owner": "web"}))
        await driver.start_container(container_id)
        return (await self.output_of(driver, container_id)).split()

    async def test_a_kept_layer_outlasts_its_container_and_its_sandbox(self, driver: Any) -> None:
        """It has files, deletions, owners, modes and hard links, until it is removed."""
        async with self._layer_name(driver) as name:
            async with self._running_sandbox(driver, self.sandbox()) as sandbox_id:
                assert await self._words_on_layer(driver, sandbox_id, name, _WRITE, 0) == []
                assert await self._words_on_layer(driver, sandbox_id, name, _READ, 1) == _KEPT
            await driver.label_kept_layer(name, {"owner": "api"})
            assert {layer.name: layer.labels for layer in await driver.list_kept_layers()}[name] == {"owner": "api"}
            assert await driver.kept_layer_bytes(name) >= 1_000_000
            async with self._running_sandbox(driver, self.sandbox(attempt=1)) as sandbox_id:
                assert await self._words_on_layer(driver, sandbox_id, name, _READ, 2) == _KEPT
                await driver.remove_kept_layer(name)
                assert name not in [layer.name for layer in await driver.list_kept_layers()]
                assert await self._words_on_layer(driver, sandbox_id, name, "[ -e /data ] || echo new", 3) == ["new"]

    async def test_the_layer_of_a_container_that_has_started_can_be_kept(self, driver: Any) -> None:
        """The agent does this for containers that were running before an upgrade."""
        async with self._layer_name(driver) as name, self._running_sandbox(driver, self.sandbox()) as sandbox_id:
            container_id = await self.run(driver, sandbox_id, self.container(_WRITE))
            await self.wait_state(driver, container_id, ContainerState.EXITED)
            await driver.keep_layer(KeptLayer(name, container_id, {}))
            await driver.remove_container(container_id)
            assert await self._words_on_layer(driver, sandbox_id, name, _READ, 1) == _KEPT
