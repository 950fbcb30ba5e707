"""What the device drivers report: the devices of each resource, the driver that offers it, and labels for the Node."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from windlass import RuntimeDriverError
from windlass.apimachinery.names import validate_label_value, validate_qualified_name
from windlass.objects import is_extended
from windlass.plugin.interfaces.degradation import Degradation, DegradedCondition
from windlass.plugin.interfaces.devices import (
    DeviceAllocation,
    DeviceDriver,
    DeviceInfo,
    FallbackOffering,
    NodeLabeling,
)
from windlass.wording import shortened
from windlass_hostagent.devices.calls import CallError, call
from windlass_hostagent.extensions import Extension

MAX_NAMED = 16
"""A condition's message names this many devices. Some device plugins report thousands."""


@dataclass(frozen=True, slots=True)
class _Report:
    """One driver's devices by resource and id. With a `failure` they are the last known ones, and unhealthy."""

    devices: Mapping[str, Mapping[str, DeviceInfo]] = field(default_factory=dict)
    labels: Mapping[str, str] = field(default_factory=dict)
    is_fallback: bool = False
    failure: str = ""


class Inventory:
    """The latest reports of all drivers. `resources` are those that an earlier agent offered."""

    def __init__(self, drivers: Sequence[Extension[DeviceDriver]], resources: Iterable[str]) -> None:
        self.drivers = drivers
        self.devices: dict[str, Mapping[str, DeviceInfo]] = {resource: {} for resource in resources}
        """By resource and id. A resource that is no longer offered stays, so that the Node reports 0 of it."""
        self.owners: dict[str, Extension[DeviceDriver]] = {}
        self.check_preview: Callable[[DeviceAllocation], Awaitable[str]] | None = None
        """Returns why the node cannot apply an allocation, or ''."""
        self._reports = {extension.name: _Report() for extension in drivers}

    def failures(self) -> dict[str, str]:
        """Return the errors of the drivers whose last query failed, by name."""
        return {name: report.failure for name, report in self._reports.items() if report.failure}

    def labels(self) -> dict[str, str]:
        """Return the labels of all drivers."""
        return {key: value for report in self._reports.values() for key, value in report.labels.items()}

    def superseded(self, name: str, resource: str) -> Extension[DeviceDriver] | None:
        """Return the driver with this name if it lists a resource, but has given way to another driver."""
        listing = (extension for extension in self.drivers if resource in self._reports[extension.name].devices)
        return next((other for other in listing if other.name == name and other is not self.owners[resource]), None)

    async def query(self, extension: Extension[DeviceDriver]) -> None:
        """Query one driver."""
        try:
            report = await call(extension, "list_devices", partial(self._read, extension))
        except CallError as error:
            last = self._reports[extension.name]
            if last.failure != str(error):
                error.report()
            unhealthy = {resource: _as_unhealthy(devices) for resource, devices in last.devices.items()}
            report = replace(last, devices=unhealthy, failure=str(error))
        self._reports[extension.name] = report
        self._merge()

    async def _read(self, extension: Extension[DeviceDriver]) -> _Report:
        driver = extension.driver
        listed = await driver.list_devices()
        labels = dict(await driver.node_labels()) if isinstance(driver, NodeLabeling) else {}
        is_fallback = isinstance(driver, FallbackOffering) and driver.is_fallback()
        for key, value in labels.items():
            if problems := validate_qualified_name(key) + validate_label_value(value):
                raise RuntimeDriverError(f"the node label {key!r}={value!r} is invalid: {problems[0]}")
        found = {}
        for resource, devices in listed.items():
            if not is_extended(resource):
                raise RuntimeDriverError(f"{resource!r} is not an extended resource name such as example.com/gpu")
            owner = self.owners.get(resource, extension)
            if owner is not extension and not (is_fallback or self._reports[owner.name].is_fallback):
                raise RuntimeDriverError(f"{resource} is already offered by {owner.title}")
            found[resource] = {device.id: device for device in devices if _is_valid(device)}
            if len(found[resource]) != len(devices):
                raise RuntimeDriverError(f"each device of {resource} must be a DeviceInfo with an id of its own")
            await self._withhold_unusable(found[resource])
        return _Report(found, labels, bool(is_fallback))

    async def _withhold_unusable(self, devices: dict[str, DeviceInfo]) -> None:
        problems: dict[int, str] = {}  # the replicas of a device share one preview
        for device in devices.values():
            if device.healthy and device.preview and self.check_preview:
                if id(device.preview) not in problems:
                    problems[id(device.preview)] = await self.check_preview(device.preview)
                if problem := problems[id(device.preview)]:
                    devices[device.id] = replace(device, healthy=False, message=problem)

    def has_previews(self, name: str) -> bool:
        """Return whether the health of a driver's devices also depends on the runtime and on CDI specifications."""
        return any(device.preview for devices in self._reports[name].devices.values() for device in devices.values())

    def _merge(self) -> None:
        self.owners = {}
        self.devices = {resource: {} for resource in self.devices}
        for extension in sorted(self.drivers, key=lambda other: self._reports[other.name].is_fallback):
            for resource, devices in self._reports[extension.name].devices.items():
                if resource not in self.owners:
                    self.owners[resource] = extension
                    self.devices[resource] = devices

    def degradations(self) -> Sequence[Degradation]:
        """Return the failing drivers and the unhealthy devices."""
        failures = self.failures()
        found = [("DeviceDriverFailing", f"{message}. Its devices are not allocated.") for message in failures.values()]
        for resource, owner in self.owners.items():
            unhealthy = [device for device in self.devices[resource].values() if not device.healthy]
            if unhealthy and owner.name not in failures:
                names = shortened(
                    list(map(_describe, unhealthy, [DeviceInfo(""), *unhealthy], strict=False)), MAX_NAMED
                )
                found.append(("DevicesUnhealthy", f"These devices of {resource} are not allocated: {names}."))
        return [Degradation(DegradedCondition.RUNTIME, reason, message) for reason, message in found]


def _describe(device: DeviceInfo, previous: DeviceInfo) -> str:
    is_repeated = device.message.replace(device.id, previous.id) == previous.message
    return f"{device.id} ({'likewise' if is_repeated else device.message})" if device.message else device.id


def _as_unhealthy(devices: Mapping[str, DeviceInfo]) -> dict[str, DeviceInfo]:
    return {device.id: replace(device, healthy=False) for device in devices.values()}


def _is_valid(device: Any) -> bool:
    is_typed = isinstance(device, DeviceInfo) and isinstance(device.id, str) and isinstance(device.count, int)
    return is_typed and bool(device.id) and device.count >= 0
