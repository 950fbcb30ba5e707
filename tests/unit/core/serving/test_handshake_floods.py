"""A backlog of new connections leaves the event loop to the established ones."""

import asyncio
import socket
from contextlib import ExitStack

import pytest

from windlass.serving import acceptor
from windlass.serving.acceptor import ACCEPTED_AT_ONCE, PAUSE_ITERATIONS, Acceptor

BATCHES = 4


class RecordingAcceptor(Acceptor):
    """Records the client of each handshake that it would begin."""

    def __init__(self, listener):
        super().__init__([listener], tls=object(), protocol_of=None)
        self.clients = []

    async def _open(self, connection, link):
        self.clients.append(connection.getpeername())
        connection.close()
        link.forget()


@pytest.fixture
def backlog():
    with socket.create_server(("127.0.0.1", 0)) as listener, ExitStack() as stack:
        address = listener.getsockname()
        clients = [stack.enter_context(socket.create_connection(address)) for _ in range(BATCHES * ACCEPTED_AT_ONCE)]
        yield listener, clients


async def iterations_until_accepted(server, client):
    iterations = 0
    while client.getsockname() not in server.clients:
        iterations += 1
        await asyncio.sleep(0)
    server.close()
    return iterations


@pytest.mark.parametrize(("cpu_seconds", "pauses"), [(3600, BATCHES - 1), (0, 0)])
async def test_other_work_runs_between_handshakes_until_it_has_had_its_share(backlog, monkeypatch, cpu_seconds, pauses):
    monkeypatch.setattr(acceptor, "PAUSE_CPU_SECONDS", cpu_seconds)
    listener, clients = backlog
    assert await iterations_until_accepted(RecordingAcceptor(listener), clients[-1]) // PAUSE_ITERATIONS == pauses


async def test_a_client_that_has_given_up_costs_no_handshake(backlog):
    listener, clients = backlog
    for client in clients[:-1]:
        client.send(b"hello")
        client.close()
    server = RecordingAcceptor(listener)
    await iterations_until_accepted(server, clients[-1])
    assert server.clients == [clients[-1].getsockname()]
