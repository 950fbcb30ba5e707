"""The host agent reads listening sockets from the kernel's tables."""

import socket

import pytest

from windlass_hostagent.server.sockets import read_listening


def test_listening_sockets_are_found_and_connections_are_not():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        found = read_listening("")
        assert {"address": "127.0.0.1", "port": server.getsockname()[1]} in found
        assert {"address": "127.0.0.1", "port": client.getsockname()[1]} not in found


@pytest.mark.parametrize(("in_use", "ports"), [(0, []), (1, [8000]), (10, [8000])])
def test_a_table_is_read_only_if_it_has_sockets(tmp_path, monkeypatch, in_use, ports):
    monkeypatch.setattr("windlass_hostagent.server.sockets.TABLES", tmp_path)
    (tmp_path / "sockstat6").write_text(f"TCP6: inuse {in_use}\nUDP6: inuse 0\n")
    (tmp_path / "tcp6").write_text(f"heading\n 0: {0:032}:1F40 {0:032}:0000 0A\n")
    assert [found["port"] for found in read_listening("")] == ports
