"""`windlass machines add` encrypts the cluster for a machine in another network, before it changes the machine."""

import json
from types import SimpleNamespace

import pytest

from windlass import WindlassError
from windlass.commands import DataDir
from windlass_cluster.clear_text import Protection
from windlass_cluster.cluster import Cluster
from windlass_machines.adding import encrypting
from windlass_machines.adding.encrypting import NetworkCheck, encrypt_for
from windlass_machines.adding.ssh import MachineError
from windlass_machines.adding.steps import Candidate

ROUTED = {"dst": "default", "gateway": "10.0.0.1"}
ON_LINK = {"dst": "10.0.0.0/24"}


@pytest.fixture
def check(tmp_path):
    data_dir = DataDir(tmp_path)
    Cluster("sqlite", "process", 6443, "first", "10.0.0.3", "").save(data_dir)

    def exposure(protection, route, *, has_wireguard=True):
        def run(script, arguments=(), **_):
            if script == encrypting.TRY_WIREGUARD and not has_wireguard:
                raise MachineError("Unknown device type")
            link = {"ifname": "eth0", "addr_info": [{"local": "10.0.0.2"}]}
            return ["Welcome!", json.dumps([{"dev": "eth0", **route} if "route" in arguments else link]), "Goodbye!"]

        network = NetworkCheck(data_dir, "https://10.0.0.3:6443", "", protection)
        return network.exposure(SimpleNamespace(run=run), "10.0.0.2", sudo=False)

    return exposure


def test_only_an_undecided_cluster_is_encrypted_and_only_for_another_network(check):
    assert check(Protection.UNDECIDED, ROUTED) == "a router is between 10.0.0.2 and 10.0.0.3"
    assert check(Protection.UNDECIDED, ON_LINK, has_wireguard=False) == ""
    assert check(Protection.TRUSTED, ROUTED, has_wireguard=False) == ""
    assert check(Protection.ENCRYPTED, ROUTED) == ""


@pytest.mark.parametrize("protection", [Protection.UNDECIDED, Protection.ENCRYPTED])
def test_a_machine_without_wireguard_is_not_changed(check, protection):
    with pytest.raises(MachineError, match="was not changed: it needs WireGuard") as raised:
        check(protection, ROUTED, has_wireguard=False)
    assert ("--no-encrypt" in str(raised.value)) == (protection is Protection.UNDECIDED)


def test_if_encryption_fails_only_the_machines_that_need_none_are_added(monkeypatch, capsys):
    commands = []

    def run_locally(_data_dir, *arguments):
        commands.append(arguments)
        if len(commands) > 1:
            raise WindlassError("the kernel has no WireGuard")

    monkeypatch.setattr(encrypting, "run_locally", run_locally)
    near = Candidate(SimpleNamespace(destination="near"), sudo=False)
    far = Candidate(SimpleNamespace(destination="far"), sudo=False, exposure="a router is between")
    assert (encrypt_for([near], None), commands) == ([near], [])
    assert (encrypt_for([near, far], None), commands) == ([near, far], [("up", "--encrypt")])
    assert "far: turning on the cluster's encryption, because a router" in capsys.readouterr().err
    assert encrypt_for([near, far], None) == [near]
    assert "far: error: the machine was not changed: the kernel has no WireGuard" in capsys.readouterr().err
