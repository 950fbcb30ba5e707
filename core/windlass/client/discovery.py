"""What an API server serves, read from its discovery documents."""

import asyncio
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import orjson

from windlass.apimachinery.resource import Resource
from windlass.apis.resources import APISERVICES, CUSTOMRESOURCEDEFINITIONS
from windlass.client.client import Client
from windlass.client.informer import InformerFactory
from windlass.clock import Clock, housekeeping
from windlass.errors import ApiError

CACHE_SECONDS = 30.0
FAILURE_CACHE_SECONDS = 1.0
"""How long a result with failures is cached. An aggregated API server may be unavailable for a long time."""


@dataclass(frozen=True, slots=True)
class DiscoveredResource:
    """A resource found by API discovery."""

    resource: Resource
    kind: str
    verbs: frozenset[str]


@dataclass(frozen=True, slots=True)
class Discovery:
    """All resources, in the preferred version of each group.

    `failures` lists the group versions that did not respond.
    """

    resources: Sequence[DiscoveredResource]
    failures: Mapping[str, str]


class ServedResources:
    """Cached API discovery, for controllers that handle every kind.

    It is refreshed every 30 seconds, soon after a failure, and when a CRD or an APIService changes.
    """

    def __init__(self, client: Client, informers: InformerFactory, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._known: tuple[float, Discovery] | None = None
        self._changed = asyncio.Event()
        self._changes = 0
        for declared in (CUSTOMRESOURCEDEFINITIONS, APISERVICES):
            informers.informer(declared, metadata_only=True).on_event(self._invalidate)

    def _invalidate(self, _type: str, _old: object, _new: object) -> None:
        self._known = None
        self._changes += 1
        self._changed.set()

    async def get(self) -> Discovery:
        """Return the served resources. Raises ApiError if discovery fails entirely."""
        known = self._known
        now = self._clock.monotonic()
        if known is None or now - known[0] > (FAILURE_CACHE_SECONDS if known[1].failures else CACHE_SECONDS):
            changes = self._changes
            self._changed.clear()
            found = await discover(self._client)
            if changes == self._changes:
                self._known = (now, found)
            return found
        return known[1]

    async def wait_for_news(self) -> None:
        """Wait until the resources may have changed since the last `get`, but at most 30 seconds."""
        waits = {
            asyncio.ensure_future(self._changed.wait()),
            asyncio.ensure_future(housekeeping(self._clock).sleep(CACHE_SECONDS)),
        }
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for wait in waits:
                wait.cancel()


async def discover(client: Client) -> Discovery:
    """Discover all API groups. Group versions that fail are listed in `failures`. Raises ApiError if all fail."""
    groups = await _get(client, "/apis")
    found: list[DiscoveredResource] = []
    failures: dict[str, str] = {}
    seen: set[tuple[str, str]] = set()
    for group, version in [("", "v1"), *_versions(groups)]:
        try:
            document = await _get(client, f"/apis/{group}/{version}" if group else f"/api/{version}")
        except ApiError as error:
            if not group:
                raise
            failures[f"{group}/{version}"] = str(error)
            continue
        for item in _collections(document, group, version):
            if (group, item.resource.plural) not in seen:
                seen.add((group, item.resource.plural))
                found.append(item)
    return Discovery(found, failures)


async def _get(client: Client, path: str) -> Mapping[str, Any]:
    document: Mapping[str, Any] = orjson.loads((await client.raw("GET", path)).body)
    return document


def _versions(groups: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return all group versions, the preferred one of each group first."""
    pairs = []
    for group in groups.get("groups") or ():
        preferred = (group.get("preferredVersion") or {}).get("version")
        versions = [entry["version"] for entry in group.get("versions") or ()]
        pairs += [(group["name"], version) for version in sorted(versions, key=lambda v: v != preferred)]
    return pairs


def _collections(document: Mapping[str, Any], group: str, version: str) -> list[DiscoveredResource]:
    return [
        DiscoveredResource(
            Resource(group, version, entry["name"], bool(entry.get("namespaced"))),
            entry["kind"],
            frozenset(entry.get("verbs") or ()),
        )
        for entry in document.get("resources") or ()
        if "/" not in entry["name"]
    ]
