"""A cost limit for evaluation. It counts steps instead of time, so an object always gets the same result."""

from typing import Any

from windlass.aio.fairness import spend
from windlass.errors import WindlassError
from windlass_kinds.cel.values import NUMBERS, Optional

MAX_STEPS = 2_000_000
"""About a second of CPU time, for the costliest expressions."""
BYTES_PER_STEP = 16
MAX_TEXT = 4 << 20

# How often the cost is reported to the event loop, and how it is estimated.
REPORTED_STEPS = 1000
STEPS_PER_MICROSECOND = 4

COMPOUND = (list, dict, Optional)
"""The classes of values that contain others."""


class BudgetError(WindlassError):
    """An expression exceeded its cost limit."""

    def __init__(self) -> None:
        super().__init__("operation cancelled: actual cost limit exceeded")


def limit_length(length: int) -> None:
    """Raise BudgetError if a function may not return a string of this length."""
    if length > MAX_TEXT:
        raise BudgetError


class Budget:
    """The remaining steps. Loops, long branches, and operations on the length of a string or list are charged."""

    __slots__ = ("_report_at", "left", "patterns")

    def __init__(self, steps: int = MAX_STEPS) -> None:
        self.left = steps
        self.patterns: dict[str, Any] = {}
        """The regular expressions whose compilation has been charged."""
        self._report_at = max(0, steps - REPORTED_STEPS)

    def spend(self, steps: int) -> None:
        """Charge steps. Raises BudgetError if the budget is exhausted."""
        self.left -= steps
        if self.left < self._report_at:
            if self.left < 0:
                raise BudgetError
            spend((REPORTED_STEPS + self._report_at - self.left) // STEPS_PER_MICROSECOND)
            self._report_at = max(0, self.left - REPORTED_STEPS)

    def spend_length(self, value: object) -> None:
        """Charge for the length of a string or a collection, but not for its contents."""
        if isinstance(value, str | bytes):
            self.spend(len(value) // BYTES_PER_STEP + 1)
        elif isinstance(value, list | dict):
            self.spend(len(value) + 1)
        else:
            steps = getattr(value, "steps", None)
            if steps is not None:  # the parsed form of a string
                self.spend(steps)

    def spend_size(self, value: object, times: int = 1) -> None:
        """Charge for a value and all of its contents, which is the cost of comparing it."""
        before = self.left
        self.spend_length(value)
        if isinstance(value, list | dict):
            for item in value.values() if isinstance(value, dict) else value:
                if type(item) not in NUMBERS:
                    self.spend_size(item)
            for key in value if isinstance(value, dict) else ():
                if type(key) is not str or len(key) >= BYTES_PER_STEP:
                    self.spend_length(key)
        elif type(value) is Optional:
            self.spend(1)
            self.spend_size(value.value)
        if times != 1:
            self.spend((before - self.left) * (times - 1))

    def spend_membership(self, item: object, items: list[Any]) -> None:
        """Charge for comparing a value with each item of a list."""
        self.spend_size(items, 1 if type(item) is str else 2)  # only strings are compared by Python itself
        if isinstance(item, COMPOUND):  # a list of the type `set` or `map` is indexed again for each comparison
            self.spend_size(item, len(items) or 1)
