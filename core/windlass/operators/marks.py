"""The annotation that records which state of an object an operator has handled.

Its first line is the object's UID and a digest. The UID makes a copy of an object count as new, and a digest cannot
disclose a Secret's data. With `keep_former`, two more lines have the digest and the content of the last state that was
handled without an error. They are empty if that state is unknown.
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
    digest = digest_of(obj)
    return f"{digest}\n{digest}\n{state}" if len(state) <= MAX_COPY_BYTES else None


def with_copy_in(obj: Obj, mark: str) -> str:
    """Return the object's mark with the state that another mark has, if any."""
    _, _, copy = mark.partition("\n")
    return f"{digest_of(obj)}\n{copy}"


def predates_copies(mark: str) -> bool:
    """Return whether a mark was written without `keep_former`."""
    return "\n" not in mark


def former_of(obj: Obj, mark: str) -> Obj | None:
    """Return the state in an object's mark, in the form of an object. None if it has none, or one that was edited."""
    _, _, copy = mark.partition("\n")
    digest, _, state = copy.partition("\n")
    identity = {key: obj["metadata"][key] for key in ("name", "namespace", "uid") if key in obj["metadata"]}
    try:
        content, labels = json.loads(state)
        former = {**content, "apiVersion": obj["apiVersion"], "metadata": {**identity, "labels": labels}}
    except ValueError, TypeError:
        return None
    return former if digest_of(former) == digest else None
