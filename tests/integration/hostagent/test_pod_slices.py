"""Pods' systemd slices, against a fake systemd on a private message bus."""

import asyncio
import shutil
import subprocess

import pytest
from dbus_fast import DBusError, PropertyAccess
from dbus_fast.aio import MessageBus
from dbus_fast.service import ServiceInterface, dbus_property, method

from windlass import RuntimeDriverError
from windlass.plugin.interfaces.runtime import ContainerResources
from windlass_runtime import pod_cgroups
from windlass_runtime.docker.pod_limits import DockerLimits
from windlass_runtime.slices import MANAGER_PATH, SERVICE, Slices, limit_properties

pytestmark = pytest.mark.dbus
BURSTABLE = "kubepods-burstable-poda_1.slice"
BEST_EFFORT = "kubepods-besteffort-podb_2.slice"
NO_LIMITS = ContainerResources(cpu_request_millis=2)


class Unit(ServiceInterface):
    def __init__(self, properties, fragment):
        super().__init__(f"{SERVICE}.Unit")
        self.settings, self.fragment = properties, fragment

    @dbus_property(access=PropertyAccess.READ)
    def Description(self) -> "s":  # noqa: F821, UP037
        return self.settings.get("Description", "Slice")

    @dbus_property(access=PropertyAccess.READ)
    def FragmentPath(self) -> "s":  # noqa: F821, UP037
        return self.fragment


class Systemd(ServiceInterface):
    """Starts the parents of a slice implicitly. A stop takes effect only when its job has finished."""

    def __init__(self, bus, root):
        super().__init__(f"{SERVICE}.Manager")
        self.bus, self.root = bus, root
        self.units, self.stopping = {}, []
        self.denies = False
        self.remembered = set()
        """The units whose files were there at the last reload."""

    def directory(self, name):
        return self.root / pod_cgroups.group_of(name)

    def add(self, name, properties, fragment):
        for parent in pod_cgroups.group_of(name).split("/"):
            self.units.setdefault(parent, Unit({}, ""))
        self.units[name] = Unit(properties, fragment)
        self.directory(name).mkdir(parents=True, exist_ok=True)
        (self.directory(name) / "cgroup.procs").touch()

    def loaded(self, name):
        if name not in self.units:
            raise DBusError(f"{SERVICE}.NoSuchUnit", f"Unit {name} not loaded.")
        return self.units[name]

    @method()
    def StartTransientUnit(self, name: "s", _mode: "s", properties: "a(sv)", _aux: "a(sa(sv))") -> "o":  # noqa: F821, UP037
        if self.denies:
            raise DBusError("org.freedesktop.DBus.Error.AccessDenied", "Access denied")
        if name in self.units and self.units[name].fragment:
            raise DBusError(f"{SERVICE}.UnitExists", f"Unit {name} was already loaded.")
        for lost in self.remembered.intersection(pod_cgroups.group_of(name).split("/")[:-1]) - self.units.keys():
            raise DBusError(f"{SERVICE}.NoSuchUnit", f"Unit {lost} not found.")
        self.add(name, {key: value.value for key, value in properties}, f"/run/systemd/transient/{name}")
        return f"{MANAGER_PATH}/job/1"

    @method()
    def SetUnitProperties(self, name: "s", _runtime: "b", properties: "a(sv)"):  # noqa: F821, UP037
        self.loaded(name).settings |= {key: value.value for key, value in properties}

    @method()
    def StopUnit(self, name: "s", _mode: "s") -> "o":  # noqa: F821, UP037
        self.loaded(name)
        self.stopping.append(name)
        return f"{MANAGER_PATH}/job/2"

    @method()
    def GetJob(self, number: "u") -> "o":  # noqa: F821, UP037
        if not self.stopping:
            raise DBusError(f"{SERVICE}.NoSuchJob", f"Job {number} does not exist.")
        name = self.stopping.pop()
        del self.units[name]
        shutil.rmtree(self.directory(name))
        return f"{MANAGER_PATH}/job/{number}"

    @method()
    def GetUnit(self, name: "s") -> "o":  # noqa: F821, UP037
        path = f"{MANAGER_PATH}/unit/last"
        self.bus.unexport(path)
        self.bus.export(path, self.loaded(name))
        return path


