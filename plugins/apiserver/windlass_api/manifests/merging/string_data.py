"""The keys of a Secret's `stringData`. They are stored in `data`, where a plain apply does not own them."""

import base64

from windlass.apimachinery.apply.fieldset import LEAF, SELF, FieldSet, union
from windlass.apimachinery.types import Obj


def with_data(secret: Obj) -> Obj:
    """Return a decoded Secret with the keys of its `stringData` in `data` too."""
    text = secret.get("stringData")
    if not text:
        return secret
    encoded = {key: base64.b64encode((value or "").encode()).decode() for key, value in text.items()}
    return {**secret, "data": (secret.get("data") or {}) | encoded}


def written_keys(fields: FieldSet) -> FieldSet:
    """Return the fields in `data` that a set's fields in `stringData` stand for."""
    keys = {step: LEAF for step in fields.get("f:stringData", ()) if step != SELF}
    return {"f:data": keys} if keys else {}


def as_stored(fields: FieldSet) -> FieldSet:
    """Return a set with its keys of `stringData` moved to `data`."""
    others = {step: node for step, node in fields.items() if step != "f:stringData"}
    return union(others, written_keys(fields))
