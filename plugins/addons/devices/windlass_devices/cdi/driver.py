"""The device driver `cdi`. It imports the parser only once a specification exists."""

import asyncio
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from windlass.logs import get_logger
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceInfo
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_devices.cdi.directories import specification_files, watch_directories

if TYPE_CHECKING:
    from windlass_devices.cdi.catalog import Catalog, CatalogReader
    from windlass_devices.cdi.gpus import Gpus

RESOURCE = "nvidia.com/gpu"
HEALTH_SECONDS = 5.0
log = get_logger(__name__)


class CdiDevices:
    """Applies the CDI devices of all drivers, and offers NVIDIA's GPUs if `offers_gpus`."""

    def __init__(self, directories: Sequence[str], state_dir: Path, *, offers_gpus: bool) -> None:
        self._directories = directories
        self._nodes_dir = state_dir / "nodes"
        self._offers_gpus = offers_gpus
        self._reader: CatalogReader | None = None
        self._gpus: Gpus | None = None
        self._has_gpus = False
        self._problems: Sequence[str] = ()
        self._changed = asyncio.Event()

    async def _catalog(self) -> Catalog:
        from windlass_devices.cdi.catalog import CatalogReader  # noqa: PLC0415

        self._reader = self._reader or CatalogReader(self._directories)
        catalog = await asyncio.to_thread(self._reader.read)
        for problem in catalog.problems:
            if problem not in self._problems:
                log.warning("cdi_specification_ignored", error=problem)
        self._problems = catalog.problems
        return catalog

    def _has_files(self) -> bool:
        try:
            return any(map(specification_files, self._directories))
        except OSError:
            return True  # the catalog reports it

    async def list_devices(self) -> Mapping[str, Sequence[DeviceInfo]]:
        """Return the GPUs."""
        if not self._offers_gpus or (self._gpus is None and not self._has_files()):
            return {}
        from windlass_devices.cdi.gpus import Gpus  # noqa: PLC0415

        self._gpus = self._gpus or Gpus()
        devices = await self._gpus.list(await self._catalog())
        if devices and not self._has_gpus:
            self._changed.set()  # so that the watch starts to poll
        self._has_gpus = bool(devices)
        previewed = [replace(device, preview=await self.allocate(RESOURCE, [device.id])) for device in devices]
        return {RESOURCE: previewed} if devices else {}

    def watch_devices(self) -> AsyncIterator[None]:
        """Yield when a specification may have changed, and regularly while there are GPUs, whose files may vanish."""
        directories = self._directories if self._offers_gpus else ()
        return watch_directories(directories, self._changed, lambda: HEALTH_SECONDS if self._has_gpus else None)

    async def node_labels(self) -> Mapping[str, str]:
        """Return the labels for the GPUs' count, model and memory."""
        return self._gpus.labels if self._gpus else {}

    def is_fallback(self) -> bool:
        """Give way to NVIDIA's device plugin."""
        return True

    async def allocate(self, resource: str, device_ids: Sequence[str]) -> DeviceAllocation:
        """Return the GPUs' CDI names."""
        return DeviceAllocation(cdi_devices=[f"{resource}={device_id}" for device_id in device_ids])

    async def guarded_variables(self) -> Mapping[str, str]:
        """Return the variable with which NVIDIA's OCI runtime would add any GPU. CUDA's images set it to `all`."""
        return {"NVIDIA_VISIBLE_DEVICES": "void"} if self._has_gpus else {}

    async def add_cdi_devices(self, config: ContainerConfig, names: Sequence[str], user: str) -> ContainerConfig:
        """Return a configuration with the devices' edits.

        The files are read now, because a driver has just written its own.
        """
        from windlass_devices.cdi.edits import with_devices  # noqa: PLC0415

        catalog = await self._catalog()
        return await asyncio.to_thread(with_devices, config, catalog, names, user, self._nodes_dir)
