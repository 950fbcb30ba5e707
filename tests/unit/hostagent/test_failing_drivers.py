"""Failures of third-party drivers that the table in `tests.support.containment` has no column for."""

import sys
from types import ModuleType, SimpleNamespace

import pytest

from tests.support.agent import extension
from windlass import DriverRegistration, NetworkDriverError, RuntimeDriverError, hookimpl
from windlass.boundary.calls import Boundary
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.runtime import Image, SandboxStatus
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass.plugin.isolation.host_drivers import guard_host_driver
from windlass.plugin.isolation.volume_errors import UnknownOutcomeError
from windlass.plugin.loading.manager import PluginManager
from windlass.testing.cluster.parts import chosen_plugins
from windlass_hostagent import main
from windlass_hostagent.devices.brokers import Brokers
from windlass_hostagent.driver_calls import call_driver


def guarded(hook, boundary, **methods):
    return guard_host_driver(hook.__name__, SimpleNamespace(**methods), boundary, "drivers/mine")


def raising(error):
    async def method(*_arguments):
        raise error

    return method


@pytest.mark.parametrize("error", [OSError("no such file"), NotImplementedError(), RuntimeDriverError("not its type")])
async def test_a_proxy_raises_only_the_error_that_its_loop_handles(error):
    proxy = guarded(hookspecs.register_service_proxies, Boundary("toy"), check=raising(error))
    with pytest.raises(NetworkDriverError, match="plugin toy: drivers/mine check raised"):
        await proxy.check()


@pytest.mark.parametrize(
    ("method", "result"),
    [
        ("list_images", [Image("sha256:1", [], 1), None]),
        ("list_images", [Image("sha256:1", [], "big")]),
        ("list_pod_sandboxes", [SandboxStatus("id", ready=True, created_at=0.0, labels=None)]),
    ],
)
async def test_a_list_with_an_unusable_item_is_rejected(method, result):
    async def listing():
        return result

    runtime = guarded(hookspecs.register_runtimes, Boundary("toy"), **{method: listing})
    with pytest.raises(RuntimeDriverError, match=f"{method} returned"):
        await getattr(runtime, method)()


async def test_a_crashed_volume_call_has_an_unknown_outcome_and_shows_no_secret():
    boundary = Boundary("toy")
    driver = guarded(hookspecs.register_volume_drivers, boundary, create_volume=raising(KeyError("hunter2")))
    with using_secret({"password": "hunter2"}), pytest.raises(UnknownOutcomeError) as raised:
        await call_driver(driver.create_volume(None), 10)
    [failure] = boundary.failures.current()
    assert "KeyError: '[redacted]'" in failure.message
    assert "hunter2" not in str(raised.value)


async def test_a_broker_that_cannot_list_its_pods_does_not_end_the_collection():
    methods = ("serve", "prepare_pod", "prepare_claims", "claimed_devices", "unprepare_claims")
    broker = extension(
        "device_drivers/mine", SimpleNamespace(**dict.fromkeys(methods, print), claiming_pods=lambda: sys.exit(1))
    )
    Brokers([broker]).collect(lambda _uid: False)
    [failure] = broker.calls.failures.current()
    assert "claiming_pods raised SystemExit" in failure.message


@pytest.mark.long
async def test_the_agent_is_built_without_the_drivers_that_cannot_be(tmp_path, monkeypatch):
    module = ModuleType("toys")
    module.register_service_proxies = hookimpl(lambda: [DriverRegistration("mine", lambda _context: sys.exit(1))])
    module.register_policy_drivers = hookimpl(lambda: [DriverRegistration("mine", lambda _context: 1 / 0)])
    monkeypatch.setitem(sys.modules, "toys", module)
    plugins = PluginManager(probes_imports=False)
    plugins.load(chosen_plugins([module]))
    config = main.AgentConfig(
        None, tmp_path, runtime="hollow", proxy="mine", network_policies="mine", node_ip="127.0.0.1"
    )
    settings = main.build_agent(config, None, plugins).settings
    with pytest.raises(NetworkDriverError, match="plugin toys: service_proxies/mine cannot be built"):
        await settings.proxy.setup(None)
    with pytest.raises(NetworkDriverError, match="plugin toys: policy_drivers/mine cannot be built"):
        await settings.policies.setup()
