"""Picks the message of a log that matters. Pure.

Each message gets a score. A grave level and a concrete complaint raise it, and so does being near the end, since a
program that went on working has survived the error. What only announces a failure or a shutdown scores below any error.
"""

import re
from collections.abc import Sequence
from typing import NamedTuple

from windlass_diagnosis.logs.records import Level, Record, records_of
from windlass_diagnosis.wording import MAX_LINE_LENGTH

SCORES = {Level.INFO: 8, Level.WARNING: 8, Level.NONE: 25, Level.ERROR: 30, Level.FATAL: 40}
SPECIFIC = 15
"""What a concrete complaint adds to the score of its level."""
GENERAL = 12
"""The score of a message that only announces a failure or a shutdown."""
USAGE = GENERAL + 1
"""The score of a program's help text."""
LAST_LINE = 20
"""The score of a plain last message. Whatever scores more by itself is an error."""
NOTABLE = 20
"""From this score, a message is shown beside the best one."""
PER_STEP = 3
"""Subtracted for each later message of normal work, up to MAX_STEPS times."""
MAX_STEPS = 6
RECOVERED = 25
"""Subtracted if a later message reports a success."""
SUPERSEDED = 20
"""Subtracted for an exception that a later one wraps."""
MAX_SHOWN = 10
MAX_OTHERS = 2
TAIL = 5
FINAL_STEPS = 3

_SPECIFIC = re.compile(
    r"no such |not found|not exist|denied|refused|not permitted|read-only|no space|already (?:in use|exists|running)"
    r"|timed out|i/o timeout|\btimeout (?:\w+ing|while|expired|exceeded)\b|unreachable|no route|bad address|not known"
    r"|resolve|unknown|unrecognized|unsupported|invalid"
    r"|not valid|illegal|missing|not set|not defined|not specified|required|must |no module|cannot (?:find|load|open)"
    r"|expired|certificate|authentication|unauthorized|forbidden|out of ?memory|incompatible|mismatch|syntax"
    r"|too (?:many|low)"
    r"|unbound|not empty|is a directory|not allowed|lock(?:ed)?\b|format error|corrupt|please |undefined|wrong|at least"
    r"|\be(?:conn[a-z]+|noent|acces|addr[a-z]+|notfound|ai_again|rofs|perm|timedout)\b|not supported|not writable"
)
_COMPLAINT = re.compile(
    r"error(?!s|[-_.=/])|exception|fail(?!over)|fatal|cannot|can't|could ?n[o']t|unable|\bnot\b|\bbad\b|\bno \w"
    r"|killed|segmentation|abort|unexpected|usage:|need to"
)
_GENERAL = re.compile(
    r"shut(?:ting)? ?down|exit(?:ing|ed)|exit (?:code|status)|\baborting\b|\baborted\b"
    r"|stopp(?:ing|ed)|terminat(?:ing|ed)"
    r"|clos(?:ing|ed)|giving up|gave up|\bbye\b|goodbye|cleaning up|sigterm|failed to (?:boot|start|load application)"
    r"|(?:start(?:up)?|run|boot|command|build|initiali[sz]ation|application|process|job|task) (?:has )?(?:failed|error)"
    r"|exception in (?:worker|asgi)|haltserver|app crashed|see (?:above|the logs?)"
    r"|for (?:more )?(?:details|information)|unrecoverable error|fatal error(?: occurred)?\W*$"
    r"|error starting \w+context|unhandled error|(?:could not|cannot|unable to) start"
)
_NOISE = re.compile(
    r"^npm (?:err!|error)"
    r"(?: (?:code|errno|path|syscall|command|signal|a complete log|this is probably|failed at|\S+@|  )|$)"
    r"|elifecycle|^make(?:\[\d+\])?: \*\*\*|^info visit"
    r"|\b(?:get|head|post|put|delete) +\"?/\S* (?:http/[\d.]+\"? )?\d{3}\b"
)
_HARMLESS = re.compile(
    r"continuing|ignor(?:ed|ing)|skipping|deprecat|fall(?:ing|s)? ?back|using (?:the )?default|non-?fatal|\boptional\b"
    r"|\b(?:0|no|without) (?:errors?|fail)"
)
_SUCCESS = re.compile(
    r"\b(?:connected|established|succeeded|listening (?:on|at)|ready to accept|(?:is|now) (?:up|ready))"
)
_PREFIX = re.compile(r"\[[^\]]{0,60}\]|\b\w+=(?=\S)|\S*\d\S*|\b[a-z]+(?:\.\w+){2,}")