@pytest.fixture(scope="module")
def address():
    command = ["dbus-daemon", "--session", "--nofork", "--nopidfile", "--print-address=1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as daemon:
        yield daemon.stdout.readline().strip()
        daemon.terminate()


@pytest.fixture
async def systemd(address, tmp_path):
    (tmp_path / "cgroup.controllers").touch()
    bus = await MessageBus(address).connect()
    service = Systemd(bus, tmp_path)
    bus.export(MANAGER_PATH, service)
    await bus.request_name(SERVICE)
    yield service
    await bus.release_name(SERVICE)
    bus.disconnect()
    await bus.wait_for_disconnect()


@pytest.fixture
def slices(address, tmp_path):
    return Slices(address, tmp_path)


async def test_limits_are_unit_properties(systemd, slices):
    resources = ContainerResources(1000, cpu_limit_millis=1255, memory_limit_bytes=64 << 20, pids_limit=9)
    await slices.start(BURSTABLE, resources)
    await slices.start(BURSTABLE, resources)
    await slices.start(BEST_EFFORT, NO_LIMITS)
    common = {"Description": "Windlass pods", "DefaultDependencies": False}
    limits = {"CPUQuotaPerSecUSec": 1_260_000, "MemoryMax": 64 << 20, "MemorySwapMax": 0, "TasksMax": 9}
    assert systemd.units[BURSTABLE].settings == {**common, **limits, "CPUWeight": 39}
    assert systemd.units[BEST_EFFORT].settings == {**common, "CPUWeight": 1}


async def test_a_resize_changes_the_unit_properties(systemd, slices):
    await slices.start(BURSTABLE, ContainerResources(cpu_limit_millis=100, memory_limit_bytes=64 << 20))
    resized = ContainerResources(cpu_limit_millis=500, memory_limit_bytes=32 << 20)
    await DockerLimits({"CgroupDriver": "systemd"}, slices).update(BURSTABLE, resized)
    settings = systemd.units[BURSTABLE].settings
    assert (settings["CPUQuotaPerSecUSec"], settings["MemoryMax"]) == (500_000, 32 << 20)


async def test_parent_slices_get_their_weights_when_they_exist(systemd, slices):
    await slices.set_weights({"kubepods.slice": 4000, "kubepods-burstable.slice": 1000, "kubepods-besteffort.slice": 2})
    assert systemd.units == {}
    await slices.start(BURSTABLE, NO_LIMITS)
    weights = {name: unit.settings["CPUWeight"] for name, unit in systemd.units.items()}
    assert weights == {"kubepods.slice": 157, "kubepods-burstable.slice": 39, BURSTABLE: 1}
    await slices.set_weights({"kubepods-burstable.slice": 2000})
    assert systemd.units["kubepods-burstable.slice"].settings["CPUWeight"] == 79


def test_version_1_gets_shares():
    found = limit_properties(ContainerResources(cpu_request_millis=500), unified=False)
    assert {name: one.value for name, one in found.items()} == {"CPUShares": 512}


async def test_no_slice_is_left(systemd, slices):
    pods = (BURSTABLE, BEST_EFFORT, "kubepods-podc_3.slice", "own-kubepods-burstable-podd_4.slice")
    await asyncio.gather(*(slices.start(unit, NO_LIMITS) for unit in pods))
    for _ in range(2):
        for unit in pods:
            await slices.stop(unit)
        await slices.stop_parents()
        assert systemd.units == {}


async def test_pods_start_again_after_a_reload_and_a_stop(systemd, slices):
    await slices.set_weights({"kubepods.slice": 4000, "kubepods-besteffort.slice": 2})
    await slices.start(BEST_EFFORT, NO_LIMITS)
    systemd.remembered = set(systemd.units)
    await slices.stop(BEST_EFFORT)
    await slices.stop_parents()
    await slices.start(BEST_EFFORT, NO_LIMITS)
    assert set(systemd.units) == {BEST_EFFORT, "kubepods-besteffort.slice", "kubepods.slice"}


async def test_slices_in_use_stay(systemd, slices):
    await slices.start(BURSTABLE, NO_LIMITS)
    scope = systemd.directory(BURSTABLE) / "docker-1.scope"
    scope.mkdir()
    (scope / "cgroup.procs").write_text("4711\n")
    await slices.stop(BURSTABLE)
    await slices.stop_parents()
    assert set(systemd.units) == {BURSTABLE, "kubepods-burstable.slice", "kubepods.slice"}


async def test_a_kubelets_parent_slices_are_neither_changed_nor_stopped(systemd, slices):
    theirs = {"Description": "libcontainer container"}
    systemd.add("kubepods-besteffort.slice", theirs, "/run/systemd/transient/kubepods-besteffort.slice")
    await slices.set_weights({"kubepods-besteffort.slice": 2})
    await slices.start(BEST_EFFORT, NO_LIMITS)
    await slices.stop(BEST_EFFORT)
    await slices.stop_parents()
    assert set(systemd.units) == {"kubepods-besteffort.slice", "kubepods.slice"}
    assert systemd.units["kubepods-besteffort.slice"].settings == theirs


async def test_an_error_of_systemd_fails_the_sandbox(systemd, slices):
    systemd.denies = True
    with pytest.raises(RuntimeDriverError, match=f"{BURSTABLE}: systemd: Access denied") as caught:
        await DockerLimits({}, slices).create(BURSTABLE, NO_LIMITS)
    assert caught.value.reason == "CreatePodSandboxError"


async def test_without_a_bus_the_limits_are_written_directly(tmp_path, monkeypatch):
    applied = []
    monkeypatch.setattr(pod_cgroups.PodCgroups, "create", lambda _self, *arguments: applied.append(arguments))
    await DockerLimits({}, Slices(f"unix:path={tmp_path}/none", tmp_path)).create(BURSTABLE, NO_LIMITS)
    assert applied == [(BURSTABLE, NO_LIMITS)]


def test_a_missing_controller_fails_only_its_own_limit():
    limits = DockerLimits({"MemoryLimit": False, "CpuCfsQuota": True}, Slices())
    limits.check(ContainerResources(cpu_request_millis=5, cpu_limit_millis=100), "Reason")
    with pytest.raises(RuntimeDriverError, match="no memory cgroup controller"):
        limits.check(ContainerResources(memory_limit_bytes=1 << 30), "Reason")
