"""The host agent of the test kit."""

from collections.abc import Mapping
from functools import partial
from typing import Any

from windlass import Clock
from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.volume import NodeVolumeDriver, VolumeProvisioner
from windlass.procfs import has_procfs
from windlass_hostagent.agent import HostAgent, NodeSettings
from windlass_hostagent.hollow.machine import sample_simulated_machine
from windlass_hostagent.hollow.probes import ControlledProbes
from windlass_hostagent.hollow.volumes import HollowVolumes, in_real_time
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.volumes.manager import VolumeManager
from windlass_hostagent.provisioning.provisioner import Provisioner, provisioners_of


class HollowAgent(HostAgent):
    """The whole agent, with third-party volume drivers and with readiness that a test can override."""

    is_simulated = True

    def __init__(self, settings: NodeSettings, *, client: Any, runtime: RuntimeDriver, clock: Clock) -> None:
        super().__init__(settings, client=client, runtime=runtime, runtime_name=SIMULATED, network=None, clock=clock)
        self.probes = ControlledProbes(self.context, self.pods.poke)
        self.pods.probes = self.probes
        if not has_procfs():
            self.maintenance.stats.read_node = partial(sample_simulated_machine, self.context.capacity.memory_bytes)

    def _build_provisioners(self, runtime_name: str) -> Mapping[str, VolumeProvisioner]:
        return {**super()._build_provisioners(runtime_name), **provisioners_of(self.settings.volumes.values())}

    def _volume_manager(self, drivers: Mapping[str, NodeVolumeDriver]) -> VolumeManager:
        node = super()._volume_manager(drivers)._node  # noqa: SLF001 - only the manager's class differs
        return HollowVolumes(node, drivers, self._client, self._clock)

    def _build_provisioner_loop(self) -> Provisioner:
        provisioner = super()._build_provisioner_loop()
        reconcile = provisioner.reconcile

        async def reconcile_in_real_time(key: str) -> float | None:
            with in_real_time(self._clock):
                return await reconcile(key)

        if self.settings.volumes:
            provisioner.reconcile = reconcile_in_real_time  # type: ignore[method-assign]
        return provisioner
