"""The limits that a Docker daemon can enforce."""

from collections.abc import Mapping
from typing import Any

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerResources
from windlass_runtime.pod_limits import PodLimits
from windlass_runtime.slices import Slices

CONTROLLERS = {
    "memory": ("MemoryLimit", "memory_limit_bytes"),
    "cpu": ("CpuCfsQuota", "cpu_limit_millis"),
    "pids": ("PidsLimit", "pids_limit"),
}
"""By cgroup controller: the flag in `GET /info` that reports it, and the limit that needs it."""


class DockerLimits(PodLimits):
    """The cgroups of a daemon's pods. `info` is the response to `GET /info`."""

    def __init__(self, info: Mapping[str, Any], slices: Slices) -> None:
        super().__init__(slices, systemd=info.get("CgroupDriver") == "systemd")
        self._missing = {name: limit for name, (flag, limit) in CONTROLLERS.items() if info.get(flag) is False}

    def check(self, resources: ContainerResources, reason: str) -> None:
        """Raise RuntimeDriverError for a limit without its controller. Docker would ignore such a limit."""
        for controller, limit in self._missing.items():
            if getattr(resources, limit):
                raise RuntimeDriverError(
                    f"cannot enforce the {controller} limit: Docker reports no {controller} cgroup controller on this "
                    "node; enable the controller or remove the limit",
                    reason=reason,
                )
