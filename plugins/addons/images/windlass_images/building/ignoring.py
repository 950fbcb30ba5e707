"""The patterns of `.dockerignore`, and those of git for a machine without git. A path is the tuple of its names.

dulwich reads git's patterns. It matches one against a single path, as git does. pathspec also matches the parents, so
that `!config/` in a nested file would bring back the `*.pem` in that directory.
"""

import codecs
import fnmatch
import io
import os
import posixpath
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from dulwich.ignore import Pattern, read_ignore_patterns
from dulwich.wildmatch import MalformedPattern

Parts = tuple[str, ...]
ANY_DEPTH = "**"
MAX_IGNORE_BYTES = 100 << 20
"""Git skips a larger file."""
CLASSES = {"alpha": "a-zA-Z", "digit": "0-9", "alnum": "a-zA-Z0-9", "lower": "a-z", "upper": "A-Z", "space": " \t"}


class _GitPatterns:
    """A `.gitignore` in a directory that is `depth` levels below the root of the repository."""

    def __init__(self, file: Path, depth: int) -> None:
        is_read = file.is_file() and file.stat().st_size <= MAX_IGNORE_BYTES
        content = file.read_bytes() if is_read else b""
        self._depth = depth
        self._patterns: list[Pattern] = []
        for line in read_ignore_patterns(io.BytesIO(content.removeprefix(codecs.BOM_UTF8))):
            with suppress(MalformedPattern):  # in git, it matches nothing
                # Git reads `***` as `**`, and `\/` as `/`. dulwich would leave out too little.
                self._patterns.append(Pattern(re.sub(rb"(\\[^/])|(\*\*)\*+|\\(/)(?!$)", rb"\1\2\3", line)))

    def decide(self, path: Parts, *, is_directory: bool) -> bool | None:
        """Return whether a path is ignored, or None if no rule matches it."""
        name = os.fsencode("/".join(path[self._depth :]))
        return next((found.is_exclude for found in reversed(self._patterns) if found.matches(name, is_directory)), None)


class IgnoreFiles:
    """The ignore files that git reads by default for the work tree at `top`. The calls block."""

    def __init__(self, top: Path, global_file: Path) -> None:
        self._top = top
        self._outer = [_GitPatterns(global_file, 0), _GitPatterns(top / ".git/info/exclude", 0)]
        self._by_directory: dict[Parts, list[_GitPatterns]] = {}

    def is_ignored(self, path: Path) -> bool:
        """Return whether a path, or a directory above it, is ignored."""
        parts = path.relative_to(self._top).parts
        if any(self._matches(parts[:depth], is_directory=True) for depth in range(1, len(parts))):
            return True
        return self._matches(parts, is_directory=path.is_dir() and not path.is_symlink())

    def _matches(self, path: Parts, *, is_directory: bool) -> bool:
        decisions = (file.decide(path, is_directory=is_directory) for file in reversed(self._files(path[:-1])))
        return next((decision for decision in decisions if decision is not None), False)

    def _files(self, directory: Parts) -> list[_GitPatterns]:
        """Return the files that apply in a directory, of which the last takes precedence."""
        if directory not in self._by_directory:
            outer = self._files(directory[:-1]) if directory else self._outer
            own = self._top.joinpath(*directory, ".gitignore")
            self._by_directory[directory] = outer if own.is_symlink() else [*outer, _GitPatterns(own, len(directory))]
        return self._by_directory[directory]


@dataclass(frozen=True, slots=True)
class Rule:
    """One line of a `.dockerignore`: an fnmatch pattern or `**` for each name of a path."""

    globs: Parts
    is_exception: bool

    def matches(self, path: Parts) -> bool:
        """Return whether the rule matches the whole path."""
        return len(self.globs) in self._positions(path)

    def may_match_below(self, path: Parts) -> bool:
        """Return whether the rule can match something in a directory."""
        return any(position < len(self.globs) for position in self._positions(path))

    def _positions(self, path: Parts) -> set[int]:
        """Return how many globs the path can use up. Unlike backtracking, this is fast for any number of `**`."""
        positions = self._skipping({0})
        for name in path:
            reached = set()
            for position in positions - {len(self.globs)}:
                if self.globs[position] == ANY_DEPTH:
                    reached.add(position)
                elif fnmatch.fnmatchcase(name, self.globs[position]):
                    reached.add(position + 1)
            positions = self._skipping(reached)
        return positions

    def _skipping(self, positions: set[int]) -> set[int]:
        """Add the positions behind each `**`, which may match nothing."""
        for position, glob in enumerate(self.globs):
            if glob == ANY_DEPTH and position in positions:
                positions.add(position + 1)
        return positions


class DockerRules:
    """A `.dockerignore`. Its rules start at the project's root, and an exception works inside an ignored directory."""

    def __init__(self, text: str) -> None:
        self._rules = list(_docker_rules(text))

    def is_ignored(self, path: Parts) -> bool:
        """Return whether a path is ignored."""
        return next((not rule.is_exception for rule in reversed(self._rules) if rule.matches(path)), False)

    def has_exception_below(self, path: Parts) -> bool:
        """Return whether something in an ignored directory may be included."""
        return any(rule.is_exception and rule.may_match_below(path) for rule in self._rules)


def _docker_rules(text: str) -> Iterator[Rule]:
    for line in text.splitlines():
        pattern = line.strip().removeprefix("!").strip()
        if line.startswith("#") or not pattern:
            continue
        # Docker reads `**.key` as `**/*.key`.
        cleaned = re.sub(r"(^|/)\*\*(?=[^/])", r"\1**/*", posixpath.normpath(pattern).lstrip("/"))
        yield Rule((*_globs(cleaned), ANY_DEPTH), is_exception=line.strip().startswith("!"))


def _globs(pattern: str) -> Parts:
    """Translate a pattern to fnmatch, which has no backslash, no `[^` and no named classes."""
    pattern = re.sub(r"\[:(\w+):\]", lambda found: CLASSES.get(found[1], found[0]), pattern)
    pattern = re.sub(r"\\(.)|\[\^", lambda found: _literal(found[1]) if found[1] else "[!", pattern)
    globs = tuple(pattern.split("/"))
    # `build/**` matches what is inside `build`, but not the directory itself.
    return (*globs, "*") if globs[-1] == ANY_DEPTH else globs


def _literal(character: str) -> str:
    return f"[{character}]" if character in "*?[" else character
