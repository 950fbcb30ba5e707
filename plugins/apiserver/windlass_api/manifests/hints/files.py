"""Hints for a file that cannot be read as manifests: it belongs to another tool, or its YAML is invalid."""

import re
import shlex
from collections.abc import Iterable
from pathlib import PurePosixPath

from windlass.config.text import paste_hint
from windlass_api.manifests.hints.spelling import nearest

_KUSTOMIZATION = re.compile(r"^(kind: *Kustomization *$|(resources|bases):)", re.MULTILINE)
_CHART = re.compile(r"\{\{-? *(\.Values|\.Release|\.Chart|include |define )|^appVersion:", re.MULTILINE)
_COMPOSE = re.compile(r"^services:", re.MULTILINE)
_PLACE = re.compile(r"line (\d+) column (\d+): invalid YAML: (.*?(?: that starts on line (\d+)\)|$))")
_MISSING = re.compile(r": (apiVersion|kind|metadata\.name) is required$")
_VERSION = re.compile(r": apiVersion '(.*)' is not of the form")
_KEY = re.compile(r"^( *)([\w-]{4,12}) *:", re.MULTILINE)
_QUOTE_IT = "line {line}: put a value that starts with one of @ ` % * & ! | > in quotes"
_ALIGN = "line {line}: indent this line exactly as far as the others of its block, which starts on line {start}"
_SYNTAX = {
    # A part of libyaml's or our own message, and its hint. `start` is the line where the unfinished construct begins.
    "mapping values are not allowed": (
        "line {line}: indent this line less, or check that the line above has a colon and a space"
    ),
    "did not find expected key": _ALIGN,
    "did not find expected '-' indicator": _ALIGN,
    "did not find expected <document start>": "line {line}: indent this line as far as the first line of its document",
    "could not find expected ':'": (
        "line {start}: write `key: value` with a space after the colon; if it is text, indent it further"
    ),
    "sequence entries are not allowed": "line {line}: start the list on a new line",
    "escape character": "line {line}: double each backslash, or use single quotes",
    "hexdecimal number": "line {line}: double each backslash, or use single quotes",
    "quoted scalar": "line {start}: close the quote",
    "found unexpected ':'": "line {line}: put text that ends with a colon in quotes",
    "while parsing a flow": (
        "line {start}: close the bracket, separate the items with commas, and quote text with [ ] {{ }} or :"
    ),
    "a key must be a scalar": "line {line}: render the template first, or put a value that starts with {{ in quotes",
    **dict.fromkeys(("cannot start any token", "alias", "an anchor", "tag", "block scalar"), _QUOTE_IT),
}
MAX_SEARCHED = 1_000_000
MAX_MESSAGE = 2048
MAX_KEYS = 1000
"""Limits on the bytes, characters and keys that are examined, because any caller can send a file that fails."""


def file_hint(name: str, data: bytes, message: str, others: Iterable[str]) -> str:
    """Return the hint for a file that was rejected with a message, or ''. `others` are the request's file names."""
    text = data[:MAX_SEARCHED].decode(errors="replace").replace("\r\n", "\n")
    message = message[:MAX_MESSAGE]
    return _other_tool_hint(name, text, others) or _syntax_hint(text, message) or _header_hint(text, message)


def _other_tool_hint(name: str, text: str, others: Iterable[str]) -> str:
    file = PurePosixPath(name if name not in ("", "<stdin>") else "DIRECTORY/FILE")
    markers = [path for path in map(PurePosixPath, others) if file.is_relative_to(path.parent)]
    roots = {path.name.lower().partition(".")[0]: path.parent for path in markers}
    if "chart" in roots or _CHART.search(text):
        root = roots.get("chart") or (file.parent.parent if file.parent.name == "templates" else file.parent)
        what = "part of a Helm chart (if it has hooks or tests, use `helm install`)"
        return _converted(what, f"helm template NAME {_argument(root)}")
    if _COMPOSE.search(text):
        return (
            "this is a Compose file, which needs the plugin windlass-compose; "
            "`windlass plugins list` shows why it is not loaded"
        )
    if "kustomization" in roots or _KUSTOMIZATION.search(text):
        root = roots.get("kustomization") or file.parent
        return _converted("input for Kustomize", f"kubectl kustomize {_argument(root)}")
    return ""


def _converted(what: str, command: str) -> str:
    return f"this is {what}; turn it into manifests with `{command} | windlass apply -f -`"


def _argument(path: PurePosixPath) -> str:
    return shlex.quote(f"./{path}" if str(path).startswith("-") else str(path))


def _syntax_hint(text: str, message: str) -> str:
    found = _PLACE.search(message)
    if not found:
        return ""
    line = int(found[1])
    column = int(found[2])
    problem = found[3]
    start = found[4] or found[1]
    source = "".join(text.split("\n", line)[line - 1 : line])
    marker = re.search(r"^(<{7}|>{7}) ", text, re.MULTILINE)
    if marker:
        marker_line = text.count("\n", 0, marker.start()) + 1
        return f"line {marker_line}: resolve the merge conflict"
    if re.match(r"[- ]*\t", source):
        return f"line {line}: replace the tab with spaces"
    pasted = paste_hint(text, line)
    if pasted:
        return f"near line {line}: {pasted.removeprefix('; ')}"
    if "mapping values" in problem and ": " in source[: column - 1]:
        return f"line {line}: put a value that contains `: ` in quotes"
    if "expected key" in problem and source[: column - 1].rstrip().endswith(("'", '"')):
        return f"line {line}: text follows the closing quote; put the whole value in the other kind of quotes"
    return next((hint.format(line=line, start=start) for part, hint in _SYNTAX.items() if part in problem), "")


def _header_hint(text: str, message: str) -> str:
    version = _VERSION.search(message)
    if version:
        corrected = re.sub(r"[^a-z0-9./-]", "", version[1].lower()).strip("/")
        return f"write `apiVersion: {corrected}`" if corrected != version[1] and corrected else ""
    missing = _MISSING.search(message)
    if not missing:
        return ""
    for field in missing[1].split("."):
        max_indent = 4 if field == "name" else 0  # the other fields are at the top level
        for indent, key in _KEY.findall(text)[:MAX_KEYS]:
            if key != field and len(indent) <= max_indent and nearest(key, [field], cutoff=0.75):
                return f"`{key}` is spelled `{field}`"
    if missing[1] == "metadata.name":
        return "write `name:` on its own line under `metadata:`, indented by two spaces"
    return "every object starts with `apiVersion:` and `kind:`, both without indentation"
