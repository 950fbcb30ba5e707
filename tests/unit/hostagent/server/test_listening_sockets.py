"""The host agent reads listening sockets from the kernel's tables."""

import socket

from windlass_hostagent.server.sockets import read_listening


def test_listening_sockets_are_found_and_connections_are_not():
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        found = read_listening("")
        assert {"address": "127.0.0.1", "port": server.getsockname()[1]} in found
        assert {"address": "127.0.0.1", "port": client.getsockname()[1]} not in found
