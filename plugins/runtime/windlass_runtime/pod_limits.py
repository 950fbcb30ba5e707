"""A pod's cgroup under a daemon whose cgroup driver is `cgroupfs` or `systemd`."""

import asyncio
import os
from collections.abc import Mapping
from contextlib import suppress

from windlass import RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.runtime import ContainerResources, SandboxConfig
from windlass_runtime import pod_cgroups
from windlass_runtime.linux import cgroups
from windlass_runtime.slices import NoSystemBusError, Slices

log = get_logger(__name__)


class PodLimits:
    """Creates, changes and removes pods' cgroups."""

    def __init__(self, slices: Slices, *, systemd: bool) -> None:
        self._systemd = systemd
        self._slices = slices
        self._files = pod_cgroups.PodCgroups()
        # systemd authorizes a caller by its user ID.
        self.is_permitted = can(Ability.CGROUPS) or (systemd and os.geteuid() == 0)

    def parent_of(self, config: SandboxConfig) -> str:
        """Return a sandbox's cgroup: a path, or a slice's name.

        It is '' without permission; containers have their own limits too.
        """
        if not self.is_permitted and not config.resources.pids_limit:
            return ""
        return pod_cgroups.docker_parent(config.cgroup_parent, systemd=self._systemd)

    async def create(self, parent: str, resources: ContainerResources) -> None:
        """Create a pod's cgroup with its limits. Raises RuntimeDriverError."""
        try:
            if not (parent.endswith(".slice") and await self._start_slice(parent, resources)):
                await asyncio.to_thread(self._create_files, parent, resources)
        except (OSError, RuntimeDriverError) as error:
            message = f"cannot set the limits of cgroup {parent}: {error}"
            raise RuntimeDriverError(message, reason="CreatePodSandboxError") from error

    async def update(self, parent: str, resources: ContainerResources) -> None:
        """Change the limits of a pod's cgroup. Raises RuntimeDriverError."""
        try:
            await asyncio.to_thread(pod_cgroups.check_memory_limit, parent, resources.memory_limit_bytes)
            if parent.endswith(".slice"):
                with suppress(NoSystemBusError):  # then `create` has written the files too
                    await self._slices.update(parent, resources)
                    return
            await asyncio.to_thread(self._files.create, parent, resources)
        except OSError as error:
            raise RuntimeDriverError(f"cannot change the limits of cgroup {parent}: {error}") from error

    def _create_files(self, parent: str, resources: ContainerResources) -> None:
        self._files.create(parent, resources)
        if not parent.endswith(".slice"):
            cgroups.create_parents(parent.strip("/"))

    async def _start_slice(self, unit: str, resources: ContainerResources) -> bool:
        try:
            await self._slices.start(unit, resources)
        except NoSystemBusError as error:
            log.warning("pod_slice_not_managed", unit=unit, error=str(error))
            return False
        return True

    async def set_weights(self, cpu_millis: Mapping[str, int]) -> None:
        """Set the CPU weights of the cgroups above the pods' cgroups. Raises RuntimeDriverError."""
        if not self.is_permitted:
            return
        weights = {
            pod_cgroups.docker_parent(path, systemd=self._systemd): millis for path, millis in cpu_millis.items()
        }
        if self._systemd:
            with suppress(NoSystemBusError):  # then `create` writes the files too
                await self._slices.set_weights(weights)
                return
        try:
            await asyncio.to_thread(self._files.set_weights, weights)
        except OSError as error:
            raise RuntimeDriverError(f"cannot set the CPU weights of the pods' parent cgroups: {error}") from error

    async def remove(self, parent: str) -> None:
        """Remove a pod's cgroup, unless it is in use. Raises RuntimeDriverError."""
        if parent.endswith(".slice"):
            try:
                await self._slices.stop(parent)
            except NoSystemBusError as error:
                log.warning("pod_slice_not_stopped", unit=parent, error=str(error))
        await asyncio.to_thread(pod_cgroups.remove, parent)
        if not parent.endswith(".slice"):
            await asyncio.to_thread(cgroups.prune, pod_cgroups.group_of(parent))

    async def teardown(self) -> None:
        """Stop the slices above the pods' slices. Raises RuntimeDriverError."""
        if self._systemd and self.is_permitted:
            try:
                await self._slices.stop_parents()
            except NoSystemBusError as error:
                log.warning("parent_slices_not_stopped", error=str(error))
