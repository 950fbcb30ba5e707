from types import SimpleNamespace

import pytest

from windlass import ForbiddenError, UserInfo
from windlass.serving.websocket import PEER_CERTIFICATE
from windlass_hostlib.encryption import REPORT, SETTING, Report, Setting, Stage
from windlass_network.wireguard.admission import CertifiedAddresses, NodeEncryption

ON, OFF = str(Setting(Stage.ON)), str(Setting(Stage.OFF))


def node(name="a", key="", address="192.0.2.1", setting=""):
    annotations = {name: text for name, text in ((REPORT, key and str(Report(key))), (SETTING, setting)) if text}
    status = {"addresses": [{"type": "InternalIP", "address": address}, {"type": "Hostname", "address": name}]}
    return {"metadata": {"name": name, "annotations": annotations}, "status": status}


async def write(new, old=None, *, stored=None, user="system:node:a", certified=("192.0.2.1", "2001:DB8:0:0:0:0:0:1\n")):
    """Return the setting that a Node has after a write."""
    certificate = {"subjectAltName": [("DNS", "192.0.2.9"), *(("IP Address", one) for one in certified)]}
    context, scope = SimpleNamespace(user=UserInfo(user)), {"extensions": {PEER_CERTIFICATE: certificate}}
    http = SimpleNamespace(method="PATCH", path="/api/v1/nodes/a/status", context=context, scope=scope)
    await CertifiedAddresses().process_request(http, None)
    nodes = [node("b", "of-b"), *filter(None, [old])]
    reader = SimpleNamespace(get=lambda *_: stored and {"data": {"setting": stored}}, list=lambda _: nodes)
    request = SimpleNamespace(name="a", obj=new, old=old, user=context.user, reader=reader)
    NodeEncryption().admit(request)
    NodeEncryption().validate(request)
    return new["metadata"]["annotations"].get(SETTING)


async def test_only_the_config_map_decides_a_nodes_setting():
    assert await write(node(setting=OFF), node(setting=ON), stored=ON) == await write(node(), stored=ON) == ON
    assert await write(node(setting=ON), node(setting=ON), stored=OFF) is await write(node(setting=ON), node()) is None


async def test_deleting_the_config_map_turns_nothing_off():
    assert await write(node(), node(setting=ON)) == ON


async def test_a_node_cannot_take_another_nodes_key():
    with pytest.raises(ForbiddenError, match="its WireGuard key belongs to node b"):
        await write(node(key="of-b"), node(key="own"))
    assert await write(node(key="own", address="2001:db8::1"), node(key="own"), stored=ON) == ON


@pytest.mark.parametrize("old", [node(key="own"), node(address="192.0.2.9"), None])
async def test_a_node_with_a_key_has_only_the_addresses_of_its_certificate(old):
    with pytest.raises(ForbiddenError, match=r"its certificate lacks the address 192\.0\.2\.9"):
        await write(node(key="own", address="192.0.2.9"), old)


async def test_a_node_cannot_return_to_an_address_that_another_has_now():
    with pytest.raises(ForbiddenError, match=r"the address 192\.0\.2\.1 belongs to node b"):
        await write(node(key="own"), node(key="own", address="192.0.2.7"))


async def test_plain_nodes_administrators_and_other_changes_are_not_checked():
    moved = {"address": "192.0.2.9"}
    assert await write(node(**moved), node()) is None
    assert await write(node(key="own", **moved), node(key="own"), user="admin") is None
    assert await write(node(key="own", **moved), node(key="own", **moved)) is None
