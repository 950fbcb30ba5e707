"""The patterns of `.gitignore` and `.dockerignore`. A path is the tuple of its names. Pure.

A rule is matched against one path, and not against its parents too, as pathspec would. Otherwise `!config/` in a nested
file would also bring back the `*.pem` in that directory.
"""

import fnmatch
import posixpath
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

Parts = tuple[str, ...]
ANY_DEPTH = "**"
CLASSES = {"alpha": "a-zA-Z", "digit": "0-9", "alnum": "a-zA-Z0-9", "lower": "a-z", "upper": "A-Z", "space": " \t"}


@dataclass(frozen=True, slots=True)
class Rule:
    """One line: an fnmatch pattern or `**` for each name of a path."""

    globs: Parts
    is_exception: bool
    is_for_directories: bool = False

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


class GitRules:
    """A `.gitignore` in a directory that is `depth` levels below the root of the repository."""

    def __init__(self, text: str, depth: int) -> None:
        self._rules = list(_git_rules(text))
        self._depth = depth
        # Most names match no rule, which one expression finds out far faster than a loop.
        self._names = re.compile("|".join(fnmatch.translate(rule.globs[-1]) for rule in self._rules))

    def decide(self, path: Parts, *, is_directory: bool) -> bool | None:
        """Return whether a path is ignored, or None if no rule matches it."""
        if not self._names.match(path[-1]):
            return None
        for rule in reversed(self._rules):
            applies = is_directory or not rule.is_for_directories
            if applies and fnmatch.fnmatchcase(path[-1], rule.globs[-1]) and rule.matches(path[self._depth :]):
                return not rule.is_exception
        return None


def is_ignored_by_git(files: Sequence[GitRules], path: Parts, *, is_directory: bool) -> bool:
    """Return whether a path is ignored by the files of its parents, of which the last takes precedence."""
    decisions = (rules.decide(path, is_directory=is_directory) for rules in reversed(files))
    return next((decision for decision in decisions if decision is not None), False)


def _git_rules(text: str) -> Iterator[Rule]:
    for line in text.splitlines():
        trimmed = re.sub(r"(?<!\\) +$", "", line)
        pattern = trimmed.removeprefix("!").removesuffix("/")
        if line.startswith("#") or not pattern.strip("/"):
            continue
        globs = _globs(pattern.removeprefix("/")) if "/" in pattern else (ANY_DEPTH, *_globs(pattern))
        yield Rule(globs, is_exception=line.startswith("!"), is_for_directories=trimmed.endswith("/"))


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
