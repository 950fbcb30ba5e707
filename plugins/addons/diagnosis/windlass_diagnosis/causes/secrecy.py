"""Hides the credentials in a pod's Secrets. Pure.

A diagnosis gets pasted into chats and sent as a notification, so even a caller who may read the Secrets is shown no
password. The hosts, ports and user names in them stay, since they are often the answer. Every other value counts as a
credential, except in a Secret that a manifest format has generated for ordinary settings. There the name or the look of
a value must show that it is one.

Without permission to read the Secrets, nobody can tell which words of a log come from one. What the container wrote is
then left out, and a name in a cause is shown only if the spec, a ConfigMap or a Service has it too.
"""

import json
import re
from collections.abc import Collection, Iterator, Sequence
from urllib.parse import quote, quote_plus, unquote, unquote_plus

from windlass_diagnosis.causes.settings import Settings, sources_of
from windlass_diagnosis.wording import MAX_LINE_LENGTH

HIDDEN = "<hidden>"
WITHHELD = "what it wrote is not shown, because that may quote a Secret that cannot be checked"
MAX_SECRET_LENGTH = 128 * 1024
"""With more than this in a pod's Secrets, the search would block the server, so they count as unreadable."""
SHORT = 8
PREFIX = 24
"""A short value counts only as a whole word. A long one is found by its beginning, because a log may cut it."""
COMMON_WORDS = frozenset({"password", "pass", "secret", "root", "admin", "user", "test", "token", "key", "example"})
_SENSITIVE = re.compile(
    r"pass|pwd|pw$|secret|token|key(?!cloak|space)|credential|private|salt|auth|sign|hook|cookie|licen"
)
_PLAIN = re.compile(
    r"(?:host(?:name)?s?|port|addr(?:ess)?|server|domain|user(?:name)?|name|db|database|schema|region|bucket|level|mode"
    r"|method|enabled?|_file|_dir|_path)$"
)
_NO_VALUE = re.compile(r"true|false|yes|no|on|off|none|null|", re.IGNORECASE)
_RANDOM = re.compile(r"(?<![\w+=-])(?=[\w+=-]{0,200}?\d[a-zA-Z]{1,9}\d)(?=[\w+=-]{0,200}?[a-zA-Z0-9]{12})[\w+=-]{16,}")
_ASSIGNED = re.compile(r"""(?<![\w.-])([\w.-]{1,80})["']? ?[=:] ?(?:"([^"\n]*)"|'([^'\n]*)'|(?!//)([^\s"',;&]+))""")
_URL = re.compile(r"""(?:://|^(?=[\w.-]{1,80}:[^\s/]\S{0,300}@))(?:([^\s"']{0,500})@)?[^\s"'/?]*([^\s"'?]*)""")
_AS_PASSWORD = re.compile(r"""(?:pass\w{0,6}|pwd|secret|token|key)["']?(?: ?[=:] ?["']?| ["'])$|://[^\s/:]*:$| -p$""")
_NAMED = re.compile(r'"([^"]*)"|(?<=port )(\d+)')


