"""Stable ids, so that a repeated call finds the object that the first one created."""

import hashlib


def digest(*parts: object) -> str:
    """Return the id for these values."""
    return hashlib.sha256("\0".join(map(str, parts)).encode()).hexdigest()
