"""A copy of the DNS view on disk, from which the standby responds while no agent runs.

Each line of the file has a namespace, or a Service with its EndpointSlices, and a later line replaces an earlier one.
So a change costs one line however large the cluster is. The file is rewritten once it has doubled.
"""

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import orjson

from windlass import Obj, ObjView
from windlass.aio import each
from windlass.apimachinery.meta import annotations_of
from windlass.logs import get_logger
from windlass.plugin.hostfs.files import write_atomically
from windlass_hostagent.dns_server.view import (
    ADDRESS_FROM,
    PEER_NAMES,
    SERVICE_NAME,
    UNREADY_FALLBACK,
    AttachedPods,
    InformerView,
    Neighbours,
    ServiceKey,
    cluster_ips,
    peer_labels,
    peer_names,
    slice_addresses,
)

SERVICE_FIELDS = ("type", "clusterIP", "clusterIPs", "externalName", "ports", "publishNotReadyAddresses")
ANNOTATIONS = (ADDRESS_FROM, UNREADY_FALLBACK, PEER_NAMES)
ENDPOINT_FIELDS = ("addresses", "hostname", "conditions")
MIN_GROWTH_BYTES = 1024 * 1024
LINE_COST = 50
PAUSE_FACTOR = 10
"""After a write, the journal pauses this many times as long, so that a large rollout cannot occupy the agent."""
RETRY_SECONDS = 5.0
log = get_logger(__name__)


def _only(obj: ObjView, names: Sequence[str]) -> Obj:
    return {name: obj[name] for name in names if name in obj}


class Journal:
    """Writes the file. Report every change of the view to `note`."""

    def __init__(self, path: Path, view: InformerView) -> None:
        self._path = path
        self._view = view
        self._changed: set[ServiceKey] = set()
        self._wake = asyncio.Event()

    def note(self, services: Iterable[ServiceKey]) -> None:
        """Queue these Services to be written again."""
        self._changed.update(services)
        self._wake.set()

    async def run(self) -> None:
        """Write the view once it is ready, and follow it until cancelled."""
        await self._view.wait_ready()
        while True:
            try:
                await self._write_generation()
            except OSError as error:
                log.warning("dns_journal_not_written", path=str(self._path), error=str(error))
                await asyncio.sleep(RETRY_SECONDS)

    async def _write_generation(self) -> None:
        """Write the whole view, then append changes until the file is due to be rewritten."""
        self._changed.clear()
        lines = await self._encode(self._view.all_keys())
        await asyncio.to_thread(write_atomically, self._path, lines)
        free_bytes = max(len(lines), MIN_GROWTH_BYTES)
        while free_bytes > 0:
            await self._wake.wait()
            self._wake.clear()
            began = time.process_time()
            changed = self._changed
            self._changed = set()
            lines = await self._encode(list(changed))
            busy_seconds = time.process_time() - began
            await asyncio.to_thread(self._append, lines)
            free_bytes -= len(lines)
            await asyncio.sleep(busy_seconds * PAUSE_FACTOR)

    def _append(self, lines: bytes) -> None:
        with self._path.open("ab") as file:
            file.write(lines)

    async def _encode(self, keys: Sequence[ServiceKey]) -> bytes:
        return b"".join([self._line(*key) async for key in each(keys, LINE_COST)])

    def _line(self, namespace: str, name: str) -> bytes:
        service = self._view.service(namespace, name)
        spec = None if service is None else _only(service.get("spec") or {}, SERVICE_FIELDS)
        if not name and self._view.has_namespace(namespace):  # a namespace is stored as a Service without a name
            spec = {"labels": self._view.namespace_labels(namespace)}
        if service:
            annotations = _only(annotations_of(service), ANNOTATIONS)
            if annotations:
                spec = {**(spec or {}), "annotations": annotations}  # here, so that lines keep their format
        slices = [
            {
                **_only(endpoint_slice, ("addressType", "ports")),
                "endpoints": [_only(endpoint, ENDPOINT_FIELDS) for endpoint in endpoint_slice.get("endpoints") or ()],
            }
            for endpoint_slice in self._view.slices(namespace, name)
        ]
        return orjson.dumps([namespace, name, spec, slices], option=orjson.OPT_APPEND_NEWLINE)


class SavedView:
    """The `PeerView` of a journal. It is not ready if there is none, so that no name is denied."""

    def __init__(self, path: Path) -> None:
        self.attached: AttachedPods = {}
        self.neighbours: Neighbours = {}
        self._is_ready = False
        self._services: dict[ServiceKey, ObjView] = {}
        self._slices: dict[ServiceKey, list[ObjView]] = {}
        # The last line is incomplete if the agent was killed while it wrote it.
        with suppress(OSError, ValueError), path.open("rb") as file:
            self._is_ready = True
            for line in file:
                self._load(*orjson.loads(line))
        self._namespaces = {namespace for namespace, _ in self._services}
        self._services_at = _index(self._services.values(), cluster_ips)
        self._by_peer_label = _index(self._services.values(), peer_labels)
        self._by_peer_name = _index(self._services.values(), peer_names)
        self._slices_with = _index(
            (endpoint_slice for found in self._slices.values() for endpoint_slice in found), slice_addresses
        )

    def _load(self, namespace: str, name: str, spec: ObjView | None, slices: Sequence[ObjView]) -> None:
        metadata = {"namespace": namespace, "name": name, "labels": {SERVICE_NAME: name}}
        self._slices[namespace, name] = [{"metadata": metadata, **endpoint_slice} for endpoint_slice in slices]
        if spec is None:
            self._services.pop((namespace, name), None)
        else:
            self._services[namespace, name] = {"metadata": metadata | _only(spec, ("annotations",)), "spec": spec}

    def ready(self) -> bool:
        """Return whether a journal was found."""
        return self._is_ready

    def all_keys(self) -> Sequence[ServiceKey]:
        """Return the keys of all Services and namespaces."""
        return list(self._services)

    def has_namespace(self, namespace: str) -> bool:
        """Return whether a namespace exists."""
        return namespace in self._namespaces

    def namespace_labels(self, namespace: str) -> Mapping[str, str]:
        """Return the labels of a Namespace."""
        return dict(self._services.get((namespace, ""), {}).get("spec", {}).get("labels", {}))

    def listed_labels(self) -> Collection[str]:
        """Return the label keys in the `peer_names` of all Services."""
        return self._by_peer_label.keys()

    def services_named(self, entry: str) -> Sequence[ObjView]:
        """Return the Services that have an entry in their `peer_names`."""
        return self._by_peer_name.get(entry, ())

    def service(self, namespace: str, name: str) -> ObjView | None:
        """Return a Service."""
        return self._services.get((namespace, name))

    def slices(self, namespace: str, service: str) -> Sequence[ObjView]:
        """Return a Service's EndpointSlices."""
        return self._slices.get((namespace, service), ())

    def services_at(self, address: str) -> Sequence[ObjView]:
        """Return the Services with that cluster IP."""
        return self._services_at.get(address, ())

    def slices_with(self, address: str) -> Sequence[ObjView]:
        """Return the EndpointSlices that contain that address."""
        return self._slices_with.get(address, ())

    def on_change(self, callback: Callable[[Iterable[ServiceKey]], None]) -> None:
        """Do nothing: this view never changes."""


def _index(objects: Iterable[ObjView], values_of: Callable[[ObjView], Iterable[str]]) -> dict[str, list[ObjView]]:
    index = defaultdict(list)
    for obj in objects:
        for value in values_of(obj):
            index[value].append(obj)
    return index
