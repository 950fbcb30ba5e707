"""Collects the parts of `windlass status`, so that its text and its JSON cannot differ in content."""

from collections.abc import Iterable
from typing import Any

from windlass.apimachinery.types import Obj
from windlass_cluster import output


class StatusReport:
    """Prints each part as it is added, unless the caller wants `document` instead."""

    def __init__(self, *, prints: bool) -> None:
        self.document: Obj = {"ready": True, "warnings": []}
        self._prints = prints

    def add(self, key: str, value: Any, lines: Iterable[str], *, is_ready: bool = True) -> None:
        """Add a part as JSON data and as lines of text. One that is not ready makes the command exit with 1."""
        self.document[key] = value
        self.document["ready"] = self.document["ready"] and is_ready
        for line in lines if self._prints else ():
            output.report(line)

    def warn(self, *messages: str) -> None:
        """Add warnings."""
        self.document["warnings"] += messages
        for message in messages if self._prints else ():
            output.warn(message)
