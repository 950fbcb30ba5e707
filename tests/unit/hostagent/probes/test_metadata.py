"""A probe or a hook cannot make the agent reach a cloud's metadata. Only loopback addresses are ever dialled."""

import asyncio
import ipaddress
import socket

import pytest

from windlass.apimachinery import cloud_metadata
from windlass_api.connections.rules import is_proxyable
from windlass_hostagent.pods.probes import dial
from windlass_hostagent.pods.probes.http import HttpTarget, http_target, probe_http
from windlass_hostagent.pods.probes.results import Result
from windlass_hostagent.pods.probes.spec import ProbeError
from windlass_network.services.martians import martian

ADDRESSES = ["169.254.0.1", "::ffff:169.254.0.1", "100.100.100.200", "168.63.129.16", "fd00:ec2::254", "fd20:ce::254"]


@pytest.mark.parametrize("address", ADDRESSES)
def test_no_indirect_way_accepts_a_metadata_address(address):
    with pytest.raises(ProbeError, match="metadata service"):
        http_target({"host": address, "port": 80}, {}, "10.0.0.2")
    assert martian(address)
    assert not is_proxyable(address)


@pytest.mark.parametrize("address", ["100.100.100.201", "fd00:ec2::253", "192.0.2.1"])
def test_their_neighbours_are_accepted(address):
    assert dial.target_host({"host": address}, "10.0.0.2") == address
    assert not martian(address)
    assert is_proxyable(address)


def test_a_pod_whose_own_address_is_on_the_list_is_probed():
    assert dial.target_host({}, "fd00:42::42") == "fd00:42::42"


@pytest.mark.parametrize("is_own", [True, False])
async def test_a_name_is_checked_after_it_has_resolved(monkeypatch, is_own):
    monkeypatch.setattr(cloud_metadata, "_NETWORKS", [ipaddress.ip_network("127.0.0.1")])
    if not is_own:
        monkeypatch.setattr(dial, "_is_own_address", lambda _address: False)

    def respond(_reader, writer):
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1", 0, family=socket.AF_INET) as server:
        port = server.sockets[0].getsockname()[1]
        for name in ("localhost", "0x7f000001"):
            tcp = await dial.probe_tcp(name, port, 30)
            assert (tcp.result is Result.SUCCESS) == is_own
        if not is_own:
            assert "metadata service" in (await probe_http(HttpTarget("http", "localhost", port, "/"), 30)).message
