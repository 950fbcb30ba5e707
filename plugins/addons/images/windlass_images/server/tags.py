"""Which tags keep an image that nothing uses. Pure."""

import re
from collections.abc import Sequence

from windlass import Obj
from windlass_images.references import PushedReference
from windlass_images.server.kinds import reference_of

COMPOSE_NAME = re.compile(r"compose-.+-[0-9a-f]{12}")
"""Compose gives each of its builds such a tag and `latest`, and builds an image again if it is missing."""
ATTACHMENT = re.compile(r"sha256-[0-9a-f]{64}(\..+)?")
"""A signature or an attestation, which stays as long as its image."""


def chosen_tags(records: Sequence[Obj]) -> set[PushedReference]:
    """Return the tags of a namespace that no tool has generated."""
    tagged = [record for record in records if record["spec"].get("tag")]
    built = {_image_of(record) for record in tagged if COMPOSE_NAME.fullmatch(record["spec"]["tag"])}
    chosen = set()
    for record in tagged:
        tag = record["spec"]["tag"]
        is_latest_build = tag == "latest" and _image_of(record) in built
        if not (is_latest_build or COMPOSE_NAME.fullmatch(tag) or ATTACHMENT.fullmatch(tag)):
            chosen.add(reference_of(record))
    return chosen


def _image_of(record: Obj) -> tuple[str, str]:
    return record["spec"]["repository"], record["spec"]["digest"]
