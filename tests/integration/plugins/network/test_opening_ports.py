"""With real firewalls: a reported command opens its port, and the ingress's ports are open until it closes them."""

from contextlib import ExitStack

import pytest

from tests.support.firewalls import installed_firewalls
from tests.support.gate_site import HOST, PODS, listen, running_site
from windlass_hostagent.services.closed_ranges import summarize
from windlass_hostlib.hostnet import firewalld
from windlass_hostlib.hostnet.firewall import close_firewall, open_ports
from windlass_hostlib.hostnet.inbound.outside import read_outside
from windlass_hostlib.hostnet.namespaces import entered
from windlass_hostlib.hostnet.traffic import HostPorts

pytestmark = [pytest.mark.root, pytest.mark.firewalls]


async def reported_commands(site, port):
    await site.proxy.sync(site.host_ports(7000, 7001))
    with entered(site.host):
        outside = read_outside(PODS)
    return summarize(site.proxy.host_filters, outside, PODS).commands_for([HOST], "tcp", port)


async def check_reported_command(site, firewall, port):
    assert site.reach(port) != "open"
    (command,) = await reported_commands(site, port)
    site.proxy.host_filters_changed.clear()
    firewall.run(command)
    assert await reported_commands(site, port) == []
    assert site.proxy.host_filters_changed.is_set()
    assert site.reach(port) == "open"


def check_ingress_ports(site):
    def open_ones():
        return [port for port in (80, 443, 8080) if site.reach(port) == "open"]

    with ExitStack() as stack:
        for port in (80, 443, 8080):
            listen(stack, site.host, port)
        for ports in ([80, 443], [443, 8080]):
            with entered(site.host):
                assert open_ports(HostPorts("ingress", ports)) == []
            assert open_ones() == ports
        with entered(site.host):
            close_firewall("ingress")
        assert open_ones() == []


@pytest.mark.parametrize("name", ["ufw", "firewalld", "drop"])
async def test_ports_open_only_as_the_administrator_allows(tmp_path, monkeypatch, name):
    monkeypatch.setattr(firewalld, "RECORDS", tmp_path)
    async with running_site(tmp_path) as site:
        with installed_firewalls(site.host) as firewalls, firewalls[name].enabled() as firewall:
            for variable, value in firewalls.environment.items():
                monkeypatch.setenv(variable, value)
            await site.bridge.status()
            await check_reported_command(site, firewall, 7000)
            check_ingress_ports(site)
