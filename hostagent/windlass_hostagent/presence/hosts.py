"""Lists Docker's containers in a pod's /etc/hosts. Unlike the cluster DNS, that file knows them while no agent runs."""

from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

MARK = b"# Docker network"
MAX_BYTES = 2**20
"""A container can fill the file."""


def write_hosts(path: Path, hosts: Collection[tuple[str, str]]) -> None:
    """Replace the marked lines with these names and addresses. Blocks briefly. Raises OSError."""
    with suppress(FileNotFoundError), path.open("r+b") as file:
        before = file.read(MAX_BYTES)
        lines = [line for line in before.splitlines() if not line.endswith(MARK)]
        lines += [f"{address}\t{name}\t".encode() + MARK for name, address in sorted(hosts)]
        if len(before) < MAX_BYTES and lines != before.splitlines():
            # In place, because it is mounted, and without a moment in which it is empty.
            file.seek(0)
            file.write(b"\n".join(lines) + b"\n")
            file.truncate()
