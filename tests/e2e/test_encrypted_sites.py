"""An encrypted cluster across the internet. Only the control plane has open ports: the API's, and WireGuard's.

`a` and `b` share a home. `c` has the same address as `a` in another home, whose NAT randomizes ports. The tests run in order.
"""

import json
import os
from types import SimpleNamespace

import pytest

from tests.support.operators_shell import Machine, OperatorsShell
from tests.support.saved_images import Saved, docker_archive
from tests.support.sites import MARKER, OPEN_PORTS, PUBLIC, SERVER, Servers, simulated_internet
from tests.support.waiting import wait_until
from windlass.testing.dockerd import busybox_layer

pytestmark = [pytest.mark.long, pytest.mark.wireguard, pytest.mark.busybox]
COUNTER = "i=0; while :; do i=$((i + 1)); echo $i; sleep 0.1; done"


@pytest.fixture(scope="module")
def sites(tmp_path_factory):
    with simulated_internet(tmp_path_factory.mktemp("sites")) as net:
        cp, home, other = net.server("cp", open_ports=OPEN_PORTS), net.nat("home"), net.nat("other", randomizes=True)
        a, b, c = net.behind(home, "a", 10), net.behind(home, "b", 11), net.behind(other, "c", 10)
        machines = [Machine(host.name, host.data_dir, host.enter, "--runtime=process") for host in (cp, a)]
        shell = OperatorsShell(dict(os.environ), net.root, {"machine1": "cp", "machine2": "a"}, machines=machines)
        shell.follow_example("operate/multi_node.md#join-a-machine")
        cluster = net.administrators_view(cp)
        net.join(cp, b, c)
        yield SimpleNamespace(**net.hosts | {"net": net}, cluster=cluster, pods=Servers(cluster, cp, a, b, c))


def wait_paths(sites):
    sites.net.wait_tunnels(
        {
            sites.cp: dict.fromkeys("abc", "direct"),
            sites.a: {"cp": "direct", "b": "direct", "c": "relayed"},
            sites.c: {"cp": "direct", "a": "relayed", "b": "relayed"},
        }
    )


def keys(sites):
    nodes = sites.cluster.get("nodes")["items"]
    return {json.loads(node["metadata"]["annotations"]["windlass.dev/wireguard"])["key"] for node in nodes}


def test_one_lan_is_direct_and_two_homes_are_relayed(sites):
    wait_paths(sites)
    status = sites.a.windlass("status")
    assert "tunnel a to b: direct at 192.168.1.11:8473, last handshake " in status
    assert "tunnel a to c: relayed by cp, last handshake " in status


def test_neither_the_internet_nor_the_relay_sees_what_pods_send(sites):
    sites.pods.create("host", "cp", SERVER, port=8001, hostNetwork=True)
    with sites.net.capture() as packets:
        sites.pods.wait_connected()
        wait_until(lambda: sites.pods.fetches("c", "web", 80))
        wait_until(lambda: sites.pods.fetches("c", sites.cp.address, 8001))
        assert MARKER in sites.a.sh(f"busybox wget -qO- http://{sites.cp.address}:30080/small")
    assert len(packets) > 2_000_000
    assert MARKER.encode() not in packets
    with sites.net.capture(sites.cp) as inside_the_relay:
        assert sites.pods.fetches("a", sites.pods.addresses("c")[0])
    assert (len(inside_the_relay) > 360_000, MARKER.encode() in inside_the_relay) == (True, False)


def test_a_machine_that_is_no_member_reaches_no_pod(sites):
    stranger, address = sites.net.server("stranger", beside=sites.cp), sites.pods.addresses("cp")[0]
    vxlan = f"link add vx type vxlan id 1 dstport 8472 remote {sites.cp.address}"
    stranger.ip(vxlan, "address add 10.244.9.1/16 dev vx", "link set vx up")
    service = sites.cluster.get("service", "web")["spec"]["clusterIP"]
    stranger.ip(f"route add {service} via {sites.cp.address}")
    sites.cp.nft("table ip seen { chain out { type filter hook postrouting priority 0; udp dport 7777 counter; }; }")
    for route in ("dev vx", f"via {sites.cp.address}"):
        stranger.ip(f"route replace {address} {route}")
        stranger.sh(f"bash -c 'echo >/dev/udp/{address}/7777'")
    assert MARKER not in stranger.sh(f"timeout 2 busybox wget -qO- http://{service}/small", check=False)
    assert "packets 0 " in sites.cp.sh("nft list table ip seen")
    assert MARKER in stranger.sh(f"busybox wget -qO- http://{sites.cp.address}:30080/small")


