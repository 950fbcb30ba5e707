"""The annotation that records which state of an object an operator has handled.

Its first line is the object's UID and a digest. The UID makes a copy of an object count as new, and a digest cannot
disclose a Secret's data. With `keep_former`, a second line has the state itself.
"""

import hashlib
import json

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import Obj

MAX_COPY_BYTES = 128 * 1024
"""Half of what the API server allows for all annotations of an object."""


def _state(obj: Obj) -> str:
    content = {key: value for key, value in obj.items() if key not in ("apiVersion", "metadata", "status")}
    return json.dumps([content, labels_of(obj)], sort_keys=True)


def digest_of(obj: Obj) -> str:
    """Return the first line of an object's mark."""
    return f"{obj['metadata']['uid']}:{hashlib.sha256(_state(obj).encode()).hexdigest()[:32]}"


def digest_in(mark: str) -> str:
    """Return the first line of a mark."""
    return mark.partition("\n")[0]


def with_copy(obj: Obj) -> str | None:
    """Return the mark with the object's state; None if that is too large."""
    state = _state(obj)
    return f"{digest_of(obj)}\n{state}" if len(state) <= MAX_COPY_BYTES else None


def former_of(obj: Obj, mark: str) -> Obj | None:
    """Return the state in an object's mark, in the form of an object. None if it has none, or one that was edited."""
    digest, _, state = mark.partition("\n")
    identity = {key: obj["metadata"][key] for key in ("name", "namespace", "uid") if key in obj["metadata"]}
    try:
        content, labels = json.loads(state)
        former = {**content, "apiVersion": obj["apiVersion"], "metadata": {**identity, "labels": labels}}
    except (ValueError, TypeError):
        return None
    return former if digest_of(former) == digest else None
