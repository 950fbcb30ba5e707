"""The images that kept releases need.

A release names an image as its manifests do. If that is a tag which is pushed again, the tag's PushedImage records the
digest that it had and until when, for as long as a release from that time is kept.
"""

import json
from collections import defaultdict
from collections.abc import Mapping, Sequence
from contextlib import suppress

from windlass import NotFoundError, Obj
from windlass.client import Client
from windlass.objects import annotations_of
from windlass_images.references import PUSHED_IMAGES, PushedReference
from windlass_images.workloads import list_releases

EARLIER_DIGESTS = "images.windlass.dev/earlier-digests"
"""An annotation of a tag's PushedImage: a JSON list of `{digest, until}`, the oldest first."""
MAX_EARLIER_DIGESTS = 500


async def released_references(client: Client, namespace: str) -> set[PushedReference]:
    """Return the images of a namespace that any release names, and the digests that their tags had then."""
    times = await _release_times(client, namespace)
    found = set(times)
    for reference, moments in times.items():
        if reference.tag:
            with suppress(NotFoundError):
                record = await client.get(PUSHED_IMAGES, reference.record_name, namespace)
                found |= {reference.pinned(entry["digest"]) for entry in _in_effect(_earlier(record), moments)}
    return found


async def history_after_push(client: Client, tag: PushedReference, record: Obj, spec: Obj) -> dict[str, str]:
    """Return the annotation, if it needs one, for a tag whose PushedImage `record` is about to get `spec`."""
    entries = _earlier(record)
    if record["spec"]["digest"] != spec["digest"]:
        entries.append({"digest": record["spec"]["digest"], "until": spec["pushedAt"]})
    if entries:
        with suppress(NotFoundError):  # the releases are hidden, so any entry may be needed
            times = await _release_times(client, tag.namespace)
            entries = _in_effect(entries, times.get(tag, ()))
    return {EARLIER_DIGESTS: json.dumps(entries[-MAX_EARLIER_DIGESTS:])} if entries else {}


async def _release_times(client: Client, namespace: str) -> Mapping[PushedReference, Sequence[str]]:
    """Return when each image of a namespace was released. An application may be recorded in another namespace."""
    times = defaultdict(list)
    for release in await list_releases(client):
        for reference in map(PushedReference.parse, release["spec"].get("images") or ()):
            if reference is not None and reference.namespace == namespace:
                times[reference].append(release["metadata"]["creationTimestamp"])
    return times


def _earlier(record: Obj) -> list[Obj]:
    return list(json.loads(annotations_of(record).get(EARLIER_DIGESTS, "[]")))


def _in_effect(entries: Sequence[Obj], moments: Sequence[str]) -> list[Obj]:
    """Return the entries that the tag had at any of the moments. Times are whole seconds, so a tie counts for both."""
    needed = []
    since = ""
    for entry in entries:
        if any(since <= moment <= entry["until"] for moment in moments):
            needed.append(entry)
        since = entry["until"]
    return needed
