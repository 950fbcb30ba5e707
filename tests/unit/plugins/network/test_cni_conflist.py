"""Mistakes in a CNI configuration, and what the agent passes to a network driver."""

import json

import pytest

from tests.support.agent import make_pod
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.network import NetworkPod, PortMapping
from windlass_hostagent.pods.steps.network import network_pod
from windlass_network.cni.driver import CniDriver


def conflist(*plugins, **keys):
    return json.dumps({"cniVersion": "1.0.0", "name": "test", "plugins": plugins, **keys})


@pytest.mark.parametrize(
    ("setting", "problem"),
    [
        ("/no/such.conflist", "CNI configuration /no/such.conflist: No such file"),
        ("{", "not valid JSON"),
        (conflist(name="../up"), 'with a "name"'),
        (conflist(cniVersion="0.2.0"), '"cniVersion" is "0.2.0"; use one of'),
        (conflist(), "at least one plugin"),
        (conflist({"type": "../bridge"}), 'plugins[0]: "type" must be the name of a program'),
        (conflist({"type": "bridge", "ipam": []}), '"ipam" must be an object'),
        (conflist({"type": "bridge", "bridge": 'a" b'}), '"bridge" must be an interface name'),
        (conflist({"type": "bridge", "ipMasq": True}), 'remove "ipMasq"'),
        (conflist({"type": "bridge", "ipam": {"type": "dhcp"}}), "the CNI plugin dhcp is not in"),
        ("", install_hint("containernetworking-plugins")),
        ('{"cniVersion": "0.3.1", "name": "single", "type": "bridge"}', None),
    ],
)
async def test_check_host_names_the_mistake(tmp_path, setting, problem):
    (tmp_path / "bridge").touch(0o755)
    found = await CniDriver({"conflist": setting, "bin_dirs": [str(tmp_path)]}).check_host()
    assert problem in found if problem else found == ""


def test_the_driver_receives_the_host_ports_of_containers_and_sidecars():
    def container(host_port, **fields):
        ports = [
            {"containerPort": 80, "hostPort": host_port, "protocol": "UDP", "hostIP": "::1"},
            {"containerPort": 81},
        ]
        return {"name": f"c{host_port}", "ports": ports, **fields}

    init = [container(1), container(2, restartPolicy="Always")]
    pod = make_pod(containers=[container(3)], initContainers=init, annotations={"a": "b"})
    ports = [PortMapping(number, 80, "UDP", "::1") for number in (2, 3)]
    assert network_pod(pod) == NetworkPod("web", "default", "uid-1", {"a": "b"}, ports)
