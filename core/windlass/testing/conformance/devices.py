"""The conformance suite for device drivers. Subclass `DeviceConformance`.

Provide the fixture `build`: a function that returns a new driver, as after a restart of the agent. The driver must find
at least one healthy device.
"""

import os
from collections.abc import Callable

from windlass.objects import is_extended
from windlass.plugin.interfaces.devices import DeviceAllocation, DeviceDriver, DeviceInfo

Build = Callable[[], DeviceDriver]


async def _healthy(driver: DeviceDriver) -> dict[str, list[str]]:
    listed = await driver.list_devices()
    found = {
        resource: sorted(device.id for device in devices if device.healthy) for resource, devices in listed.items()
    }
    assert any(found.values()), "the suite needs at least one healthy device"
    return {resource: ids for resource, ids in found.items() if ids}


class DeviceConformance:
    """The tests that every device driver must pass."""

    async def test_devices_have_valid_resource_names_and_unique_ids(self, build: Build) -> None:
        """The agent rejects the whole list otherwise."""
        driver = build()
        await _healthy(driver)
        for resource, devices in (await driver.list_devices()).items():
            assert is_extended(resource)
            assert all(
                isinstance(device, DeviceInfo) and isinstance(device.id, str) and device.id for device in devices
            )
            assert len({device.id for device in devices}) == len(devices)

    async def test_ids_survive_a_restart(self, build: Build) -> None:
        """The agent remembers devices by their ids."""
        assert await _healthy(build()) == await _healthy(build())

    async def test_allocate_is_idempotent_and_keeps_the_device_listed(self, build: Build) -> None:
        """A restarted container gets the same allocation, also from a new agent. Only the agent tracks device usage."""
        driver = build()
        healthy = await _healthy(driver)
        restarted = build()
        await _healthy(restarted)
        for resource, ids in healthy.items():
            first = await driver.allocate(resource, ids[:1])
            assert isinstance(first, DeviceAllocation)
            assert await driver.allocate(resource, ids[:1]) == first == await restarted.allocate(resource, ids[:1])
        assert await _healthy(driver) == healthy

    async def test_each_device_has_its_own_allocation(self, build: Build) -> None:
        """Two pods with different devices must not get the same allocation."""
        driver = build()
        for resource, ids in (await _healthy(driver)).items():
            allocations = [await driver.allocate(resource, [device_id]) for device_id in ids]
            assert all(allocations.count(allocation) == 1 for allocation in allocations)

    async def test_an_allocation_is_valid_for_a_runtime(self, build: Build) -> None:
        """Host paths exist, container paths are absolute and distinct, and variables are strings."""
        driver = build()
        for resource, ids in (await _healthy(driver)).items():
            found = await driver.allocate(resource, ids)
            paths = [(device.host_path, device.container_path) for device in found.devices]
            paths += [(mount.host_path, mount.container_path) for mount in found.mounts]
            assert all(os.access(host, os.F_OK) and inside.startswith("/") for host, inside in paths)
            assert len({inside for _, inside in paths}) == len(paths)
            assert all(isinstance(text, str) for pair in found.env.items() for text in pair)
