"""The result of one check."""

from dataclasses import dataclass
from enum import StrEnum


class Level(StrEnum):
    """FAILED means that pods or the cluster do not work; WARNING that some feature does not."""

    OK = "ok"
    SKIPPED = "skipped"
    WARNING = "warning"
    FAILED = "FAILED"


@dataclass(frozen=True, slots=True)
class Finding:
    """What a check found, and for a warning or failure what the user can do about it."""

    level: Level
    check: str
    detail: str
    fix: str = ""

    def __str__(self) -> str:
        line = f"{self.level:<9}{self.check:<16}{self.detail}"
        return f"{line}\n{'':<25}fix: {self.fix}" if self.fix else line
