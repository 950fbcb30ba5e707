"""What explains an error."""

from collections.abc import Sequence
from dataclasses import KW_ONLY, dataclass


@dataclass(frozen=True, slots=True)
class Cause:
    """A mistake and its fix. Text from a log or a setting's value is in double quotes, where `secrecy` finds it."""

    because: str
    """A clause that can follow the word "because"."""
    fix: str
    evidence: Sequence[str] = ()
    _: KW_ONLY
    is_guess: bool = False
    is_elsewhere: bool = False
    """Whether it is the state of another workload, which may only be starting."""
    may_be_intended: bool = False
    """Whether what it lacks may be optional, such as a tracing service, or may be installed later."""
