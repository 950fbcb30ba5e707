"""Hides the values of a pod's Secrets, and their parts, such as the host and the password in a URL. Pure.

Without permission to read the Secrets, nobody can tell which words of a log come from one. The log is then left out, and a
word from it is shown only if the spec or a ConfigMap has it too.
"""

import re
from collections.abc import Iterator, Sequence
from urllib.parse import quote, quote_plus, unquote, unquote_plus

from windlass_diagnosis.causes.settings import Settings, sources_of
from windlass_diagnosis.wording import MAX_LINE_LENGTH

HIDDEN = "<hidden>"
MAX_SECRET_LENGTH = 128 * 1024
"""With more than this in a pod's Secrets, the search would block the server, so they count as unreadable."""
SHORT, PREFIX = 8, 24
"""A short value counts only as a whole word. A long one is found by its beginning, because a log may cut it."""
_NAMED = re.compile(r'"([^"]*)"|(?<=port )(\d+)')
_ASSIGNED = re.compile(r"""[=:] ?["']?([^\s"',;&]+)""")
_HOST_AND_PORT = re.compile(r"(?<![\w.-])([\w.-]{1,250}):\d{2,5}")
_URL = re.compile(r"://([^\s\"']+)")
_HOST = re.compile(r"([a-z][\w-]{0,62})(?:\.[\w.-]{1,250})?(?::\d{1,5})?")


class Redactor:
    """Rewrites text about one container."""

    def __init__(self, settings: Settings) -> None:
        secrets = [source for source in sources_of(settings.pod) if source.kind == "Secret"]
        values = [text for source in secrets for text in (settings.data.get(source) or {}).values()]
        is_too_long = sum(map(len, values)) > MAX_SECRET_LENGTH
        self.has_unchecked_secrets = is_too_long or any(source not in settings.data for source in secrets)
        self._settings = settings
        searched = [] if is_too_long else values
        self._values = [value.lower() for value in searched]
        self._parts = {part for value in searched for part in _parts(value)}
        for value in settings.variables.values():
            if value.text and (value.source is None or value.source.kind != "Secret"):
                self._parts.discard(value.text.lower())  # the spec shows it

    def log(self, lines: Sequence[str]) -> list[str]:
        """Return lines of the log as evidence."""
        if self.has_unchecked_secrets and lines:
            return ["its log is not shown, because it may quote a Secret that cannot be checked"]
        return [f"log: {self.text(line)}" for line in lines]

    def text(self, text: str) -> str:
        """Hide the values in a line that the container or its runtime wrote."""
        shown = text[: MAX_LINE_LENGTH + PREFIX]
        lower = "".join(char.lower()[0] for char in shown)  # of the same length
        spans = sorted(span for part in self._parts if part[:PREFIX] in lower for span in _spans(part, lower))
        pieces, position = [], 0
        for start, end in spans:
            if start >= position:
                pieces += [shown[position:start], HIDDEN]
            position = max(position, end)
        rest = shown[position:MAX_LINE_LENGTH]
        return "".join(pieces) + rest + ("..." if len(text) > max(position, MAX_LINE_LENGTH) else "")

    def sentence(self, text: str) -> str:
        """Hide the values among the quoted names and the ports in a sentence of the diagnosis."""
        return _NAMED.sub(lambda found: self._name(found[2]) if found[2] else f'"{self._name(found[1])}"', text)

    def _name(self, name: str) -> str:
        is_logged = self.has_unchecked_secrets and any(name in line for line in self._settings.log)
        is_within = len(name) > 1 and any(
            name.lower() in value and any(_spans(name.lower(), value)) for value in self._values
        )
        return HIDDEN if (is_logged or is_within) and not self._is_public(name) else self.text(name)

    def _is_public(self, name: str) -> bool:
        config_maps = [data for source, data in self._settings.data.items() if source.kind == "ConfigMap"]
        return name in str([self._settings.pod["spec"], config_maps])


def _parts(value: str) -> set[str]:
    """Return what to hide of a value, in lower case."""
    lines = [line.strip() for line in value.splitlines()]
    parts = {value.strip(), *lines, *_ASSIGNED.findall(value), *_HOST_AND_PORT.findall(value)}
    parts.update(words[1].strip(";'\"") for words in map(str.split, lines) if len(words) == 2)  # `requirepass x`
    for rest in _URL.findall(value):
        parts.update(re.split(r"[:@/?&=,]", rest))
    # A program decodes the password in a URL, and encodes one to build a URL.
    parts |= {decode(part) for part in parts for decode in (unquote, unquote_plus)}
    parts = {form.lower() for part in parts for form in (part, quote(part, safe=""), quote_plus(part))}
    for host in filter(None, map(_HOST.fullmatch, list(parts))):
        parts |= {host[1], host[0].partition(":")[0]}  # the name of its Service, and the host without the port
    return {part for part in parts if len(part) > 1}


def _spans(part: str, text: str) -> Iterator[tuple[int, int]]:
    start = text.find(part[:PREFIX])
    while start >= 0:
        end = start + len(part)
        is_word = not text[start - 1 : start].isalnum() and not text[end : end + 1].isalnum()
        if is_word or len(part) >= SHORT:
            yield start, end
        start = text.find(part[:PREFIX], start + 1)
