"""How long an attached client may block a container's output."""

import os
import selectors
import socket
from pathlib import Path

import pytest

from windlass_runtime.process import frames
from windlass_runtime.process.console import MAX_PENDING, Console


@pytest.mark.parametrize("has_stdin", [True, False])
def test_only_a_client_that_can_send_input_may_pause_for_long(tmp_path, monkeypatch, has_stdin):
    monkeypatch.chdir(tmp_path)  # a socket's path must be short
    monkeypatch.setattr("windlass_runtime.process.console.VIEWER_STALL_SECONDS", -1)
    with selectors.DefaultSelector() as selector, socket.socket(socket.AF_UNIX) as paused:
        with Path(os.devnull).open("wb") as stdin:
            console = Console(tmp_path, selector, stdin=stdin.fileno() if has_stdin else -1, terminal=-1, once=False)
        paused.connect("attach.sock")
        for key, mask in selector.select(60):
            key.data(mask)
        console.send(frames.STDOUT, bytes(MAX_PENDING))
        assert console.congested
        console.cut_stalled()
        assert console.congested == has_stdin
        for client in console.release():
            client.socket.close()
