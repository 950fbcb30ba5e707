"""Deprecated hooks and arguments. Each is removed in three steps.

1. From the release `warns`, it works, and `windlass plugins list` warns.
2. From `refused`, at least two minor releases later, a plugin that uses it is rejected at start-up, unless `[plugins]
   allow_deprecated` names it.
3. From `removed`, it is unknown, and the error names its replacement.

Only this table needs editing; `make docs` copies it to docs/reference/plugin_hooks.md.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum


class Step(IntEnum):
    """The stage of a deprecation."""

    NONE = 0
    WARNS = 1
    REFUSED = 2
    REMOVED = 3


@dataclass(frozen=True, slots=True)
class Deprecation:
    """A hook, or one `argument` of it. `warns`, `refused` and `removed` are releases such as `0.4`."""

    hook: str
    warns: str
    refused: str
    removed: str
    instead: str
    argument: str = ""

    @property
    def what(self) -> str:
        """Its name in messages and in the table."""
        return f"{self.hook}({self.argument})"

    def step(self, release: str) -> Step:
        """Return its stage in a release."""
        reached = [_number(release) >= _number(since) for since in (self.warns, self.refused, self.removed)]
        return Step(sum(reached))

    def message(self) -> str:
        """Return what the plugin's author must change, and by which release."""
        return (
            f"{self.what} is deprecated: use {self.instead} (rejected from {self.refused}, removed in {self.removed})"
        )


DEPRECATIONS: Sequence[Deprecation] = ()


def _number(release: str) -> tuple[int, ...]:
    return tuple(int(part) for part in release.split(".")[:2])
