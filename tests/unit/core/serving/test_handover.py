"""Listening sockets stay open from one server to the next."""

import socket

import pytest

from tests.support.waiting import wait_until
from windlass.serving.handover import Keeper, addresses_of, borrow, dismiss, dismissing, leave_keeper


def is_refused(address):
    with socket.socket() as client:
        return client.connect_ex(address) != 0


@pytest.fixture
def path(tmp_path):
    path = tmp_path / ("long" * 30) / "keeper.sock"
    yield path
    dismiss(path)


def test_a_client_waits_for_the_next_server(path):
    assert borrow(path) == []
    with socket.create_server(("127.0.0.1", 0)) as listener, leave_keeper(path, [listener]):
        address = listener.getsockname()
    with socket.create_connection(address) as client:
        (inherited,) = borrow(path)
        with inherited, inherited.accept()[0] as connection:
            assert (addresses_of([inherited]), connection.getpeername()) == ({address}, client.getsockname())
            lifeline = leave_keeper(path, [inherited])
    with dismissing(path):
        lifeline.close()
    wait_until(lambda: is_refused(address))  # both keepers have exited


def test_the_ports_are_freed_if_the_installed_release_has_no_keeper(path):
    with socket.create_server(("127.0.0.1", 0)) as listener, leave_keeper(path, [listener], "windlass.uninstalled"):
        address = listener.getsockname()
    wait_until(lambda: is_refused(address), interval=0.5)  # more attempts would fill the backlog


def test_a_keeper_gives_up_on_a_server_that_does_not_come_back(tmp_path):
    path, control = tmp_path / "k", socket.socket(socket.AF_UNIX)
    control.bind(str(path))
    control.listen()
    keeper = Keeper([str(path), str(path.stat().st_ino), str(control.detach())])
    with keeper._listener:
        keeper.lend(0)
    assert not path.exists()
