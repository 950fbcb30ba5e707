"""`windlass machines add` for a machine that has a /32 address and a gateway, as some providers' machines do."""

import pytest

from tests.support.bundles import checkout_bundle
from tests.support.sites import shell
from tests.support.ssh_site import offline_site
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.sshd, pytest.mark.wireguard]
GATEWAY = "192.0.2.254"


def test_the_cluster_is_encrypted_before_the_machine_joins(tmp_path):
    with offline_site(tmp_path) as site:
        first = site.add()
        second = site.add()
        site.ip(f"address add {GATEWAY}/24 dev switch")
        forwarding = "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.send_redirects=0"
        shell("ip", "netns", "exec", site.name, *forwarding.split(), "net.ipv4.conf.switch.send_redirects=0")
        second.run(f"ip address flush dev eth0; ip address add {second.address}/32 dev eth0")
        second.run(f"ip route add default via {GATEWAY} dev eth0 onlink")
        first.run(f"python3 {checkout_bundle(site.root)} install")
        first.run(f"windlass up --runtime process --node-ip {first.address}")

        done = first.run(f"windlass machines add -F ssh_config --no-service --runtime process {second.address}")

        announced = done.stderr.index("turning on the cluster's encryption, because a router is between")
        assert announced < done.stderr.index("installing Windlass")
        wait_until(lambda: "tunnel machine2 to machine1: direct" in second.run("windlass status", check=False).stdout)
