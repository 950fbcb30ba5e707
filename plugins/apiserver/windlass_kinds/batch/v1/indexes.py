"""Sets of a Job's completion indexes, written as `1,3-5`."""

import re

INTERVAL = re.compile(r"\+?([0-9]{1,18})(?:-\+?([0-9]{1,18}))?")


def parse_intervals(text: str, completions: int) -> list[range]:
    """Return the intervals of a set of indexes. Raises ValueError unless they increase and are below `completions`."""
    found: list[range] = []
    for part in text.split(",") if text else ():
        match = INTERVAL.fullmatch(part)
        if match is None:
            raise ValueError(f"{part[:40]!r} is not an index or an interval such as 3-5")
        first = int(match[1])
        last = int(match[2] or match[1])
        if (match[2] and last <= first) or (found and first < found[-1].stop):
            raise ValueError(f"{part!r} is not in increasing order")
        if last >= completions:
            raise ValueError(f"index {last} must be less than completions ({completions})")
        found.append(range(first, last + 1))
    return found
