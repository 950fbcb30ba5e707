"""Keeps the labels of the device drivers on the Node.

A label is written only when a driver changes it, and removed only while it has the driver's value. So the agent does
not compete with another writer of the same key, such as a vendor's feature discovery.
"""

import json
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from windlass import Obj
from windlass.apimachinery.meta import labels_of
from windlass.apis.resources import NODES
from windlass.client import Client
from windlass.plugin.hostfs.files import read_or_empty, write_atomically

FILE = "device-labels.json"


def label_changes(node: Obj, written: Mapping[str, str], wanted: Mapping[str, str]) -> dict[str, str | None]:
    """Return the patch of a Node's labels. `written` are those that were wanted before. Pure."""
    shown = labels_of(node)
    removed = [key for key, value in written.items() if key not in wanted and shown.get(key) == value]
    added = {key: value for key, value in wanted.items() if key not in shown or written.get(key) != value}
    return {**dict.fromkeys(removed), **added}


class DeviceLabels:
    """The labels that this agent or an earlier one has written."""

    def __init__(self, client: Client, node_name: str, data_dir: Path) -> None:
        self._client = client
        self._node_name = node_name
        self._path = data_dir / FILE
        self._written: dict[str, str] = {}
        with suppress(ValueError, TypeError):
            self._written = dict(json.loads(read_or_empty(self._path)))
        self._is_checked = not self._written  # the Node may have been created again without them

    async def update(self, wanted: Mapping[str, str]) -> None:
        """Patch the Node if the labels have changed. Raises ApiError and OSError."""
        if self._is_checked and wanted == self._written:
            return
        node = await self._client.get(NODES, self._node_name)
        if changes := label_changes(node, self._written, wanted):
            await self._client.patch(NODES, self._node_name, {"metadata": {"labels": changes}})
        write_atomically(self._path, json.dumps(dict(wanted)))
        self._written = dict(wanted)
        self._is_checked = True
