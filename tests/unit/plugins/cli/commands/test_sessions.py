"""Attaching to a container, which `compose run` repeats until the node accepts it."""

import asyncio
import io
from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from windlass import NotFoundError
from windlass_cli.toolkit import sessions


class Node:
    """Sends its messages, and lets other tasks run before each."""

    def __init__(self, *messages):
        self.messages = list(messages)

    async def __aiter__(self):
        while self.messages:
            await asyncio.sleep(0)
            yield self.messages.pop(0)


def test_a_rejected_attach_leaves_the_input_for_the_next(monkeypatch):
    readers, output = [], io.BytesIO()

    async def send_input(_channels, stdin):
        readers.append(stdin)

    def attach(*messages):
        monkeypatch.setattr(sessions, "open_channels", lambda *_: nullcontext(Node(*messages)))
        scope = SimpleNamespace(namespace="shop", run=lambda work: asyncio.run(work(None)))
        return sessions.run_in_container(scope, {"metadata": {"name": "web"}}, "web", (), stdin=7, stdout=output)

    monkeypatch.setattr(sessions, "_send_input", send_input)
    with pytest.raises(NotFoundError):
        attach((sessions.STATUS, b'{"kind": "Status", "status": "Failure", "reason": "NotFound", "code": 404}'))
    assert readers == []
    assert attach((sessions.STDOUT, b""), (sessions.STDOUT, b"hi"), (sessions.STATUS, b'{"status": "Success"}')) == 0
    assert (readers, output.getvalue()) == ([7], b"hi")
