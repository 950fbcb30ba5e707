"""What NVIDIA's device plugin and DRA driver leave to NVIDIA's OCI runtime. Pure.

With the strategies `envvar` and `volume-mounts`, the plugin only names the GPUs. Any other runtime would start the
container without them, so they are added from the specification of `nvidia-ctk`, as NVIDIA's runtime does in its CDI
mode.
"""

import re
from collections.abc import Iterable
from dataclasses import replace

from windlass.plugin.interfaces.devices import DeviceAllocation

VARIABLE = "NVIDIA_VISIBLE_DEVICES"
MOUNTS = "/var/run/nvidia-container-devices"
_DEVICE_ID = re.compile(r"((?:GPU|MIG)-[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})(::\d+)?")


def gpu_of(device_id: str) -> str:
    """Return the UUID in an ID of NVIDIA's plugin, which may be a time slice, or '' for another ID."""
    found = _DEVICE_ID.fullmatch(device_id)
    return found[1] if found else ""


def with_fallbacks(given: DeviceAllocation) -> DeviceAllocation:
    """Return an allocation with the CDI names of the GPUs that it has only in the variable or as mounts."""
    if given.cdi_devices or any("nvidia.com/gpu=" in value for value in given.annotations.values()):
        return given
    names = given.env.get(VARIABLE, "").split(",")
    if names == [MOUNTS]:
        paths = (mount.container_path.rpartition("/") for mount in given.mounts)
        names = [name for folder, _, name in paths if folder == MOUNTS]
    gpus = [name if "=" in name else f"nvidia.com/gpu={name}" for name in names if name not in ("", "void", "none")]
    return replace(given, cdi_fallbacks=dict.fromkeys(gpus, "nvidia"))


def guarded_variables(names: Iterable[str]) -> dict[str, str]:
    """Return the variable with which a pod could take any GPU, if one of the resources or drivers is NVIDIA's."""
    return {VARIABLE: "void"} if any(name.partition("/")[0].endswith("nvidia.com") for name in names) else {}
