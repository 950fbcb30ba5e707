"""The patterns of `.gitignore` and `.dockerignore`. A path is the tuple of its names. Pure.

dulwich reads git's patterns. It matches one against a single path, as git does. pathspec also matches the parents, so
that `!config/` in a nested file would bring back the `*.pem` in that directory.
"""

import codecs
import fnmatch
import io
import os
import posixpath
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from dulwich.ignore import Pattern, read_ignore_patterns
from dulwich.wildmatch import MalformedPattern

Parts = tuple[str, ...]
ANY_DEPTH = "**"
CLASSES = {"alpha": "a-zA-Z", "digit": "0-9", "alnum": "a-zA-Z0-9", "lower": "a-z", "upper": "A-Z", "space": " \t"}


class GitRules:
    """A `.gitignore` in a directory that is `depth` levels below the root of the repository."""

    def __init__(self, content: bytes, depth: int) -> None:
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


def is_ignored_by_git(files: Sequence[GitRules], path: Parts, *, is_directory: bool) -> bool:
    """Return whether a path is ignored by the files of its parents, of which the last takes precedence."""
    decisions = (rules.decide(path, is_directory=is_directory) for rules in reversed(files))
    return next((decision for decision in decisions if decision is not None), False)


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
