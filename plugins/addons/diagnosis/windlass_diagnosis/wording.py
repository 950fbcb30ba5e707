"""Pieces of the sentences in problems. Pure."""

import shlex
from collections.abc import Iterable, Mapping
from difflib import SequenceMatcher, get_close_matches
from heapq import nlargest
from itertools import islice

from windlass import ObjView

MAX_LINE_LENGTH = 600
MAX_LISTED = 8
MAX_NAME_LENGTH = 253
MAX_COMPARED = 2000


def one_line(text: str) -> str:
    """Shorten text to one line, and show control characters as escapes."""
    flat = text[:MAX_LINE_LENGTH].rstrip().replace("\n", " ").replace("\t", " ")
    shown = "".join(char if char.isprintable() else ascii(char)[1:-1] for char in flat)
    return f"{shown}..." if len(text) > MAX_LINE_LENGTH else shown


def listed(names: Iterable[object]) -> str:
    """Join the first few names with commas."""
    texts = [str(name) for name in dict.fromkeys(names)]
    rest = f" and {len(texts) - MAX_LISTED} more" if len(texts) > MAX_LISTED else ""
    return ", ".join(texts[:MAX_LISTED]) + rest


def clause(sentence: str) -> str:
    """Return a sentence as it reads after a colon."""
    return sentence[:1].lower() + sentence[1:]


def counted(number: int, noun: str) -> str:
    """Return `1 pod` or `2 pods`."""
    return f"1 {noun}" if number == 1 else f"{number} {noun}s"


def duration(seconds: float) -> str:
    """Return a rounded duration with its unit."""
    if seconds < 120:
        return f"{max(seconds, 0):.0f} s"
    return f"{seconds / 60:.0f} min" if seconds < 7200 else f"{seconds / 3600:.0f} h"


def similar(name: str, known: Iterable[str], cutoff: float = 0.7) -> str:
    """Return the most similar known name, or ''."""
    matcher = SequenceMatcher(b=name[:MAX_NAME_LENGTH])

    def common_letters(other: str) -> float:
        matcher.set_seq1(other[:MAX_NAME_LENGTH])
        return matcher.quick_ratio()

    # A full comparison can take milliseconds.
    likely = nlargest(MAX_LISTED, islice(known, MAX_COMPARED), key=common_letters)
    return "".join(get_close_matches(name[:MAX_NAME_LENGTH], likely, n=1, cutoff=cutoff))


def did_you_mean(name: str, known: Iterable[str]) -> str:
    """Return a question that names the most similar known name, with a space after it, or ''."""
    close = similar(name, known)
    return f'Did you mean "{close}"? ' if close and close != name else ""


def labels_text(labels: Mapping[str, str]) -> str:
    """Return labels as in a selector."""
    return ",".join(f"{key}={value}" for key, value in labels.items())


def command(verb: str, obj: ObjView, options: str = "") -> str:
    """Return a `windlass` command for an object, in backticks."""
    namespace = obj["metadata"].get("namespace")
    words = [
        "windlass",
        verb,
        shlex.quote(f"{obj['kind'].lower()}/{obj['metadata']['name']}"),
        namespace and f"-n {namespace}",
        options,
    ]
    return f"`{' '.join(filter(None, words))}`"


def event_line(event: ObjView) -> str:
    """Return an event as a line of evidence."""
    return f"event {event.get('reason', '')}: {event.get('message', '')}"
