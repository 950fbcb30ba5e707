"""Drivers in their own processes: a failure is contained, reported, counted and recovered from."""

from dataclasses import replace

import pytest

from windlass.config import PluginsConfig
from windlass.errors import ConfigError, NetworkDriverError, PluginError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces import network, policy, proxy, runtime, volume
from windlass.plugin.interfaces.network import Attachment, NodeAddressing, NodeNetworkConfig, PeerRouting
from windlass.plugin.interfaces.volume_secrets import using_secret
from windlass.plugin.isolation.contracts import KINDS, conforms
from windlass.plugin.isolation.driver import Isolated, IsolatedDriver, Timeouts
from windlass.plugin.isolation.guarding import PLUGIN_FAILURES
from windlass.plugin.loading.manager import PluginManager

NETWORK = """
    import asyncio, os, sys, time
    from windlass import Attachment, NetworkDriverError
    from windlass.plugin.interfaces.volume_secrets import class_secret

    class Driver:
        def __init__(self, config):
            self.config, self.node = config, ""

        async def setup(self, config):
            self.node = config.node_name

        def node_addresses(self):
            if not self.node:
                raise NetworkDriverError("not set up")
            return [self.node]

        async def add(self, sandbox_id, netns_path):
            if sandbox_id == "raise":
                raise ValueError("boom")
            if sandbox_id == "refuse":
                raise NetworkDriverError("no address left")
            if sandbox_id == "exit":
                os._exit(3)
            if sandbox_id == "sleep":
                await asyncio.sleep(600)
            if sandbox_id == "block":
                time.sleep(600)
            if sandbox_id == "secret":
                return Attachment(sandbox_id, tuple(class_secret().values()))
            if sandbox_id == "wrong":
                return 7
            return Attachment(sandbox_id, (self.node, str(os.getpid())))

        async def check(self, sandbox_id, netns_path): ...
        async def delete(self, sandbox_id, netns_path): ...
        async def gc(self, valid_sandbox_ids): ...
        async def status(self): ...
        async def teardown(self): ...

    @hookimpl
    def register_network_drivers():
        return [DriverRegistration("odd", Driver), DriverRegistration("broken", lambda config: 1 / 0),
                DriverRegistration("absent", lambda config: None)]
"""
NODE = NodeNetworkConfig("node1", "192.0.2.1", ("10.9.0.0/24",), (), (), "")
GUARD_SECONDS = 60.0


@pytest.fixture
async def start(make_plugin):
    """Start the driver; end it with the test."""
    module = make_plugin("odd", NETWORK).module
    started = []

    def build(name="odd", backoff_seconds=0.0):
        timeouts = Timeouts(GUARD_SECONDS, GUARD_SECONDS, GUARD_SECONDS, backoff_seconds)
        which = Isolated("odd", module, "register_network_drivers", name)
        driver = IsolatedDriver(which, {}, timeouts, reasons.append)
        started.append(driver)
        return driver

    reasons = build.reasons = []
    yield build
    for driver in started:
        await driver.end()


def failures(method):
    return PLUGIN_FAILURES.labels("odd", method)._value.get()


async def test_it_has_what_the_driver_has(start):
    driver = start()
    assert isinstance(driver, NodeAddressing)
    assert not isinstance(driver, PeerRouting)
    with pytest.raises(NetworkDriverError, match="not set up"):
        driver.node_addresses()
    await driver.setup(NODE)
    assert driver.node_addresses() == ["node1"]
    assert (await driver.add("a", "")).ips[0] == "node1"


def test_no_capability_is_lost_on_the_way():
    """Whoever asks for one looks whether the driver has it: one that is forgotten here would be gone without a word."""
    declared = {
        protocol
        for module in (network, policy, proxy, runtime, volume)
        for protocol in vars(module).values()
        if getattr(protocol, "_is_runtime_protocol", False) and protocol.__module__ == module.__name__
    }
    assert declared
    missing = declared - {protocol for kind in KINDS.values() for protocol in kind.protocols}
    assert missing == {runtime.EarlyAttaching, volume.VolumeBroker}  # they take callbacks, as the manual says


@pytest.mark.parametrize(
    ("what", "expected"),
    [
        ("raise", "plugin odd: add: ValueError: boom"),
        ("wrong", "plugin odd: add returned int, not .*Attachment"),
        ("exit", "plugin odd: add: the other process closed the connection"),
    ],
)
async def test_what_it_does_wrong_is_named_counted_and_the_next_call_works(start, what, expected):
    driver = start()
    await driver.setup(NODE)
    before = failures("add")
    with pytest.raises(NetworkDriverError, match=expected):
        await driver.add(what, "")
    assert failures("add") == before + 1
    assert start.reasons[0] in expected.replace("plugin odd: ", "") or what == "wrong"
    assert isinstance(await driver.add("next", ""), Attachment)


