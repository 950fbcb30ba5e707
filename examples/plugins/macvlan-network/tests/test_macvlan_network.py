"""Runs the network conformance suite in a private network namespace. Requires root."""

import subprocess

import pytest
from windlass_macvlan_network.plugin import FORWARDING, MacvlanDriver

from windlass import NetworkDriverError, NodeContext, NodeNetworkConfig
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.testing.conformance.network import NetworkConformance
from windlass.testing.netns import private_network

pytestmark = pytest.mark.skipif(not can(Ability.NODE), reason="needs the privileges of a node")


def output_of(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def ip(*arguments):
    return output_of("ip", *arguments)


def ping(path, address):
    done = subprocess.run(["nsenter", f"--net={path}", "busybox", "ping", "-c", "1", "-W", "3", address], check=False)
    return done.returncode == 0


class TestMacvlan(NetworkConformance):
    @pytest.fixture
    async def driver(self, tmp_path):
        with private_network():
            ip("link", "add", "wire0", "type", "veth", "peer", "name", "wire1")
            for link in ("wire0", "wire1"):
                ip("link", "set", link, "up")
            FORWARDING.write_text("0")  # a new namespace inherits the machine's setting
            driver = MacvlanDriver(NodeContext(config={"parent": "wire0"}, state_dir=tmp_path))
            await self.set_up(
                driver, NodeNetworkConfig("node1", "192.0.2.1", ("10.9.1.0/24",), ("10.9.0.0/16",), (), str(tmp_path))
            )
            yield driver
            await driver.teardown()
            assert "wlmacvlan0" not in output_of("nft", "list", "ruleset")

    async def test_pods_reach_each_other_and_their_node(self, driver, netns):
        one = netns()
        two = netns()
        await driver.add("one", one)
        attachment = await driver.add("two", two)
        assert ping(one, attachment.ips[0])
        assert ping(one, driver.node_addresses()[0])

    async def test_remote_pods_are_on_link_and_service_traffic_is_masqueraded(self, driver, netns):
        one = netns()
        await driver.add("one", one)
        for inside in ([], ["nsenter", f"--net={one}"]):
            assert " via " not in output_of(*inside, "ip", "route", "get", "10.9.2.2")
        assert "ct status dnat ip saddr 10.9.0.0/16 ip daddr 10.9.0.0/16 masquerade" in output_of(
            "nft", "list", "ruleset"
        )

    async def test_a_pod_reaches_another_by_a_service_address(self, driver, netns):
        one = netns()
        two = netns()
        await driver.add("one", one)
        attachment = await driver.add("two", two)
        rule = f"type nat hook prerouting priority dstnat; ip daddr 10.96.0.7 dnat to {attachment.ips[0]};"
        output_of("nft", f"add table ip services; add chain ip services web {{ {rule} }}")
        assert ping(one, "10.96.0.7")


@pytest.mark.parametrize(("parent", "why"), [("", "has no default route"), ("eht0", "has no link eht0")])
async def test_a_missing_parent_error_names_the_setting(tmp_path, parent, why):
    with private_network():
        ip("link", "add", "wire0", "type", "veth", "peer", "name", "wire1")
        driver = MacvlanDriver(NodeContext(config={"parent": parent}, state_dir=tmp_path))
        with pytest.raises(
            NetworkDriverError, match=rf'{why}.*parent = "LINK".*macvlan-network\].*--config FILE.*wire0'
        ):
            await driver.setup(NodeNetworkConfig("node1", "192.0.2.1", ("10.9.1.0/24",), (), (), str(tmp_path)))
        await driver.teardown()