def test_the_api_reaches_a_node_behind_a_nat(sites, tmp_path):
    cluster = sites.cluster
    assert cluster.logs("default", "c") == f"{MARKER}\n"
    with cluster.forward("pod/c", ":8000") as (port, _):
        assert MARKER.encode() in cluster.fetch(f"http://127.0.0.1:{port}/small")
    assert MARKER in cluster.kubectl("get", "--raw", "/api/v1/namespaces/default/pods/c:8000/proxy/small")
    wait_until(lambda: "usage" in cluster.kubectl("get", "--raw", "/apis/metrics.k8s.io/v1beta1/nodes/c", check=False))
    (tmp_path / "image.tar").write_bytes(docker_archive(Saved([busybox_layer()], ["pushed:1"], {"Cmd": ["sh"]})))
    cluster.windlass("images", "push", str(tmp_path / "image.tar"))
    sites.pods.create("pushed", "c", "exec sleep 600", image="windlass.internal/default/pushed:1")
    cluster.wait_ready("default", "pushed")
    assert sites.pods.sh("c", "nc -w 5 $KUBERNETES_SERVICE_HOST 443 </dev/null && echo connected") == "connected"


def test_a_relayed_connection_outlives_new_keys_the_agents_and_the_api(sites):
    pods, before = sites.pods, keys(sites)
    pods.create("counter", "a", f"exec nc -l -p 9000 -e sh -c '{COUNTER}'")
    sites.cluster.wait_ready("default", "counter")
    pods.create("reader", "c", f"until nc {pods.addresses('counter')[0]} 9000; do sleep 1; done", restartPolicy="Never")

    def wait_for_more():
        count = lambda: len(sites.cluster.logs("default", "reader").split())
        known = count()
        wait_until(lambda: count() > known + 5)

    sites.cluster.wait_ready("default", "reader")
    wait_for_more()
    assert "The nodes have new keys" in sites.cp.windlass("up", "--rotate-keys")
    assert len(keys(sites) - before) == 4
    wait_for_more()
    wait_paths(sites)

    address = pods.addresses("a")[0]
    for host, process in ((sites.cp, "apiserver"), (sites.cp, "hostagent"), (sites.a, "hostagent")):
        host.kill(process)
    assert MARKER in sites.c.sh(f"busybox wget -qO- http://{address}:8000/small")
    sites.cp.windlass("up")
    sites.a.windlass("up")
    wait_for_more()
    numbers = sites.cluster.logs("default", "reader").split()
    assert numbers == [str(number) for number in range(1, len(numbers) + 1)]


def test_a_lost_link_sends_nothing_in_clear_text_and_is_repaired(sites):
    link, address = sites.cp.traces()[0].split()[0], sites.pods.addresses("a")[0]
    sites.cp.kill("hostagent")
    sites.cp.ip(f"link delete {link}")
    with sites.net.capture() as packets:
        sites.cp.sh(f"bash -c 'echo {MARKER} >/dev/udp/{address}/7777'", check=False)
        sites.cp.sh(f"bash -c 'echo control >/dev/udp/{PUBLIC}.2/7777'; sleep 0.5")
    assert (b"control" in packets, MARKER.encode() in packets) == (True, False)
    sites.cp.windlass("up")
    wait_until(lambda: sites.pods.fetches("c", address))
    sites.cp.ip(f"address flush dev {link}", f"link set {link} down")
    wait_until(lambda: MARKER in sites.cp.sh(f"timeout 1 busybox wget -qO- http://{address}:8000/small", check=False))


def test_tunnels_that_cannot_be_saved_are_reported_and_stay_up(sites):
    file = sites.b.data_dir / "agent/b/network/wireguard/tunnels.json"
    is_reported = lambda: "tunnels that this node shows are out of date" in str(sites.cluster.get("node", "b"))
    sites.b.kill("hostagent")
    file.unlink()
    file.mkdir()
    sites.b.windlass("up")
    wait_until(is_reported)
    wait_until(lambda: sites.pods.fetches("b", sites.pods.addresses("cp")[0]))
    file.rmdir()
    wait_until(lambda: not is_reported())


def test_a_node_is_back_after_its_public_and_its_own_address_have_changed(sites):
    new, address = f"{sites.other.address.rpartition('.')[0]}.60", sites.pods.addresses("a")[0]
    sites.other.ip(
        "address flush dev eth0", f"address add {new}/28 dev eth0", f"route add default via {sites.other.gateway}"
    )
    sites.c.ip("address flush dev eth0", "address add 192.168.1.99/24 dev eth0", "route add default via 192.168.1.1")
    wait_until(lambda: sites.pods.fetches("c", address))
    wait_until(lambda: f"cp to c: direct at {new}:" in sites.cp.windlass("status", check=False))


def test_a_removed_node_is_cut_off_and_down_leaves_nothing(sites):
    assert "only the encrypted network reaches a, b, c" in sites.cp.windlass("up", "--no-encrypt", check=False)
    fetch = f"timeout 2 busybox wget -qO- http://{sites.pods.addresses('a')[0]}:8000/small"
    wait_until(lambda: MARKER in sites.b.sh(fetch, check=False))
    sites.cluster.request("DELETE", "/api/v1/nodes/b")
    wait_until(lambda: "b" not in sites.a.tunnels())
    assert MARKER not in sites.b.sh(fetch, check=False)
    sites.b.windlass("down", "--grace=0")
    assert (sites.b.traces(), "windlass-node" in sites.b.sh("ip -br link")) == ([], False)
