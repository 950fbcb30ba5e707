"""Reads a mount's description as JSON from standard input, mounts it, and serves it in the background.

The process exits with 1 and a message if it cannot mount. It and its rclone keep their standard output open for life.
"""

import json
import os
import resource
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from typing import NamedTuple

from windlass_storage.remote.filesystem.operations import Operations
from windlass_storage.remote.filesystem.protocol import Session, mount
from windlass_storage.remote.filesystem.remote_control import RemoteControl
from windlass_storage.remote.filesystem.server import Server
from windlass_storage.remote.filesystem.spool import Spool
from windlass_storage.remote.filesystem.tree import Tree
from windlass_storage.remote.filesystem.uploads import Uploads

POLL_SECONDS = 0.5


class Mount(NamedTuple):
    """`source` is its name in the mount table, and `owner` is unique in the cluster. The other fields are paths.

    `exclusive_marker` exists while no other node may mount the volume.
    """

    source: str
    owner: str
    target: str
    fusermount: str
    settings: str
    spool: str
    aside: str
    pid_file: str
    exclusive_marker: str


def main() -> None:
    """Mount and serve."""
    description = Mount(**json.load(sys.stdin))
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))  # each open file of a pod has a descriptor here
    control = RemoteControl(description.settings)
    server = Server(control, description.owner)
    tree = Tree(server, partial(os.path.exists, description.exclusive_marker))
    spool = Spool(description.spool, description.aside)
    uploads = Uploads(spool, tree, server)
    try:
        was_interrupted = bool(spool.records())
        uploads.recover()
        channel = mount(description.fusermount, description.source, description.target)
    except OSError as error:
        sys.exit(str(error))
    _detach(description.pid_file)
    threading.Thread(target=_watch_settings, args=(control,), daemon=True).start()
    threading.Thread(target=_keep_sending, args=(uploads, server, was_interrupted), daemon=True).start()
    Session(channel, Operations(tree, uploads, server)).run()


def _detach(pid_file: str) -> None:
    """Continue in a process that is not the agent's child."""
    pid = os.fork()
    if pid:
        with open(pid_file, "w", encoding="ascii") as file:
            file.write(f"{pid}\n")
        os._exit(0)


def _watch_settings(control: RemoteControl) -> None:
    while True:
        time.sleep(4 * POLL_SECONDS)
        with suppress(OSError):  # the next request reports it
            control.restart_if_outdated()


def _keep_sending(uploads: Uploads, server: Server, was_interrupted: bool) -> None:  # noqa: FBT001
    if was_interrupted:
        with suppress(OSError):  # they only take space, and go with the volume
            server.remove_leftovers()
    while True:
        uploads.send_due()
        time.sleep(POLL_SECONDS)
