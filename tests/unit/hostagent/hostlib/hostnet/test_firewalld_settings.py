"""What is added to firewalld's zones, and that only that is removed."""

import re
from contextlib import nullcontext

import pytest

from windlass_hostlib.hostnet import firewall, firewalld
from windlass_hostlib.hostnet.firewalld import sync_firewalld
from windlass_hostlib.hostnet.traffic import ClusterTraffic, HostPorts, Tunnel

BRIDGE, SOURCE = ("Interface", "trusted", "wl0"), ("Source", "trusted", "10.0.1.0/24")
TRAFFIC = ClusterTraffic("wl0", remote_pods=["10.0.1.0/24"])


@pytest.fixture
def settings(monkeypatch, tmp_path):
    """The settings of a fake firewalld. Like the real one, it rejects adding or removing a setting twice."""
    present = set()

    async def call(_bus, _target, member, *body):
        if member == "getZoneOfInterface":
            return {"eth1": "internal"}.get(body[0], "")
        if member.startswith("get"):
            return {"getDefaultZone": "public", "getActiveZones": ["internal", "trusted"]}[member]
        verb, kind = re.fullmatch(r"(query|add|remove)(\w+)", member).groups()
        zone, value, *timeout = body
        assert timeout == ([0] if member == "addRichRule" else [])
        setting = kind, zone, value
        if verb == "add":
            assert setting not in present
            present.add(setting)
        elif verb == "remove":
            present.remove(setting)
        return setting in present

    monkeypatch.setattr(firewalld, "_connect", lambda: nullcontext("bus"))
    monkeypatch.setattr(firewalld, "_call", call)
    monkeypatch.setattr(firewalld, "RECORDS", tmp_path)
    return present


async def test_settings_follow_the_traffic(settings, tmp_path):
    await sync_firewalld("wl0", TRAFFIC)
    assert settings == {BRIDGE, SOURCE}
    await sync_firewalld("wl0", ClusterTraffic("wl0"))
    assert settings == {BRIDGE}
    await sync_firewalld("wl0", None)
    assert settings == set()
    assert list(tmp_path.iterdir()) == []


async def test_unbridged_pods_are_trusted_by_address(settings):
    await sync_firewalld("wl0", ClusterTraffic("wl0", unbridged_pods=["10.0.1.0/24"]))
    assert settings == {BRIDGE, SOURCE}


async def test_nothing_happens_without_firewalld(settings, monkeypatch, tmp_path):
    monkeypatch.setattr(firewalld, "_connect", nullcontext)
    await sync_firewalld("wl0", TRAFFIC)
    assert (settings, list(tmp_path.iterdir())) == (set(), [])


async def test_the_administrators_settings_stay(settings):
    settings.add(SOURCE)
    await sync_firewalld("wl0", TRAFFIC)
    await sync_firewalld("wl0", None)
    assert settings == {SOURCE}


async def test_removal_succeeds_after_a_reload(settings, tmp_path):
    await sync_firewalld("wl0", TRAFFIC)
    settings.clear()
    await sync_firewalld("wl0", None)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(("underlay", "zone"), [("eth0", "public"), ("eth1", "internal")])
async def test_the_tunnel_port_opens_for_each_peer_in_the_underlays_zone(settings, underlay, zone):
    await sync_firewalld("wl0", ClusterTraffic("wl0", tunnel=Tunnel("vx0", 8472, underlay, ["192.0.2.2", "fd00::2"])))
    port = 'port port="8472" protocol="udp" accept'
    assert settings == {
        BRIDGE,
        ("Interface", "trusted", "vx0"),
        ("RichRule", zone, f'rule family="ipv4" source address="192.0.2.2" {port}'),
        ("RichRule", zone, f'rule family="ipv6" source address="fd00::2" {port}'),
    }


async def test_a_servers_port_opens_in_every_zone_that_filters(settings):
    await sync_firewalld("ingress", HostPorts("ingress", [80]))
    rule = 'rule port port="80" protocol="tcp" accept'
    assert settings == {("RichRule", "internal", rule), ("RichRule", "public", rule)}


@pytest.mark.parametrize(
    ("installed", "added"), [("firewalld", {BRIDGE, SOURCE}), ("firewall-cmd", {BRIDGE, SOURCE}), ("ufw", set())]
)
def test_only_an_installed_firewalld_is_called(settings, monkeypatch, installed, added):
    monkeypatch.setattr(firewall, "find_tool", {installed: f"/usr/sbin/{installed}"}.get)
    firewall._sync_firewalld("wl0", TRAFFIC)
    assert settings == added
