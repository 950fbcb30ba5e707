"""Machines that nobody watches: they boot from fixed files in any order, get new addresses, and are cloned."""

import itertools
import shlex
import shutil

import pytest

from tests.support.booting import simulated_lan
from tests.support.command_line import run_windlass
from tests.support.sites import MARKER, PUBLIC, Servers
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.root]
ORDERS = ["-".join(order) for order in itertools.permutations(("cp", "a", "b"))]


def form_cluster(lan, order):
    """Boot each machine once the one before it has started or waits. Return the machines and the cluster."""
    prepared = lan.internet.root / "prepared"
    assert run_windlass(["token", "prepare", str(prepared)]).exit_code == 0
    machines = {name: lan.add(name) for name in ("cp", "a", "b")}
    is_up = False
    for name in order.split("-"):
        machines[name].first_boot(lan.user_data("control-plane" if name == "cp" else "worker", prepared))
        is_up = is_up or name == "cp"
        if is_up:
            machines[name].wait_exited()
        else:
            machines[name].wait_printed("waiting: ")
    for machine in machines.values():
        machine.wait_exited()
    assert not list(machines["a"].files.rglob("ca.key"))
    assert (machines["cp"].host.data_dir / "pki/ca.key").read_text() != (prepared / "ca.key").read_text()
    for machine in machines.values():
        assert (machine.host.data_dir / "rollouts/default").read_text() == "accept"
    cluster = lan.internet.administrators_view(machines["cp"].host)
    wait_ready_at_own_addresses(cluster, machines.values())
    return machines, cluster


def wait_ready_at_own_addresses(cluster, machines):
    def ready_nodes():
        return {
            node["metadata"]["name"]: node["status"]["addresses"][0]["address"]
            for node in cluster.get("nodes")["items"]
            if any((one["type"], one["status"]) == ("Ready", "True") for one in node["status"]["conditions"])
        }

    expected = {machine.name: machine.host.address for machine in machines}
    wait_until(lambda: ready_nodes() == expected, details=lambda: str(ready_nodes()))


def reboot(machines, order, **addresses):
    for machine in machines.values():
        machine.power_off()
    for name, address in addresses.items():
        machines[name].lease(address)
    is_up = False
    for name in order.split("-"):
        machines[name].boot()
        is_up = is_up or name == "cp"
        if name == "cp":
            machines[name].wait_printed("Windlass is ready")
        elif not is_up:
            machines[name].wait_printed("waiting: ")
    for name in addresses:
        machines[name].wait_printed(f"{name} is Ready in the cluster")


@pytest.mark.parametrize("order", ORDERS)
def test_three_machines_form_a_cluster_and_return_with_new_addresses(tmp_path, order):
    with simulated_lan(tmp_path, "hollow") as lan:
        machines, cluster = form_cluster(lan, order)
        reboot(machines, order, a=f"{PUBLIC}.25", b=f"{PUBLIC}.26")
        wait_ready_at_own_addresses(cluster, machines.values())


@pytest.mark.wireguard
@pytest.mark.busybox
def test_pods_and_logs_follow_swapped_and_changing_addresses(tmp_path):
    with simulated_lan(tmp_path, "process") as lan:
        machines, cluster = form_cluster(lan, "a-cp-b")
        cp, a, b = machines.values()
        cp.host.windlass("up", "--encrypt")
        pods = Servers(cluster, cp.host, a.host, b.host)

        def check():
            wait_ready_at_own_addresses(cluster, machines.values())
            cluster.wait_ready("default", *pods.names)
            pods.wait_connected()
            assert [cluster.kubectl("logs", name).strip() for name in pods.names] == [MARKER] * 3

        reboot(machines, "b-cp-a", a=b.host.address, b=a.host.address)
        check()

        containers = pods.containers()
        a.lease(f"{PUBLIC}.25")
        a.wait_printed(f"to {PUBLIC}.25")
        check()

        cp.host.windlass("up", "--no-encrypt")
        b.lease(f"{PUBLIC}.26")
        b.wait_printed(f"to {PUBLIC}.26")
        check()
        assert pods.containers() == containers


