"""The encrypted network with a control plane in a cloud, and with three control planes."""

import pytest

from tests.support.sites import MARKER, Servers, simulated_internet
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.wireguard, pytest.mark.busybox]


def test_workers_in_other_lans_reach_the_control_plane_and_are_reached(tmp_path):
    """The public address is on none of the control plane's links, and `twin` has the same private one."""
    with simulated_internet(tmp_path) as net:
        cp = net.cloud_server("cp", "10.0.0")
        home, twin = net.behind(net.nat("r1"), "home", 10), net.behind(net.nat("r2", lan="10.0.0"), "twin", 5)
        cluster = net.start(cp, "--encrypt", f"--tls-san={cp.public}")
        net.join(cp, home, twin)
        pods = Servers(cluster, cp, home, twin)
        pods.wait_connected()

        connect = "busybox nc -w 2 {} 443 </dev/null && echo connected".format(
            cluster.get("service", "kubernetes")["spec"]["clusterIP"]
        )
        assert (pods.sh("home", connect), home.sh(connect)) == ("connected", "connected\n")
        conditions = lambda name: str(cluster.get("node", name)["status"]["conditions"])
        wait_until(lambda: "address 10.0.0.5 is also that of this machine" in conditions("twin"))
        assert "AddressConflict" not in conditions("home")


@pytest.mark.zookeeper
def test_another_control_plane_relays_when_the_first_is_lost(tmp_path):
    with simulated_internet(tmp_path) as net:
        first, *others = (net.server(f"cp{number}") for number in (1, 2, 3))
        a, b = (net.behind(net.nat(f"r{name}", randomizes=True), name, 10) for name in "ab")
        cluster = net.start(first, "--encrypt", "--store=zookeeper")
        net.join(first, *others, as_control_planes=True)
        net.join(first, a, b)
        pods = Servers(cluster, a, b)
        fetch = f"timeout 2 busybox wget -qO- http://{pods.addresses('b')[0]}:8000/small"
        wait_until(lambda: MARKER in a.sh(fetch, check=False))

        first.ip("link set eth0 down")
        wait_until(lambda: a.tunnels() == {"cp1": "down", "cp2": "direct", "cp3": "direct", "b": "relayed"})
        wait_until(lambda: MARKER in a.sh(fetch, check=False))
        logs = f"kubectl --kubeconfig={others[0].data_dir}/admin.kubeconfig --request-timeout=5s logs b"
        wait_until(lambda: MARKER in others[0].sh(logs, check=False))
