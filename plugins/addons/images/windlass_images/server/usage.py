"""Which images of a namespace are in use."""

import asyncio
from collections import defaultdict
from collections.abc import Collection, Sequence

from windlass import NotFoundError, Obj
from windlass.client import Client
from windlass.errors import HIDDEN_OBJECTS
from windlass.objects import annotations_of
from windlass_images.references import REFERENCE, PushedReference
from windlass_images.server.imports import imported_name
from windlass_images.server.kinds import SUBJECT, reference_of
from windlass_images.server.released import released_references
from windlass_images.workloads import WORKLOADS


async def find_references(client: Client, namespace: str) -> set[PushedReference]:
    """Return every reference in the namespace's workloads, their old revisions, their pods and kept releases.

    Workloads are searched as text, so a reference counts in any field, such as a pod's status. Raises ApiError.
    """
    found = await released_references(client, namespace)
    for prefix, plurals in WORKLOADS.items():
        for plural in plurals:
            try:
                listed = await client.raw("GET", f"{prefix}/namespaces/{namespace}/{plural}")
            except NotFoundError as error:
                if error.has_cause(HIDDEN_OBJECTS):  # the kind's plugin is blocked, and its objects may return
                    raise
            else:
                found |= await asyncio.to_thread(_references_in, listed.body)
    return found


def _references_in(document: bytes) -> set[PushedReference]:
    texts = {found[0] for found in REFERENCE.finditer(document.decode())}
    references = map(PushedReference.parse, texts)
    return {reference for reference in references if reference}


def used_records(records: Sequence[Obj], references: Collection[PushedReference]) -> list[Obj]:
    """Return the PushedImages of each digest that is referred to, directly or through a tag. Pure.

    They include its referrers, such as signatures and attestations.
    """
    referrers = defaultdict(list)
    for record in records:
        # Without the referrers API, tools attach with the tag `sha256-HEX`, and cosign with `sha256-HEX.sig`.
        by_tag = record["spec"].get("tag", "").partition(".")[0].replace("-", ":")
        for subject in {by_tag, annotations_of(record).get(SUBJECT, "")}:
            referrers[record["spec"]["repository"], subject].append(record)
    used = set()
    pending = [record for record in records if reference_of(record) in references]
    while pending:
        record = pending.pop()
        used.add(pinned_of(record))
        for digest in record["spec"]["blobs"]:
            pending += referrers.pop((record["spec"]["repository"], digest), ())
    return [record for record in records if pinned_of(record) in used]


def imported_tags(records: Sequence[Obj]) -> set[PushedReference]:
    """Return the tags of imported images, which count as used, because any namespace may name them."""
    return {reference_of(record) for record in records if imported_name(record)}


def pinned_of(record: Obj) -> PushedReference:
    """Return the reference to the digest of a PushedImage."""
    return reference_of(record).pinned(record["spec"]["digest"])
