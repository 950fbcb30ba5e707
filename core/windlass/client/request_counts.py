"""Counts this process's API requests in plain numbers, so that a command need not import the metrics library."""

from bisect import bisect_left
from collections import Counter, defaultdict

BUCKETS = (0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.0, 4.0, 8.0, 15.0, 30.0, 60.0)
NO_RESPONSE = "<error>"


class RequestCounts:
    """The requests by method. Watches and other streams are not counted."""

    def __init__(self) -> None:
        self.codes: Counter[tuple[str, int | str]] = Counter()
        self.buckets: defaultdict[str, list[int]] = defaultdict(lambda: [0] * (len(BUCKETS) + 1))
        self.seconds: defaultdict[str, float] = defaultdict(float)

    def observe(self, method: str, code: int | str, seconds: float) -> None:
        """Count one request. `code` is its HTTP status, or `NO_RESPONSE`."""
        self.codes[method, code] += 1
        self.seconds[method] += seconds
        self.buckets[method][bisect_left(BUCKETS, seconds)] += 1


REQUESTS = RequestCounts()