class Redactor:
    """Rewrites text about one container."""

    def __init__(self, settings: Settings) -> None:
        secrets = [source for source in sources_of(settings.pod) if source.kind == "Secret"]
        items = [(source, *item) for source in secrets for item in (settings.data.get(source) or {}).items()]
        is_too_long = sum(len(value) for *_, value in items) > MAX_SECRET_LENGTH
        self.has_unchecked_secrets = is_too_long or any(source not in settings.data for source in secrets)
        config_maps = [data for source, data in settings.data.items() if source.kind == "ConfigMap"]
        self._public = str(
            [settings.pod["metadata"].get("name"), settings.pod["spec"], config_maps, settings.public]
        ).lower()
        self._parts: set[str] = set()  # the texts to hide
        self._names = set(COMMON_WORDS)  # harmless words, which are hidden only where they stand as a password
        if is_too_long:
            return
        variables = {value.text: name for name, value in settings.variables.items()}
        for source, key, value in items:
            is_setting = source.name in settings.plain_secrets and (value in variables or len(value.split()) > 1)
            name = variables.get(value, key) if key.startswith("variable-") else key
            found = set(_credentials(name.lower(), value, is_strict=not is_setting))
            self._parts |= _forms(found)
            if not found:
                self._names.add(value.lower())

    def lines(self, label: str, lines: Sequence[str], *, is_safe: bool = False) -> list[str]:
        """Return lines that the container wrote as evidence."""
        if self.has_unchecked_secrets and lines and not is_safe:
            return [WITHHELD]
        return [f"{label}: {self.text(line.strip())}" for line in lines]

    def text(self, text: str) -> str:
        """Hide the credentials in a line that the container or its runtime wrote."""
        shown = text[: MAX_LINE_LENGTH + PREFIX]
        lower = "".join(char.lower()[0] for char in shown)  # of the same length
        spans = sorted(span for part in self._parts if part[:PREFIX] in lower for span in self._hidden(part, lower))
        pieces = []
        position = 0
        for start, end in spans:
            if start >= position:
                pieces += [shown[position:start], HIDDEN]
            position = max(position, end)
        rest = shown[position:MAX_LINE_LENGTH]
        return "".join(pieces) + rest + ("..." if len(text) > max(position, MAX_LINE_LENGTH) else "")

    def sentence(self, text: str) -> str:
        """Hide the credentials among the quoted names and the ports in a sentence of the diagnosis."""
        return _NAMED.sub(lambda found: self._name(found[2]) if found[2] else f'"{self._name(found[1])}"', text)

    def _hidden(self, part: str, text: str) -> list[tuple[int, int]]:
        """Return the spans of a text in which a credential must be hidden.

        Hiding a password such as `postgres` where it is a name would both spoil the line and reveal the password.
        """
        is_name = part in self._names or (part.isalnum() and self._is_public(part))
        return [span for span in _spans(part, text) if not is_name or _AS_PASSWORD.search(text[: span[0]][-80:])]

    def _name(self, name: str) -> str:
        lower = name.lower()
        if self._is_public(lower) or lower in self._names:
            return self.text(name)
        is_fragment = len(name) > 1 and any(any(_spans(lower, part)) for part in self._parts)
        return HIDDEN if self.has_unchecked_secrets or is_fragment else self.text(name)

    def _is_public(self, name: str) -> bool:
        return bool(re.search(rf"(?<![a-z0-9]){re.escape(name)}(?![a-z0-9])", self._public))


def _credentials(key: str, value: str, *, is_strict: bool) -> Iterator[str]:
    """Yield what to hide of a value. With `is_strict`, that is everything which is not known to be harmless."""
    lines = [line.strip() for line in value.splitlines()]
    is_plain = _PLAIN.search(key)
    is_sensitive = _SENSITIVE.search(key) and not is_plain
    is_address = re.fullmatch(r"[\w+:]{2,30}://\S+", value.strip())
    if (is_sensitive or (is_strict and not is_plain)) and not is_address and not _NO_VALUE.fullmatch(value):
        yield from (value.strip(), *lines)
    for user_info, path in _URL.findall(value):
        _, colon, password = user_info.partition(":")
        if not colon and len(user_info) > SHORT * 2:  # a long user name without a password may be a token
            password = user_info
        yield from (password, *re.split(r"[#/?@]", password))  # a parser cuts it at these, and quotes the piece
        yield from (step for step in path.split("/") if is_sensitive and len(step) >= SHORT)
    pairs = [(name, "".join(forms)) for name, *forms in _ASSIGNED.findall(value)]
    for words in map(str.split, lines):
        if len(words) == 2:  # as in `requirepass x`
            pairs += [(words[0], words[1].strip(";'\""))]
    for name, assigned in pairs:
        is_unknown = is_strict and not is_plain and not is_address and "://" not in assigned
        is_named = _SENSITIVE.search(name.lower()) or is_unknown
        if is_named and not _PLAIN.search(name.lower()) and not _NO_VALUE.fullmatch(assigned):
            yield assigned
    if not is_plain:
        yield from _RANDOM.findall(value)


def _forms(parts: Collection[str]) -> set[str]:
    """Return values in lower case, as a program may write them: decoded from a URL, encoded for one, or escaped."""
    decoded = {form for part in parts for form in (part, unquote(part), unquote_plus(part))}
    forms = {
        form for part in decoded for form in (part, quote(part, safe=""), quote_plus(part), json.dumps(part)[1:-1])
    }
    return {form.lower() for form in forms if len(form) > 1}


def _spans(part: str, text: str) -> Iterator[tuple[int, int]]:
    start = text.find(part[:PREFIX])
    while start >= 0:
        end = start + len(part)
        is_word = not text[start - 1 : start].isalnum() and not text[end : end + 1].isalnum()
        if is_word or len(part) >= SHORT:
            yield start, end
        start = text.find(part[:PREFIX], start + 1)
