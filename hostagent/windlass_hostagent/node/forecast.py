"""Warns of what will stop the node unless an administrator acts.

Each warning is a condition that exists only while it is true.

The messages have no changing numbers, so that the Node is not written again while a warning lasts.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from windlass.certificates import ROTATION, read_validity
from windlass.clock import rfc3339
from windlass_hostagent.eviction.thresholds import CONDITIONS, Threshold, signals
from windlass_hostagent.stats.sample import NodeSample

DISK_FILLING = "DiskFilling"
CERTIFICATE_EXPIRING = "CertificateExpiring"
RECOVERY = 1.2
"""A warning ends at this multiple of the margin, so that it does not flap."""


def filling_disk(sample: NodeSample, thresholds: Sequence[Threshold], margin_percent: float) -> str:
    """Describe a file system that is within a margin of an eviction threshold, or return ''. Pure."""
    known = signals(sample)
    for threshold in thresholds:
        if margin_percent and CONDITIONS[threshold.signal] == "DiskPressure" and threshold.signal in known:
            available, capacity = known[threshold.signal]
            floor = threshold.floor(capacity)
            if available < floor + capacity * margin_percent / 100:
                path = (sample.nodefs if threshold.signal.startswith("nodefs") else sample.imagefs).path
                what = "space" if threshold.signal.endswith("available") else "inodes"
                return (
                    f"The file system of {path} is running out of {what}. "
                    f"Pods are evicted below {floor / capacity:.0%} free."
                )
    return ""


def expiring_certificate(own: Path, now: datetime) -> str:
    """Describe a certificate whose renewal is overdue, or return ''. Blocks."""
    for path in _certificates(own):
        with suppress(OSError, ValueError):
            validity = read_validity(path)
            if now > validity.renewal + (validity.expires - validity.renewal) / 2:
                return f"The certificate {path} has not been renewed, and is valid until {rfc3339(validity.expires)}."
    return ""


def _certificates(own: Path) -> Iterator[Path]:
    """Yield the node's certificate, and on a control plane those of the processes that have no Node."""
    yield own
    if own.with_name("ca.key").exists():
        for path in sorted(own.parent.rglob("*.crt")):
            if not (
                path.name.startswith("node-")
                or path.name.endswith("ca.crt")
                or path.is_relative_to(own.parent / ROTATION)
            ):
                yield path
