"""The text of messages, and the limits of an outbox.

A message has a problem's cause and fix, in which the diagnosis has hidden the pod's Secrets. It never has the evidence:
a log may quote a Secret that the pod has read from the API, or any other confidential data.
"""

import re
from collections.abc import Iterable, Sequence
from uuid import uuid4

from windlass import Obj, ObjView

MAX_QUEUED = 20
MAX_PROBLEMS = 3
MAX_SUMMARY_LINES = 30
MAX_LINE_LENGTH = 700
_CREDENTIALS = re.compile(r"(?<=://)[^\s/]*@")
_NOT_IN_TITLE = re.compile(r"[^\w ./:,()-]", re.ASCII)


def message(kind: str, title: str, lines: Iterable[str]) -> Obj:
    """Return an entry of an outbox. `kind` is `info`, `success` or `failure`."""
    # A title becomes a mail header, and Apprise escapes it for few services.
    return {"id": uuid4().hex, "type": kind, "title": _NOT_IN_TITLE.sub("?", title), "lines": [*map(_shown, lines)]}


def _shown(line: str) -> str:
    return "".join(char if char.isprintable() else " " for char in _CREDENTIALS.sub("", line)[:MAX_LINE_LENGTH])


def label(kind: str, namespace: str, name: str) -> str:
    """Name an object as `windlass status` does."""
    return f"{kind.partition('.')[0].lower()}/{name}" + (f" in {namespace}" if namespace else "")


def explanation(problems: Sequence[ObjView]) -> list[str]:
    """Return the causes and fixes of an object's first problems, and the command that shows their evidence."""
    about = problems[0]["object"]
    lines = [f"{part.title()}: {problem[part]}" for problem in problems[:MAX_PROBLEMS] for part in ("cause", "fix")]
    where = f" -n {about['namespace']}" if about["namespace"] else ""
    return [*lines, f"Evidence: `windlass why {about['kind'].lower()}/{about['name']}{where}`"]


def enqueue(status: ObjView, messages: Sequence[Obj]) -> Obj:
    """Return a status with further messages in its outbox."""
    return {**status, "outbox": folded([*status.get("outbox", ()), *messages], MAX_QUEUED)}


def folded(outbox: Sequence[Obj], limit: int) -> list[Obj]:
    """Return at most `limit` messages. If there are more, the last one summarizes the rest."""
    if len(outbox) <= limit:
        return list(outbox)
    rest = outbox[limit - 1 :]
    titles: list[str] = []
    for queued in rest:
        is_summary = queued.get("count")
        titles += queued["lines"] if is_summary else [queued["title"]]
    # Tenants can cause any number of messages. Those must not push out one about a node.
    titles.sort(key=lambda title: ("job/" in title, " in " in title and " in kube-system" not in title))
    title = f"{count_of(rest)} notifications, of which up to {MAX_SUMMARY_LINES} are listed"
    return [*outbox[: limit - 1], message("info", title, titles[:MAX_SUMMARY_LINES]) | {"count": count_of(rest)}]


def count_of(outbox: Iterable[ObjView]) -> int:
    """Return the number of messages, including those in summaries."""
    return sum(queued.get("count", 1) for queued in outbox)
