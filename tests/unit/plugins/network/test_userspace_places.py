"""Places of the userspace proxy that somebody else has for a while."""

import socket

import pytest

from windlass.plugin.interfaces.proxy import NodeProxyConfig
from windlass.testing.conformance.proxy import NODE, SERVICE_CIDR, TWO, endpoint, keyed, state
from windlass_network.userspace import driver


def refuse(_cidrs):
    raise PermissionError(1, "Operation not permitted")


async def test_a_port_that_was_in_use_is_served_when_it_is_free(monkeypatch):
    monkeypatch.setattr(driver, "claim_node", lambda: socket.socket(socket.AF_UNIX))
    monkeypatch.setattr(driver, "_route", refuse)
    monkeypatch.setattr(driver, "_unroute", lambda: None)
    proxy = driver.UserspaceProxy()
    await proxy.setup(NodeProxyConfig(NODE, ["127.0.0.1"], [], [SERVICE_CIDR], []))
    with socket.create_server(("127.0.0.1", 0)) as other:
        port = other.getsockname()[1]
        wanted = state(endpoint(TWO), type="NodePort", ports=[{"port": 80, "protocol": "TCP", "nodePort": port}])
        problems = [one.message for one in await proxy.sync(keyed(wanted))]
        assert f"tcp 127.0.0.1 {port} is not served: Address already in use" in problems
        await proxy.check()
    await proxy.check()
    with pytest.raises(OSError, match="in use"):
        socket.create_server(("127.0.0.1", port))
    await proxy.teardown()
