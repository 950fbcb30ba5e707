"""The numbers of a sweep's trials. A Job's indexes count from 0, but `--array 1-9:2` chooses other numbers. Pure."""

import re
import shlex
from collections.abc import Sequence
from dataclasses import dataclass

from windlass import Obj
from windlass.caches import bounded_cache
from windlass.objects import annotations_of

ANNOTATION = "windlass.dev/run-trials"
"""On a Job whose trials have other numbers than its indexes: the value of `--array`."""
MAX_TRIALS = 10_000
MAX_PARALLEL = 100
_NUMBER = "[0-9]{1,9}"
_POSITIVE = "[1-9][0-9]{0,8}"
_RANGE = re.compile(rf"(?P<first>{_NUMBER})(?:-(?P<last>{_NUMBER})(?::(?P<step>{_POSITIVE}))?)?")
_EXPECTED = "expected a count such as 4, or numbers such as 0-3, 1,3,5-7 or 0-15:4; add %2 for two at a time"
_SIZE = f"a sweep has between 1 and {MAX_TRIALS} trials"


@dataclass(frozen=True, slots=True)
class Trials:
    """The value of `--array`. `numbers` are in ascending order, and `parallel` is what follows `%`."""

    text: str
    numbers: Sequence[int]
    parallel: int | None

    @property
    def are_indexes(self) -> bool:
        """Whether each trial's number is its index in the Job."""
        return self.numbers[-1] == len(self.numbers) - 1


@bounded_cache(16, expansion=30)
def parse_trials(text: str) -> Trials:
    """Read a count, or Slurm's list of ranges. Raises ValueError."""
    listed, percent, parallel = text.strip().partition("%")
    if percent and not re.fullmatch(_POSITIVE, parallel):
        raise ValueError(_EXPECTED)
    ranges = [range(int(listed))] if re.fullmatch(_NUMBER, listed) else [_range(part) for part in listed.split(",")]
    if not 0 < sum(map(len, ranges)) <= MAX_TRIALS:
        raise ValueError(_SIZE)
    numbers = sorted({number for span in ranges for number in span})
    return Trials(text, tuple(numbers), int(parallel) if percent else None)


def _range(text: str) -> range:
    found = _RANGE.fullmatch(text)
    if not found:
        raise ValueError(_EXPECTED)
    first = int(found["first"])
    last = int(found["last"] or first)
    if last < first:
        raise ValueError(f"the range {text} ends before it begins")
    return range(first, last + 1, int(found["step"] or 1))


def trial_number(job: Obj, index: int) -> int:
    """Return the number by which the user knows the trial or rank with an index."""
    try:
        return parse_trials(annotations_of(job)[ANNOTATION]).numbers[index]
    except LookupError, ValueError:
        return index


def renumbering(command: Sequence[str], trials: Trials, placeholder: str) -> list[str]:
    """Return a command that runs another with the trial's number in WINDLASS_INDEX, and in place of `placeholder`."""
    numbers = trials.numbers
    if numbers[-1] - numbers[0] == len(numbers) - 1:
        choice = f"WINDLASS_INDEX=$((WINDLASS_INDEX + {numbers[0]}))"
    else:
        choice = f'set -- {" ".join(map(str, numbers))}; shift "$WINDLASS_INDEX"; WINDLASS_INDEX=$1'
    words = ('"$WINDLASS_INDEX"'.join(map(shlex.quote, word.split(placeholder))) for word in command)
    return ["/bin/sh", "-c", f"{choice}; exec {' '.join(words)}"]
