"""Lets `windlass down` ask a running host agent to stop its pods. A Unix socket works without the API server.

The command sends one line of JSON, and the agent responds with one for each message. The agent starts no container
until the connection closes. So a command that is interrupted leaves a node that works.
"""

import json
import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

from windlass.files import short_path

SOCKET = "halt.sock"
"""In the agent's data directory."""
ACCEPT_SECONDS = 15.0
SILENCE_SECONDS = 120.0
"""The agent reports what it waits for several times a minute."""


@contextmanager
def halted_pods(
    agent_dir: Path, longest_seconds: float, report: Callable[[str], None], *, cleans_up: bool
) -> Iterator[None]:
    """Have an agent stop its pods, and start none during the block. Blocks, and passes its messages to `report`.

    Pods keep running if the agent is down or fails. With `cleans_up`, so do those that the cleanup needs.
    """
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(ACCEPT_SECONDS)
        try:
            with short_path(agent_dir / SOCKET) as address:
                connection.connect(address)
            request = {"longest_seconds": longest_seconds, "cleans_up": cleans_up}
            connection.sendall(json.dumps(request).encode() + b"\n")
            _follow(connection, report)
        except FileNotFoundError, ConnectionRefusedError:
            pass  # no agent runs
        except (OSError, ValueError) as error:
            report(f"the host agent has not stopped its pods: {error}")
        yield


def _follow(connection: socket.socket, report: Callable[[str], None]) -> None:
    with connection.makefile("rb") as lines:
        for line in lines:
            connection.settimeout(SILENCE_SECONDS)
            response = json.loads(line)
            if response.get("message"):
                report(response["message"])
            if response.get("is_done"):
                return
    raise ConnectionResetError("it has exited")
