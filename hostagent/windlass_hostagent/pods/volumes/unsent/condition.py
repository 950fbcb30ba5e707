"""Turns a driver's report into the reason and the message of a claim's condition. Pure."""

from collections.abc import Sequence
from typing import NamedTuple

from windlass import ObjView
from windlass.plugin.interfaces.unsent_writes import UnsentWrites
from windlass_kinds.core.v1.volumes.unsent_writes import SET_ASIDE, STILL_OPEN, UNKNOWN, WAITING

SHOWN_PATHS = 3
MAX_PATH_LENGTH = 80
MAX_ERROR_LENGTH = 200


class Report(NamedTuple):
    """What a node has to report about a claim."""

    reason: str
    message: str


def describe(unsent: UnsentWrites, node: str, claim: ObjView) -> Report | None:
    """Return the report for the claim that a `claimRef` names, or None if the server has everything."""
    parts = []
    if unsent.waiting:
        error = f" The last error was {_quoted(unsent.error, MAX_ERROR_LENGTH)}." if unsent.error else ""
        text = (
            f"Node {node} has not uploaded {listed(unsent.waiting)}.{error} It keeps trying: fix the server, or give "
            f"up with `windlass abandon-writes {claim.get('name')} -n {claim.get('namespace')} --node {node}`."
        )
        parts.append(Report(WAITING, text))
    if unsent.set_aside:
        text = (
            f"Node {node} has set aside {listed(unsent.set_aside)}, which it will never upload. "
            f"On that node, copy what you need from {unsent.directory!r}, and delete that directory."
        )
        parts.append(Report(SET_ASIDE, text))
    if unsent.still_open:
        text = (
            f"Node {node} has changes to {listed(unsent.still_open)}, which a program keeps open. "
            "They are uploaded when it calls close or fsync, or exits."
        )
        parts.append(Report(STILL_OPEN, text))
    return Report(parts[0].reason, " ".join(part.message for part in parts)) if parts else None


def describe_failure(error: str, node: str) -> Report:
    """Return the report for a driver that has failed to list the files."""
    text = (
        f"Node {node} may have files that it has not uploaded: its driver failed with "
        f"{_quoted(error, MAX_ERROR_LENGTH)}. Run `windlass doctor` on that node."
    )
    return Report(UNKNOWN, text)


def listed(paths: Sequence[str]) -> str:
    """Return the number of files and a few of their paths. The order is fixed, so that equal reports are equal."""
    shown = [_quoted(path, MAX_PATH_LENGTH) for path in sorted(paths)[:SHOWN_PATHS]]
    if len(paths) > SHOWN_PATHS:
        shown.append("...")
    return f"{len(paths)} {'file' if len(paths) == 1 else 'files'} ({', '.join(shown)})"


def _quoted(text: str, limit: int) -> str:
    """Shorten a text in its middle, and escape control characters and bytes that are no UTF-8."""
    if len(text) > limit:
        text = f"{text[: limit // 2]}...{text[-limit // 2 :]}"
    return repr(text)
