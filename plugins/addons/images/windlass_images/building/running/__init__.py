"""Runs the steps of a build that need the image itself: apt, a compiler, the project's commands.

Every base image has Python, so one program (`inside`) serves Docker and a pod alike. It reads a step from its standard
input, and writes the files that the step has changed to its standard output. `containers` starts it, and `steps`
decides when an earlier result still applies.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from windlass_images.image import Layer

NAME = "windlass-build"
OWN_DIRECTORY = f"/.{NAME}"
"""Where a step's image has the files that are not part of the result."""


@dataclass(frozen=True, slots=True)
class Step:
    """Commands that run in /app until one fails. Only the changes below `collected` are kept."""

    title: str
    commands: Sequence[Sequence[str]]
    variables: Mapping[str, str] = field(default_factory=dict)
    collected: str = "/"
    needs_root: bool = True


@dataclass(frozen=True, slots=True)
class Outcome:
    """What a step has done. Without a `layer`, the command at `position` has exited with `status`.

    `opened` are the files below /app that it has opened, or None if that is unknown. `changed` are the paths that
    existed before and that it has changed or deleted.
    """

    position: int
    status: int
    opened: Sequence[str] | None
    changed: Sequence[str]
    last_line: str
    layer: Layer | None
