"""A control plane whose public address is on none of its links. The worker `twin` has the same private address."""

import pytest

from tests.support.sites import Servers, simulated_internet
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.wireguard, pytest.mark.busybox]


def test_workers_in_other_lans_reach_the_control_plane_and_are_reached(tmp_path):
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
