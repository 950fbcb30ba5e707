"""examples/shop across the internet: a public control plane, two workers behind one NAT, and one behind another."""

import subprocess

import pytest

from tests.apps.guide import ROOT
from tests.e2e.test_shop import Shop
from tests.support.machine_state import REAL_ENVIRONMENT
from tests.support.sites import OPEN_PORTS, simulated_internet

pytestmark = [pytest.mark.wireguard, pytest.mark.apt, pytest.mark.nginx]
SHOP = ROOT / "examples/shop"
MARKER = "a-rope-that-nobody-may-see"
ORDER = f"import urllib.request as u; u.urlopen(u.Request('http://front/orders', b'item={MARKER}'))"


def test_the_shop_runs_on_all_four_and_the_internet_sees_no_order(outside, tmp_path):
    archive = tmp_path / "shop.tar"
    subprocess.run([*outside, SHOP / "build-images.sh", archive], check=True, env=REAL_ENVIRONMENT)
    with simulated_internet(tmp_path) as net:
        cp, home, other = net.server("node1", open_ports=OPEN_PORTS), net.nat("home"), net.nat("other", randomizes=True)
        workers = net.behind(home, "a", 10), net.behind(home, "b", 11), net.behind(other, "c", 10)
        cluster = net.start(cp, "--encrypt", "--ingress")
        net.join(cp, *workers)
        cp.windlass("images", "import", str(archive))
        cluster.kubectl("apply", "-k", str(SHOP))
        shop = Shop(cluster)
        shop.kubectl("patch", "hpa", "front", "--patch", '{"spec": {"minReplicas": 4}}')
        cluster.wait(lambda: shop.get("deployment", "front")["status"].get("readyReplicas", 0) >= 4)
        fronts = {
            pod["spec"]["nodeName"]: pod["metadata"]["name"]
            for pod in cluster.get("pods", "-n", "shop", "-l", "app=front")["items"]
        }
        assert fronts.keys() == {"node1", "a", "b", "c"}

        with net.capture() as packets:
            for pod in fronts.values():
                shop.kubectl("exec", pod, "--", "python3", "-c", ORDER)
                assert "gunicorn" in shop.kubectl("logs", pod)
            for _ in range(20):
                assert cp.sh(f"curl -sS -H 'Host: shop.example' http://{cp.address}/orders").count(MARKER) == 4
        assert (len(packets) > 10_000, MARKER.encode() in packets) == (True, False)
