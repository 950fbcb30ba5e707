"""The file that stores which pod has which devices. A stored one may have only `resources` and `pods`."""

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from windlass.logs import get_logger
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.interfaces.devices import DeviceAllocation
from windlass.plugin.interfaces.runtime import Device, Mount
from windlass_hostagent.devices.shares import Share

FILE = "devices.json"
BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
log = get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Assignment:
    """A pod's units of one resource; see `plan`. `driver` is the one whose ids they are, or '' if that is unknown.

    `allocations` are the results of a `DevicePreStarting` driver, by container. With a `share`, other pods may have its
    unit.
    """

    units: Sequence[str]
    driver: str = ""
    allocations: Mapping[str, DeviceAllocation] = field(default_factory=dict)
    share: Share | None = None


Assignments = Mapping[str, Mapping[str, Assignment]]
"""By pod uid and resource."""


class Checkpoint:
    """The stored state. Without `data_dir` nothing is written."""

    def __init__(self, data_dir: Path | None) -> None:
        self._path = data_dir / FILE if data_dir else None
        self._boot_id = read_or_empty(BOOT_ID).strip() if data_dir else ""
        self.resources: Sequence[str] = []
        self.pods: Assignments = {}
        if self._path is not None and self._path.exists():
            try:
                self._load(json.loads(self._path.read_bytes()))
            except (ValueError, KeyError, TypeError, AttributeError) as error:
                # A power failure, which no container has survived.
                log.warning("device_checkpoint_damaged", path=str(self._path), error=repr(error))

    def _load(self, found: Mapping[str, Any]) -> None:
        # An allocation names files on the host, which may be other devices after a reboot.
        is_same_boot = found.get("boot_id") == self._boot_id
        pods: dict[str, dict[str, Assignment]] = {}
        for uid, held in found["pods"].items():
            for resource, units in held.items():
                details = found.get("details", {}).get(uid, {}).get(resource, {})
                stored = details.get("allocations", {}) if is_same_boot else {}
                allocations = {name: _decode(allocation) for name, allocation in stored.items()}
                share = Share(*details["share"]) if details.get("share") else None
                pods.setdefault(uid, {})[resource] = Assignment(
                    list(units), details.get("driver", ""), allocations, share
                )
        self.resources = list(found["resources"])
        self.pods = pods

    def save(self, resources: Collection[str], pods: Assignments) -> None:
        """Store the resources that the node offers, and the assignments. Raises OSError."""
        names = sorted({*resources, *(resource for held in pods.values() for resource in held)})
        if self._path is None or (names == self.resources and pods == self.pods):
            return
        units = {uid: {resource: list(own.units) for resource, own in held.items()} for uid, held in pods.items()}
        details = {uid: {resource: _details(own) for resource, own in held.items()} for uid, held in pods.items()}
        state = {"resources": names, "pods": units, "details": details, "boot_id": self._boot_id}
        write_atomically(self._path, json.dumps(state))
        self.resources = names
        self.pods = dict(pods)


def _details(assignment: Assignment) -> dict[str, Any]:
    allocations = {name: asdict(allocation) for name, allocation in assignment.allocations.items()}
    return {"driver": assignment.driver, "allocations": allocations, "share": assignment.share}


def _decode(stored: Mapping[str, Any]) -> DeviceAllocation:
    return DeviceAllocation(
        devices=[Device(**device) for device in stored["devices"]],
        mounts=[Mount(**mount) for mount in stored["mounts"]],
        env=stored["env"],
        cdi_devices=stored["cdi_devices"],
        annotations=stored["annotations"],
        cdi_fallbacks=stored.get("cdi_fallbacks", {}),
    )
