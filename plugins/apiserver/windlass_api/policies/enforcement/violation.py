"""The result of a failed policy rule."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Violation:
    """A rule that a write violates. `reason` selects the HTTP status."""

    message: str
    reason: str = "Invalid"
