"""The undocumented parts of the Docker SDK that the runtime overrides."""

import socket

import pytest

from windlass_runtime.docker.sdk_client import LocalClient


def test_the_client_ignores_a_malformed_login(tmp_path, monkeypatch):
    (tmp_path / "config.json").write_text('{"auths": {"example.com": "no mapping"}}')
    monkeypatch.setenv("DOCKER_CONFIG", str(tmp_path))
    with LocalClient(f"unix://{tmp_path}/docker.sock", "1.41", 1) as client:
        assert client.api_version == "1.41"


def test_a_socket_that_cannot_connect_had_a_timeout_and_is_closed(tmp_path, monkeypatch):
    sockets = []

    def reject(connection, _address):
        sockets.append(connection)
        raise ConnectionRefusedError

    monkeypatch.setattr(socket.socket, "connect", reject)
    with LocalClient(f"unix://{tmp_path}/docker.sock", "1.41", 7) as client, pytest.raises(OSError):
        client.start("x")
    assert [(connection.gettimeout(), connection.fileno()) for connection in sockets] == [(7, -1)]


@pytest.mark.parametrize(("endpoint", "port"), [("tcp://127.0.0.1", 80), ("http://127.0.0.1:2375", 2375)])
def test_an_endpoint_needs_no_port(endpoint, port):
    with LocalClient(endpoint, "1.41", 1) as client:
        assert client.base_url == f"http://127.0.0.1:{port}"