def test_a_clone_gets_the_node_only_when_told_to(tmp_path):
    with simulated_lan(tmp_path, "hollow") as lan:
        cp, original, clone = (lan.add(name) for name in ("cp", "original", "clone"))
        assert cp.run("up", "--runtime=hollow", f"--node-ip={cp.host.address}")[0] == 0
        cluster = lan.internet.administrators_view(cp.host)
        join = [*shlex.split(cp.host.windlass("token", "create"))[1:], "--runtime=hollow"]
        assert original.run(*join)[0] == 0
        original.power_off()
        shutil.copytree(original.host.data_dir, clone.host.data_dir, symlinks=True)

        for command in (["up"], join):
            status, printed = clone.run(*command)
            assert (status, "own machine may return" in printed) == (1, True), printed
        assert original.run("up")[0] == 0
        clone.name = original.name
        for command in (["up"], [*join, "--take-over"]):
            status, printed = clone.run(*command)
            assert (status, "another machine runs that node" in printed) == (1, True), printed
        wait_ready_at_own_addresses(cluster, [cp, original])

        original.power_off()
        assert clone.run("up")[0] == 1
        assert clone.run("up", "--take-over")[0] == 0
        status, printed = original.run("up")
        assert (status, "another machine runs that node" in printed) == (1, True), printed
        wait_ready_at_own_addresses(cluster, [cp, clone])

        assert original.run("down", "--purge", "--force", "--grace=0")[0] == 0
        original.name = "second"
        assert original.run(*join)[0] == 0
        wait_ready_at_own_addresses(cluster, [cp, original, clone])


def test_a_moved_disk_returns_by_itself(tmp_path):
    with simulated_lan(tmp_path, "hollow") as lan:
        cp, old, new = (lan.add(name) for name in ("cp", "old", "new"))
        assert cp.run("up", "--runtime=hollow", f"--node-ip={cp.host.address}")[0] == 0
        assert old.run(*shlex.split(cp.host.windlass("token", "create"))[1:], "--runtime=hollow")[0] == 0
        old.power_off()
        old.host.data_dir.rename(new.host.data_dir)
        new.name = old.name
        status, printed = new.run("up")
        assert status == 0, printed
        wait_ready_at_own_addresses(lan.internet.administrators_view(cp.host), [cp, new])


@pytest.mark.zookeeper
def test_prepared_control_planes_join_at_once_and_a_clone_does_not(tmp_path, monkeypatch):
    monkeypatch.setenv("WINDLASS_ZOOKEEPER_JVM_OPTIONS", "-XX:TieredStopAtLevel=1")
    prepared = tmp_path / "prepared"
    assert run_windlass(["token", "prepare", str(prepared), "--control-plane"]).exit_code == 0
    with simulated_lan(tmp_path, "hollow") as lan:
        first, second, third, clone = (lan.add(name) for name in ("cp1", "cp2", "cp3", "clone"))
        join = [
            *("join", first.host.address, "--control-plane", "--wait=10m", "--runtime=hollow"),
            f"--ca-cert-hash={(prepared / 'ca-cert-hash').read_text().strip()}",
            f"--token-file={prepared / 'control-plane-token'}",
            f"--certificate-key-file={prepared / 'certificate-key'}",
        ]
        for machine in (second, third):
            machine.start_windlass(*join)
            machine.wait_printed("waiting: ")
        up = ["up", "--runtime=hollow", "--store=zookeeper", f"--prepared={prepared}"]
        status, printed = first.run(*up, f"--node-ip={first.host.address}")
        assert status == 0, printed
        second.wait_exited()
        third.wait_exited()

        third.power_off()
        shutil.copytree(third.host.data_dir, clone.host.data_dir, symlinks=True)
        assert third.run("up")[0] == 0
        for command in (["up"], ["up", f"--node-ip={clone.host.address}"], join):
            status, printed = clone.run(*command)
            assert status == 1, printed
        assert "is a copy of node cp3" in printed
        wait_ready_at_own_addresses(lan.internet.administrators_view(first.host), [first, second, third])
