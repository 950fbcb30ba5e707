"""Path elements, in their `FieldsV1` form and in readable form."""

import json
from typing import Any

import orjson

from windlass.caches import bounded_cache

FIELD = "f:"
KEY = "k:"
VALUE = "v:"


def key_step(keys: dict[str, Any]) -> str:
    """Return the step to the item of a list that has these keys, which are sorted by name."""
    return KEY + orjson.dumps(keys).decode()


@bounded_cache(1024, max_bytes=1 << 20)
def named_step(key: str, name: str) -> str:
    """Like `key_step` for one key with a string. Objects share the names of containers, variables and conditions."""
    return key_step({key: name})


def value_step(value: Any) -> str:
    """Return the step to an item of a set."""
    return VALUE + orjson.dumps(value).decode()


def step_text(step: str) -> str:
    """Return a step as messages show it: `.replicas`, `[name="web"]`, `[="text"]`."""
    kind = step[:2]
    rest = step[2:]
    if kind == FIELD:
        return f".{rest}"
    if kind == VALUE:
        return f"[={rest}]"
    try:
        keys = dict(json.loads(rest)) if kind == KEY else {}
    except ValueError, TypeError:
        keys = {}
    listed = ",".join(f"{name}={json.dumps(value, ensure_ascii=False)}" for name, value in keys.items())
    return f"[{listed or rest}]"
