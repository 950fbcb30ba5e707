"""firewalld's runtime configuration, over a real message bus with a service that has its zone interface."""

import asyncio
import subprocess

import pytest
from dbus_fast import Message
from dbus_fast.aio import MessageBus

from windlass.errors import NetworkDriverError
from windlass.testing.netns import private_network
from windlass_hostlib.hostnet import firewalld
from windlass_hostlib.hostnet.traffic import ClusterTraffic, HostPorts, Tunnel

pytestmark = pytest.mark.dbus
TRAFFIC = ClusterTraffic("wl0", tunnel=Tunnel("wl0-vx", 8472, "eth0", ["192.0.2.2"]))
VXLAN = 'rule family="ipv4" source address="192.0.2.2" port port="8472" protocol="udp" accept'
ACCEPTED = {("Interface", "trusted", "wl0"), ("Interface", "trusted", "wl0-vx"), ("RichRule", "home", VXLAN)}


@pytest.fixture
def bus_address(monkeypatch, tmp_path):
    command = ["dbus-daemon", "--session", "--nofork", "--nopidfile", "--print-address=1"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as daemon:
        address = daemon.stdout.readline().strip()
        monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", address)
        monkeypatch.setattr(firewalld, "RECORDS", tmp_path)
        yield address
        daemon.terminate()


@pytest.fixture
async def settings(bus_address):
    """The runtime settings of a firewalld whose links are all in the zone `home`."""
    present = set()

    def respond(call):
        if call.path != firewalld.PATH:
            return None
        if call.member == "getActiveZones":
            return Message.new_method_return(call, "a{sa{sas}}", [{"dmz": {}, "trusted": {}}])
        if call.member == "addInterface" and call.body[1] == "taken":
            return Message.new_error(call, f"{firewalld.NAME}.Exception", "ZONE_CONFLICT")
        for verb, change in (("query", None), ("add", present.add), ("remove", present.remove)):
            if call.member.startswith(verb):
                setting = (call.member.removeprefix(verb), *call.body[:2])
                if change is None:
                    return Message.new_method_return(call, "b", [setting in present])
                change(setting)
        return Message.new_method_return(call, "s", ["home"])

    bus = await MessageBus(bus_address).connect()
    bus.add_message_handler(respond)
    await bus.request_name(firewalld.NAME)
    yield present
    bus.disconnect()
    await bus.wait_for_disconnect()


async def test_settings_return_after_a_reload_and_only_ours_are_removed(settings, tmp_path):
    await firewalld.sync_firewalld("wl0", TRAFFIC)
    assert settings == ACCEPTED
    await firewalld.sync_firewalld("wl0", None)
    administrators = {("Interface", "trusted", "wl0")}
    for _reload in range(2):
        settings.clear()
        settings.update(administrators)
        await firewalld.sync_firewalld("wl0", TRAFFIC)
        assert settings == ACCEPTED
    await firewalld.sync_firewalld("wl0", None)
    assert (settings, list(tmp_path.iterdir())) == (administrators, [])


async def test_pods_without_a_bridge_are_trusted_by_their_range(settings):
    await firewalld.sync_firewalld("wl0", ClusterTraffic("wl0", unbridged_pods=["10.244.0.0/24"]))
    assert settings == {("Interface", "trusted", "wl0"), ("Source", "trusted", "10.244.0.0/24")}


async def test_the_ports_of_a_server_are_opened_in_every_zone_in_use(settings):
    await firewalld.sync_firewalld("web", HostPorts("web", [80]))
    assert settings == {("RichRule", zone, 'rule port port="80" protocol="tcp" accept') for zone in ("home", "dmz")}
    await firewalld.sync_firewalld("web", None)
    assert not settings


async def test_an_error_of_firewalld_is_raised(settings):
    with pytest.raises(NetworkDriverError, match="addInterface failed: ZONE_CONFLICT"):
        await firewalld.sync_firewalld("taken", ClusterTraffic("taken"))


@pytest.mark.root
async def test_a_firewalld_of_another_network_namespace_is_not_changed(settings):
    def sync_elsewhere():
        with private_network():
            asyncio.run(firewalld.sync_firewalld("wl0", TRAFFIC))

    await asyncio.to_thread(sync_elsewhere)
    assert not settings
