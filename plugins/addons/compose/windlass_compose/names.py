"""Turns Compose's names into those of objects. No name depends on another one, so adding a service renames nothing."""

import hashlib
import json
import re
from typing import Any

from windlass import ObjView

MAX_LENGTH = 40
"""Leaves space for suffixes within the 63 characters of a label."""
LABEL = re.compile(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?")
SUBDOMAIN = re.compile(rf"(?=.{{1,253}}$){LABEL.pattern}(\.{LABEL.pattern})*")
_PLAIN = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")


def digest_of(value: Any) -> str:
    """Return a short hash of JSON data."""
    return hashlib.sha256(json.dumps(value, sort_keys=True).encode()).hexdigest()[:10]


def object_name(name: str) -> str:
    """Return a name as it is if every kind accepts it. Otherwise a hash after two dashes keeps it distinct."""
    if len(name) <= MAX_LENGTH and _PLAIN.fullmatch(name):
        return name
    words = "-".join(re.findall("[a-z0-9]+", name.lower()))
    readable = words if words[:1].isalpha() else f"x{words}"
    return f"{readable[: MAX_LENGTH - 8].rstrip('-')}--{digest_of(name)[:6]}"


def is_anonymous_claim(name: str) -> bool:
    """Return whether a claim is that of an anonymous volume. The hash in other names is shorter."""
    return re.fullmatch(r".*--[0-9a-f]{10}(-\d+)?", name) is not None


def namespace_of(model: ObjView) -> str:
    """Return a project's namespace. Users type it, so an underscore just becomes a dash."""
    name: str = model["name"].replace("_", "-").strip("-")
    return name if LABEL.fullmatch(name) else object_name(model["name"])


def apply_set_of(model: ObjView) -> str:
    """Return the name of a project's ApplySet, and so of its releases."""
    return f"compose-{namespace_of(model)}"
