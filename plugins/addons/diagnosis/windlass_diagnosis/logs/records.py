"""Splits a log into messages, each with its level and its further lines, and without stack frames. Pure."""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import IntEnum

import orjson

from windlass_diagnosis.wording import MAX_LINE_LENGTH

MAX_LINES = 9


class Level(IntEnum):
    """The severity that a message states."""

    INFO = 0
    NONE = 1
    WARNING = 2
    ERROR = 3
    FATAL = 4


_WORDS = {
    Level.INFO: "trace trce debug dbg dbug verbose info inf information notice note log system i d 10 20 30",
    Level.WARNING: "warn wrn warning deprecated w 40",
    Level.ERROR: "error err eror fail severe e 50",
    Level.FATAL: "fatal fata ftl panic emerg emergency alert crit critical f 60",
}
_LEVELS = {word: level for level, words in _WORDS.items() for word in words.split()}
_NAMES = "|".join(word for word in _LEVELS if len(word) > 2)
_LEVEL = re.compile(
    rf"^(?P<klog>[IWEF])\d{{4}} |(?i:\b(?:level|lvl|severity)=\"?(?P<key>{_NAMES})\b|[\[<(:](?P<tag>{_NAMES}) ?[\]>)]"
    rf"|(?:^|: |\t|PHP |npm |\d[Z\]]? +)(?P<label>{_NAMES})(?: error)?(?:[:!\t]| {{2}}|(?<=npm error) ))"
    rf"|(?<![\w/=-])(?P<capitals>{_NAMES.upper()})(?![\w=])|^\d+:[MCSX] .{{20,26}} (?P<redis>[*.-]) "
)
_EXCEPTION = re.compile(
    r"(?:Caused by: |Exception in thread \S.{0,60}\" |Unhandled exception\. |Uncaught |[\w.$\\:]{0,120}?)"
    r"(?:[\w.$]{0,120}\w(?:Error|Exception)|\w\.(?:errors?|exc|exceptions)\.[A-Z]\w+)(?: ?[\[(][\w.]+[\])])?(?::|$)"
    r"|Caused by: |thread '.{0,80} panicked at |\S+:\d+:in [`'].*\([A-Z][\w:]+\)$"
)
_FRAME = re.compile(
    r"\s+(?:at |File \"|from \S+:\d|\.\.\. \d+ |/\S+:\d+|\d+: +(?:0x|\S*::|rust_|_)|thrown in |throw |--- End of)"
    r"|[\s^~*=_{}\[\],-]*$|#\d+ |goroutine \d|created by |\[signal |(?:[\w./*()\[\]-]{1,200}\.\w+|panic)\(.{0,200}\)$"
    r"|(?i:stack ?(?:back)?trace:$)|Node\.js v\d|note: run with `RUST|\S+:\d+(?::in [`'][^']*')?$|Traceback \(most"
    r"|\d+: 0x|-+ Native stack trace|(?:main|runtime)\.main$|\s+\w+: undefined,?$"
)
_CHAINED = re.compile(r"During handling of the above|The above exception was|Caused by: |Next [\w\\]+: ")
_DETAIL = re.compile(r"\s|- |(?:.{0,60} )?(?:DETAIL|HINT|[Hh]int|[Dd]etail):|Caused by:$|Reason: (?!Worker)|Action:$")
_ESCAPE = re.compile(r"\x1b(?:\[[0-?]{0,40}[@-~]|\][^\x07\x1b]{0,300}(?:\x07|\x1b\\))")
_LEVEL_KEYS = ("level", "severity", "lvl", "levelname", "log.level", "loglevel", "@l", "s", "level_name")
_CONTEXT_KEY = re.compile(
    r"(?:^|[._@])(?:t|ts|time|timestamp|asctime|\$date|caller|logger|logger_name|thread|thread_name|pid|hostname|v|id"
    r"|version|c|ctx|level_value)$"
)
_MESSAGE_KEY = re.compile(r"(?:^|[._@])(?:msg|message|m|mt|event|err|error|errmsg|exception|reason|cause|x)$")


@dataclass
class Record:
    """One message. `is_superseded` marks an exception that a later part of the same trace wraps or explains."""

    lines: list[str]
    level: Level
    is_superseded: bool = False
    place: str = ""
    """The last frame of a Python traceback with its code, without which many exceptions say little."""


