"""Which node, if any, has the files of the machine on which the command runs."""

import socket

import pytest

from windlass.errors import ForbiddenError
from windlass_compose.facts import machine


class Api:
    def __init__(self, nodes):
        self.nodes = nodes

    async def list(self, _resource):
        if self.nodes is None:
            raise ForbiddenError("nodes is forbidden")
        return {"items": self.nodes}

    async def raw(self, *_request, **_options):
        pass


def node(name="one", *, boot="boot", machine_id="machine", runtime="docker", address="", taint=""):
    info = {"bootID": boot, "machineID": machine_id, "containerRuntimeVersion": f"{runtime}://1"}
    return {
        "metadata": {"name": name},
        "spec": {"taints": [{"key": taint, "effect": "NoSchedule"}] if taint else []},
        "status": {"nodeInfo": info, "addresses": [{"type": "InternalIP", "address": address}] if address else []},
    }


@pytest.fixture(autouse=True)
def identity(tmp_path, monkeypatch):
    for name, text in (("BOOT_ID", "boot\n"), ("MACHINE_ID", "machine\n")):
        (tmp_path / name).write_text(text)
        monkeypatch.setattr(machine, name, str(tmp_path / name))
    monkeypatch.setattr(machine, "CONTAINER_MARKERS", [tmp_path / "container"])
    monkeypatch.setattr(socket, "gethostname", lambda: "Server")


@pytest.mark.parametrize(
    ("nodes", "expected"),
    [
        pytest.param([node("far", boot="b", machine_id="m"), node()], "one", id="this machine"),
        pytest.param([node(machine_id="host")], "", id="container"),
        pytest.param([node(boot="other")], "", id="cloned machine"),
        pytest.param([node("server", boot="earlier", address="127.0.0.1")], "server", id="rebooted"),
        pytest.param([node(runtime="hollow")], "", id="hollow"),
        pytest.param([node(taint="dedicated")], "", id="reserved"),
        pytest.param([node(taint="node.kubernetes.io/unschedulable")], "one", id="cordoned"),
        pytest.param([node(), node("two", address="127.0.0.1")], "two", id="two agents"),
        pytest.param([node(address="127.0.0.1"), node("used", taint="dedicated")], "used", id="agent with data"),
        pytest.param(None, "", id="may not list nodes"),
    ],
)
async def test_the_node(nodes, expected):
    assert await machine.find_node(Api(nodes), "shop", {"used"}) == expected


async def test_without_a_machine_id_a_container_is_no_node(tmp_path):
    (tmp_path / "MACHINE_ID").unlink()
    api = Api([node(machine_id="")])
    assert await machine.find_node(api, "shop") == "one"
    (tmp_path / "container").touch()
    assert await machine.find_node(api, "shop") == ""
