"""Deduplicates equal parts of cached objects. The pods of one template differ in little more than their names.

With 10,000 such pods, each takes 3 kB instead of 13 kB.
"""

from typing import Any

import orjson

from windlass.caches import PARSED_JSON, BoundedDict

KNOWN_BYTES = 8 << 20
_NESTED = frozenset({"template", "spec", "containers", "initContainers"})
"""Parts that often differ in one field, such as the image, while their own parts are equal."""


class SharedParts:
    """Recently seen lists and mappings, by their JSON text. Shared parts must never be mutated."""

    def __init__(self) -> None:
        self._known: BoundedDict[str, Any] = BoundedDict(KNOWN_BYTES)

    def share(self, obj: dict[str, Any]) -> dict[str, Any]:
        """Replace parts of an object with equal cached parts, and return it. The caller must own the object."""
        for section in obj.values():
            if type(section) is dict:
                self._share_parts(section)
        return obj

    def _share_parts(self, section: dict[str, Any]) -> None:
        for name, part in section.items():
            if part and type(part) in (dict, list):
                # As text, because the result of `dumps` keeps its whole 4 kB buffer.
                text = orjson.dumps(part).decode()
                known = self._known.get(text)
                if known is not None:
                    section[name] = known
                    continue
                self._known.put(text, part, len(text) * PARSED_JSON)
                if name in _NESTED:
                    for inner in part if type(part) is list else (part,):
                        if type(inner) is dict:
                            self._share_parts(inner)