def records_of(log: Sequence[str]) -> list[Record]:
    """Return the messages of a log. Their lines are not cut, so that a credential at the cut is still recognized."""
    records: list[Record] = []
    is_traceback = False
    place = ""
    for full_line, json_level in (item for line in log for item in _unpacked(_ESCAPE.sub("", line))):
        line = full_line[:MAX_LINE_LENGTH]
        if _CHAINED.match(line):
            _supersede_last_complaint(records)
        is_indented = line[:1].isspace()
        if _FRAME.match(line) or (is_traceback and is_indented) or line.startswith(("During handling", "The above ")):
            is_code = is_traceback and bool(line.strip(" ^~"))
            if line.startswith('  File "'):
                place = full_line
            elif is_code and is_indented:
                place = f"{place}: {full_line.strip()}"
            is_traceback = line.startswith(("Traceback (", '  File "')) or (is_traceback and (is_indented or not line))
            continue
        if is_traceback:  # the first line after the frames is the exception
            records.append(Record([full_line], Level.FATAL, place=place))
        elif json_level is not None:
            records.append(Record([full_line], json_level))
        else:
            _add_plain_line(records, full_line)
        is_traceback = False
    return records


def _supersede_last_complaint(records: Sequence[Record]) -> None:
    for record in reversed(records):
        if record.level > Level.NONE:
            record.is_superseded = True
            return


def _add_plain_line(records: list[Record], full_line: str) -> None:
    """Start a new message with a line, or add it to the last one."""
    line = full_line[:MAX_LINE_LENGTH]
    level = _level(line)
    if not records or not _continues(records[-1], line, level):
        records.append(Record([full_line], level))
    elif len(records[-1].lines) < MAX_LINES:
        records[-1].lines.append(full_line)


def _continues(record: Record, line: str, level: Level) -> bool:
    is_announced = record.lines[-1].rstrip().endswith(":") and level is Level.NONE
    is_own = level >= Level.ERROR > record.level  # as with Spring, whose lines may all be indented
    return is_announced or (bool(_DETAIL.match(line)) and not is_own)


def _level(line: str) -> Level:
    if _EXCEPTION.match(line):
        return Level.FATAL
    found = _LEVEL.search(line[:120])
    return _LEVELS.get(found[found.lastgroup or 0].lower(), Level.INFO) if found else Level.NONE


def _unpacked(line: str) -> Iterator[tuple[str, Level | None]]:
    """Yield a line, or for JSON its message with the level, and then the lines of the stack trace in it."""
    fields: dict[str, str] = {}
    with suppress(orjson.JSONDecodeError):
        fields = dict(_fields(orjson.loads(line))) if line.startswith('{"') else {}
    if not fields:
        yield line, None
        return
    name = next((fields[key] for key in _LEVEL_KEYS if key in fields), "")
    fields = {key: text for key, text in fields.items() if key not in _LEVEL_KEYS and not _CONTEXT_KEY.search(key)}
    traces = [fields.pop(key) for key in list(fields) if "\n" in fields[key].strip()]
    message = ": ".join(dict.fromkeys(text.strip() for key, text in fields.items() if _MESSAGE_KEY.search(key)))
    details = " ".join(f"{key}={text}" for key, text in fields.items() if not _MESSAGE_KEY.search(key))
    level = _LEVELS.get(name.lower())
    if message or details:
        prefix = "" if level is None else f"{level.name}:"
        suffix = f"({details})" if details else ""
        yield " ".join(filter(None, [prefix, message, suffix])), level
    is_severe = level is None or level >= Level.ERROR
    trace_level = None if is_severe else Level.INFO
    for trace in traces:
        for trace_line in trace.split("\n")[-100:]:
            yield trace_line, trace_level


def _fields(value: object, path: str = "", depth: int = 0) -> Iterator[tuple[str, str]]:
    if isinstance(value, dict) and depth < 3:
        for key, item in list(value.items())[:30]:
            yield from _fields(item, f"{path}.{key.lower()}".lstrip("."), depth + 1)
    elif isinstance(value, str | int | float):
        yield path, str(value)