async def test_a_refusal_is_the_drivers_own(start):
    driver = start()
    with pytest.raises(NetworkDriverError, match=r"^no address left$"):
        await driver.add("refuse", "")
    assert start.reasons == []


@pytest.mark.parametrize("what", ["sleep", "block"])
async def test_one_that_hangs_is_timed_out_and_others_go_on(start, what):
    driver = start()
    await driver.setup(NODE)
    first = (await driver.add("a", "")).ips[1]
    timeouts = driver._timeouts
    driver._timeouts = replace(timeouts, call_seconds=1.0, ping_seconds=1.0 if what == "block" else GUARD_SECONDS)
    with pytest.raises(NetworkDriverError, match="add did not return within 1 s"):
        await driver.add(what, "")
    driver._timeouts = timeouts
    again = (await driver.add("a", "")).ips
    assert again[0] == "node1", "a new process is set up as the last one was"
    assert (again[1] == first) == (what == "sleep"), "only one whose loop stands still is replaced"


async def test_one_that_keeps_dying_is_started_later_each_time(start):
    driver = start(backoff_seconds=1000.0)
    for _ in range(2):
        with pytest.raises(NetworkDriverError, match="closed the connection"):
            await driver.add("exit", "")
    for _ in range(2):
        with pytest.raises(NetworkDriverError, match="its process has exited; restarting in"):
            await driver.add("a", "")


async def test_one_that_cannot_start_again_is_retried_within_a_minute(start, monkeypatch):
    driver = start(backoff_seconds=1000.0)
    with pytest.raises(NetworkDriverError, match="closed the connection"):
        await driver.add("exit", "")

    def fail():
        raise PluginError("its device is missing")

    monkeypatch.setattr(driver, "_start", fail)
    with pytest.raises(NetworkDriverError, match="its device is missing"):
        await driver.add("a", "")
    with pytest.raises(NetworkDriverError, match="restarting in") as caught:
        await driver.add("a", "")
    assert 0 < float(str(caught.value).split()[-2]) <= 60


async def test_one_that_cannot_be_built_is_an_error_that_names_it(start):
    with pytest.raises(PluginError, match="plugin odd: broken cannot be built: ZeroDivisionError"):
        start("broken")
    assert not start("absent").is_built


def manager_of(entry_point, config):
    manager = PluginManager(PluginsConfig(config={"odd": config}, deadline_seconds=GUARD_SECONDS))
    manager.load([entry_point])
    return manager


async def test_the_configuration_asks_for_it_and_the_list_shows_it(make_plugin):
    manager = manager_of(make_plugin("odd", NETWORK), {"isolate": True})
    manager.check()
    driver = manager.driver(hookspecs.register_network_drivers, "odd", {"node_name": "n"})
    assert isinstance(driver, IsolatedDriver)
    with pytest.raises(NetworkDriverError):
        await driver.add("exit", "")
    await driver.end()
    status = manager.records["odd"].as_dict()["status"]
    assert (status["isolated"], status["state"], status["reason"]) == (
        True,
        "loaded",
        "add: the other process closed the connection",
    )


@pytest.mark.parametrize(
    ("body", "config", "expected"),
    [
        (NETWORK, {"isolate": "yes"}, "isolate must be true or false"),
        (
            "@hookimpl\ndef register_admission_plugins():\n    return []",
            {"isolate": True},
            "no driver that can be isolated",
        ),
    ],
)
def test_what_cannot_be_isolated_stops_the_start(make_plugin, body, config, expected):
    with pytest.raises(ConfigError, match=rf"\[plugins\.config\.odd\].*{expected}"):
        manager_of(make_plugin("odd", body), config).check()


@pytest.mark.parametrize(
    ("value", "hint", "expected"),
    [
        ("a", str, True),
        (1, str, False),
        (None, str | None, True),
        (1, float, True),
        (["a"], list[str], True),
        (["a", 1], list[str], False),
        ({}, dict[str, str], True),
        ((1, 2), tuple[int, int], True),
        (None, None, True),
        (0, None, False),
    ],
)
def test_answers_are_held_to_signatures(value, hint, expected):
    assert conforms(value, hint) is expected


@pytest.mark.long
async def test_a_call_carries_the_secret_of_its_storage_class(start):
    driver = start()
    with using_secret({"password": "p"}):
        assert (await driver.add("secret", "")).ips == ("p",)
    assert (await driver.add("secret", "")).ips == ()
