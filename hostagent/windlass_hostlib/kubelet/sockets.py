"""Serves `kubelet.sock` in a subdirectory of the kubelet's directory, once that exists or a pod mounts it.

The socket is created under another name and then linked. So it never replaces a kubelet's, a later agent can recognize
it, and it accepts connections from the moment that a client sees it.
"""

import asyncio
import os
import socket
import threading
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from windlass import Clock, ObjView, RuntimeDriverError
from windlass.aio import shielded
from windlass.clock import housekeeping
from windlass.files import short_path
from windlass.logs import get_logger
from windlass_hostlib.kubelet.calls import Methods
from windlass_hostlib.kubelet.directory import (
    KUBELET_SOCKET,
    OWN_SOCKET,
    KubeletDirectory,
    has_own_socket,
    remove_own_socket,
)

if TYPE_CHECKING:
    from grpclib.server import Server

DEVICE_PLUGINS = "device-plugins"
POD_RESOURCES = "pod-resources"
KUBELET_CHECKPOINT = "kubelet_internal_checkpoint"
"""A kubelet keeps this and its socket in /var/lib/kubelet/device-plugins even if its other files are elsewhere."""
CHECK_SECONDS = 5.0
_OPENING = threading.Lock()
"""While one socket is replaced, it would look like a kubelet's to the other."""
log = get_logger(__name__)

Handlers = Mapping[str, Callable[[Any], Awaitable[Mapping[str, Any]]]]
"""By method: a function from the request to the fields of the response. Its WindlassError reaches the client."""


class KubeletSocket:
    """The socket in the first of `folders`; the others are only created. `service` returns what it serves.

    `before_open` is called in a thread before each creation of the socket.
    """

    FILE_NAMES = (KUBELET_SOCKET, OWN_SOCKET)
    """The files that it creates."""

    def __init__(
        self,
        directory: KubeletDirectory,
        folders: Sequence[str],
        service: Callable[[], tuple[Methods, Handlers]],
        before_open: Callable[[], None] = lambda: None,
    ) -> None:
        self.folder = directory.root / folders[0]
        self._directory = directory
        self._folders = folders
        self._service = service
        self._before_open = before_open
        self._server: Server | None = None
        self._lock = asyncio.Lock()

    def is_mounted_by(self, pod: ObjView) -> bool:
        """Return whether a pod has the subdirectory or the socket as a volume."""
        paths = (volume["hostPath"]["path"] for volume in pod["spec"].get("volumes") or () if volume.get("hostPath"))
        return any(Path(path).is_relative_to(self.folder) for path in paths)

    async def run(self, clock: Clock) -> None:
        """Serve the socket while its subdirectory exists, until cancelled."""
        logged = ""
        try:
            while True:
                try:
                    if os.path.isdir(self.folder):  # noqa: ASYNC240, PTH112 - one stat, and no PermissionError
                        await self.open()
                except RuntimeDriverError as error:
                    if str(error) != logged:
                        log.info("kubelet_socket_not_served", reason=str(error))
                    logged = str(error)
                await housekeeping(clock).sleep(CHECK_SECONDS)
        finally:
            self._close()

    async def open(self) -> None:
        """Serve the socket unless that is the case already. Raises RuntimeDriverError."""
        async with self._lock:
            if self._server is not None and has_own_socket(self.folder):
                return
            self._close()
            try:
                await shielded(self._open())
            except OSError as error:
                raise RuntimeDriverError(f"cannot serve {self.folder / KUBELET_SOCKET}: {error}") from error

    async def _open(self) -> None:
        def listen() -> socket.socket:
            with _OPENING:
                return self._listen()

        listener = await asyncio.to_thread(listen)
        from windlass_hostlib.kubelet.server import start_server  # noqa: PLC0415 - gRPC only where it is used

        self._server = await start_server(listener, *self._service())
        log.info("kubelet_socket_served", path=str(self.folder / KUBELET_SOCKET))

    def _listen(self) -> socket.socket:
        self._check_unused()
        self._directory.claim(self._folders)
        remove_own_socket(self.folder)
        self._before_open()
        listener = socket.socket(socket.AF_UNIX)
        try:
            with short_path(self.folder / OWN_SOCKET) as address:
                listener.bind(address)
            (self.folder / OWN_SOCKET).chmod(0o755)  # whatever the umask: only root may connect, as to a kubelet
            listener.listen()
            os.link(self.folder / OWN_SOCKET, self.folder / KUBELET_SOCKET)
        except OSError:
            listener.close()
            raise
        return listener

    def _check_unused(self) -> None:
        plugins = self._directory.root / DEVICE_PLUGINS
        foreign = [folder / KUBELET_SOCKET for folder in (self.folder, plugins) if not has_own_socket(folder)]
        for path in (*foreign, plugins / KUBELET_CHECKPOINT):
            if os.path.lexists(path):
                raise RuntimeDriverError(self._directory.describe(f"{path} belongs to a kubelet"))

    def _close(self) -> None:
        if self._server is not None:
            self._server.close()
            self._server = None
