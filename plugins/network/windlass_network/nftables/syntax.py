"""The parts of nft's syntax that the Service proxy and the NetworkPolicy driver both write. Pure."""

import hashlib
from collections.abc import Sequence
from itertools import batched

CHUNK = 4000
"""The maximum number of elements in one command."""


def short_name(text: str) -> str:
    """Return a stable name that is valid in nft, for any text."""
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def element_commands(verb: str, table: str, name: str, elements: Sequence[str]) -> list[str]:
    """Return the commands that add or delete elements of a set or map."""
    chunks = batched(elements, CHUNK, strict=False)
    return [f"{verb} element {table} {name} {{ {', '.join(chunk)} }}" for chunk in chunks]