class KeyLines(NamedTuple):
    """The message that matters, and other errors that may. Without `is_error`, `lines` are only the end of the log."""

    lines: Sequence[str] = ()
    others: Sequence[str] = ()
    is_error: bool = False
    place: str = ""
    is_final: bool = False
    """Whether it is an error after which the program did little more."""


def key_lines(log: Sequence[str]) -> KeyLines:
    """Return the lines to show of a log."""
    everything = records_of(log)
    records = [record for record in everything if not _NOISE.search(_text(record.lines[:1]))]
    scores = _scores(records)
    ranked = sorted(range(len(records)), key=lambda index: (scores[index], index), reverse=True)
    if not ranked or scores[ranked[0]] <= GENERAL:
        tail = [line for record in records or everything for line in record.lines] or list(filter(str.strip, log))
        return KeyLines(tail[-TAIL:])
    best = ranked[0]
    is_error = _score(records[best]) > LAST_LINE
    # Plain lines after an error often state the fix. Without an error, the lines before the last give its context.
    first = best if is_error else max(best - TAIL + 1, 0)
    last = next((index for index in range(best + 1, len(records)) if not _is_remark(records[index])), len(records))
    lines = [line for record in records[first:last] for line in record.lines][:MAX_SHOWN]
    # The best index for each distinct message. -1 excludes repetitions of the lines that are shown already.
    others = {_gist(line): -1 for line in lines}
    for index in ranked:
        is_notable = scores[index] >= NOTABLE or (
            _score(records[index]) > SCORES[Level.ERROR] and scores[index] > GENERAL
        )
        if is_notable and records[index].level is not Level.INFO and not first <= index < last:
            others.setdefault(_gist(records[index].lines[0]), index)
    chosen = sorted([index for index in others.values() if index >= 0][:MAX_OTHERS])
    is_final = is_error and _score(records[best]) - scores[best] <= PER_STEP * FINAL_STEPS
    other_lines = [line for index in chosen for line in records[index].lines[:2]]
    return KeyLines(lines, other_lines, is_error, records[best].place, is_final)


def complaints(log: Sequence[str]) -> list[str]:
    """Return the lines among the last few messages that report an error which the program does not call harmless."""
    return [line for record in records_of(log)[-TAIL:] if _score(record) > LAST_LINE for line in record.lines]


def _scores(records: Sequence[Record]) -> list[int]:
    """Return each message's score, lowered by what follows it in the log."""
    scores: list[int] = []
    steps = 0
    has_recovered = False
    for record in reversed(records):
        score = _score(record)
        text = _text(record.lines[:1])
        if not scores and not score and record.level is Level.NONE:
            score = LAST_LINE
        is_wrapped = record.is_superseded and max(scores, default=0) > GENERAL
        penalty = PER_STEP * min(steps, MAX_STEPS)
        if has_recovered:
            penalty += RECOVERED
        if is_wrapped:
            penalty += SUPERSEDED
        scores.append(score if score == GENERAL else score - penalty)
        if not score:
            steps += 1
            has_recovered = has_recovered or bool(_SUCCESS.search(text))
    return scores[::-1]


def _score(record: Record) -> int:
    """Score a message by itself. 0 is normal work."""
    head = _text(record.lines[:1])
    if head.startswith(("usage:", "options:", "flags:", "available commands:")):
        return USAGE
    is_severe = record.level >= Level.ERROR
    text = _text(record.lines) if is_severe or head.rstrip().endswith(":") else head
    is_specific = bool(_SPECIFIC.search(text))
    if not is_specific and _is_general(text):
        return GENERAL
    if not (is_severe or is_specific or _COMPLAINT.search(text)):
        return 0
    if record.level is not Level.FATAL and _HARMLESS.search(text):
        return 1
    if record.level is Level.INFO and not _COMPLAINT.search(text):
        return 0
    return SCORES[record.level] + (SPECIFIC if is_specific else 0)


def _is_general(text: str) -> bool:
    """Return whether a message announces a failure or a shutdown, and gives no reason after a colon."""
    found = _GENERAL.search(text)
    if not found:
        return False
    reason = re.split(r": |\berr(?:or)?=", text[found.end() :], maxsplit=1)[1:]
    has_reason = bool(reason) and len(reason[0].split()) > 1 and not _GENERAL.search(reason[0])
    return not has_reason and len(_PREFIX.sub("", text[: found.start()]).split()) <= 6


def _is_remark(record: Record) -> bool:
    return record.level is Level.NONE and _score(record) not in (GENERAL, USAGE)


def _text(lines: Sequence[str]) -> str:
    return " ".join(line[:MAX_LINE_LENGTH] for line in lines).lower()


def _gist(line: str) -> str:
    """Return what repetitions of a message have in common."""
    return re.sub(r"[\W\d]+", "", line[:MAX_LINE_LENGTH])[-60:]
