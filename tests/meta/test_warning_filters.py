"""The warning filter in pyproject.toml for the socket that `ssl` leaks (python/cpython#113280)."""

import select
import socket
import ssl
import struct
import sys
from contextlib import suppress

import pytest


@pytest.fixture
def leaks(monkeypatch):
    reported = []
    monkeypatch.setattr(sys, "unraisablehook", lambda unraisable: reported.append(str(unraisable.exc_value)))
    return reported


@pytest.fixture
def connection():
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        server, _ = listener.accept()
        with server:
            yield client, server


def wrap(client):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    return context.wrap_socket(client, server_hostname="a.example", do_handshake_on_connect=False)


def test_a_reset_before_the_handshake_fails_no_test(connection, leaks):
    client, server = connection
    server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    server.close()
    select.select([client], [], [], 60)
    with suppress(OSError):
        wrap(client).close()
    assert leaks == []


def test_a_connection_that_is_left_open_is_still_reported(connection, leaks):
    client, _ = connection
    wrap(client)
    assert any("unclosed <ssl.SSLSocket" in leak for leak in leaks)
