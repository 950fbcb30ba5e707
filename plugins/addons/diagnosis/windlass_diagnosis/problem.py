"""What a check reports."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Literal

Severity = Literal["error", "warning", "note"]

CERTAIN_SECONDS = 2.0
"""For errors that a retry cannot fix. Not zero, because the status may still describe the previous spec."""
RETRY_SECONDS = 30.0
"""Long enough for the first retries of a pull, a container start or a scheduling attempt."""
CLUSTER_SECONDS = 180.0
"""For a pod that waits for a node to become ready or for a volume to be provisioned."""


@dataclass(frozen=True, slots=True)
class Problem:
    """One cause of a failure.

        Problem("LatestTag", "Container web uses the tag latest.", "Name a version.", severity="warning")

    Problems of one workload with equal `reason` and `cause` are reported once, so pod names belong in `evidence`.
    """

    reason: str
    """A CamelCase name for programs."""
    cause: str
    """One sentence."""
    fix: str
    """What to do. Commands and fields are in backticks."""
    evidence: Sequence[str] = ()
    _: KW_ONLY
    severity: Severity = "error"
    """A note is for what may be intended. It is listed apart from the problems, and fails nothing."""
    grace_seconds: float | None = RETRY_SECONDS
    """How long an error may last before `apply --wait` gives up. None means until its timeout."""
    restarts: int | None = None
    """The restart count of a crash loop. `apply --wait` gives up when it grows."""
    extends: bool = False
    """Only add `evidence` and `fix` to the object's problem with this `reason`, if another check reports one."""
    details: Mapping[str, str] = field(default_factory=dict, hash=False)
    """Facts for programs, which must not depend on the wording of `cause`."""
    replaces: Collection[str] = ()
    """The reasons of the object's problems that are only symptoms of this one. It takes their evidence and severity."""

    def __post_init__(self) -> None:
        if self.severity not in ("error", "warning", "note"):
            raise ValueError(f"severity must be 'error', 'warning' or 'note', not {self.severity!r}")
        if isinstance(self.evidence, str):
            raise TypeError("evidence must be a list of lines, not a string")
        if isinstance(self.replaces, str):
            raise TypeError("replaces must be a list of reasons, not a string")


@dataclass(frozen=True, slots=True)
class Pending:
    """An object that does not work yet, but is too new to have a problem. `message` states what it waits for."""

    message: str


Finding = Problem | Pending
