"""Limits, reservations and GPUs."""

import math

from windlass import Obj
from windlass.objects import from_bytes
from windlass_compose.markers import ULIMITS
from windlass_compose.translation.drafts import Draft

CPU_PERIOD_MICROS = 100_000
ULIMIT_NAMES = ("as", "core", "cpu", "data", "fsize", "memlock", "nofile", "nproc", "stack")
GPU_RESOURCES = {"": "nvidia.com/gpu", "nvidia": "nvidia.com/gpu", "amd": "amd.com/gpu"}


def add_resources(draft: Draft) -> None:
    """Set the container's resources. A limit reserves nothing in Compose, so its request is 0 unless one is given."""
    source = draft.source
    limited = draft.section("deploy", "resources", "limits")
    reserved = draft.section("deploy", "resources", "reservations")
    quota = max(int(source.get("cpu_quota") or 0), 0) / int(source.get("cpu_period") or CPU_PERIOD_MICROS)
    limits = _quantities(
        limited.get("cpus") or source.get("cpus") or quota, limited.get("memory") or source.get("mem_limit")
    )
    requests = _quantities(reserved.get("cpus"), reserved.get("memory") or source.get("mem_reservation"))
    requests = dict.fromkeys(limits, "0") | requests
    for request in source.get("gpus") or ():
        limits |= _gpus(draft, "gpus", request)
    for request in reserved.get("devices") or ():
        limits |= _gpus(draft, "deploy.resources.reservations.devices", request)
    resources = {key: amounts for key, amounts in (("limits", limits), ("requests", requests)) if amounts}
    if resources:
        draft.container["resources"] = resources
    _add_ulimits(draft)


def _add_ulimits(draft: Draft) -> None:
    entries = []
    for name, limit in sorted(draft.section("ulimits").items()):
        soft = limit.get("soft", 0) if isinstance(limit, dict) else limit
        hard = limit.get("hard", 0) if isinstance(limit, dict) else limit
        if name in ULIMIT_NAMES:
            entries.append(f"{draft.object_name}={name}:{soft}:{hard}")
        else:
            draft.warn("ulimits", f"{name} has no effect; only {', '.join(ULIMIT_NAMES)} can be set")
    if entries:
        draft.annotations[ULIMITS] = " ".join(entries)


def _quantities(cpus: float | str | None, memory_bytes: int | str | None) -> dict[str, str]:
    quantities = {}
    # Round first, or a floating-point error could add a millicore.
    millis = math.ceil(round(float(cpus or 0) * 1000, 3))
    if millis > 0:
        quantities["cpu"] = f"{millis}m"
    if int(memory_bytes or 0) > 0:
        quantities["memory"] = from_bytes(int(memory_bytes or 0))
    return quantities


def _gpus(draft: Draft, key: str, request: Obj) -> dict[str, str]:
    resource = GPU_RESOURCES.get(request.get("driver") or "")
    if resource is None or "tpu" in (request.get("capabilities") or ()):
        draft.reject(key, "only GPUs with the driver nvidia or amd can be requested")
        return {}
    count = request.get("count")
    ids = request.get("device_ids")
    if ids:
        count = len(ids)
        draft.warn(key, "the node chooses the GPUs, so `device_ids` gives only their number")
    elif count in (None, -1, "all"):
        count = 1
        draft.warn(key, "the service gets one GPU; set `count` for more")
    draft.stops_first = True  # the node may have no other one for the new pod
    return {resource: str(count)}
