"""Asks Git what it ignores, so that the global ignore file and the rules of worktrees and submodules count.

The calls block. Git runs no program of a repository's configuration here, so the repository's owner does not matter.
"""

import os
import pwd
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, suppress
from functools import cached_property
from pathlib import Path
from typing import IO, Protocol, cast

from windlass_images.building.errors import BuildError, Report
from windlass_images.building.ignoring import IgnoreFiles

GIT_SECONDS = 60
RESPONSE_FIELDS = 4
"""`check-ignore` responds with the file of the matching rule, its line, its pattern and the path."""


class Ignoring(Protocol):
    """The rules of one work tree, for one user."""

    def is_ignored(self, path: Path) -> bool:
        """Return whether a path in the work tree is left out. Raises BuildError."""


class GitRules:
    """Opens the rules of work trees. Their processes and files last until `stack` is closed."""

    def __init__(self, stack: ExitStack, report: Report) -> None:
        self._stack = stack
        self._report = report

    def around(self, root: Path) -> list[Ignoring]:
        """Return the rules for a project, which may be anywhere in a repository, or in none."""
        top = next((directory for directory in (root, *root.parents) if is_work_tree(directory)), root)
        rules = self.of(top)
        if top == root or not any(one.is_ignored(root) for one in rules):
            return rules
        self._report(f"warning: the repository {top} ignores {root}, so only the project's own ignore files apply")
        return self.of(root)

    def of(self, top: Path) -> list[Ignoring]:
        """Return the rules of the work tree that starts at `top`."""
        if not shutil.which("git"):
            return [IgnoreFiles(top, _default_ignore_file(environment)) for environment in _environments()]
        rules: list[Ignoring] = []
        for environment in _environments():
            git = _Git(top, self._git_directory(top, environment), environment)
            self._stack.callback(git.close)
            rules.append(git)
        return rules

    def _git_directory(self, top: Path, environment: Mapping[str, str]) -> Path:
        """Return a work tree's `.git`, or an empty repository through which Git reads the other ignore files."""
        if is_work_tree(top):
            try:
                _Git(top, top / ".git", environment).output("rev-parse", "--git-dir")
            except BuildError as error:
                self._report(f"warning: {error}; only .gitignore files and the global ignore file apply")
            else:
                return top / ".git"
        empty = Path(self._stack.enter_context(tempfile.TemporaryDirectory()))
        (empty / "objects").mkdir()
        (empty / "refs").mkdir()
        (empty / "HEAD").write_text("ref: refs/heads/main\n")
        return empty


def is_work_tree(directory: Path) -> bool:
    """Return whether a directory is the top of a repository, a linked worktree or a submodule."""
    return os.path.exists(directory / ".git")  # noqa: PTH110 - pathlib raises for a directory that cannot be read


def _environments() -> Iterator[dict[str, str]]:
    """Yield Git's variables for the current user, and for the user who ran sudo."""
    # Inside a hook, variables such as GIT_INDEX_FILE describe another repository.
    own = {name: value for name, value in os.environ.items() if name.startswith("GIT_CONFIG") or name[:4] != "GIT_"}
    own["GIT_ALLOW_PROTOCOL"] = ""  # a partial clone fetches nothing
    yield own
    with suppress(KeyError, ValueError):
        home = pwd.getpwuid(int(own["SUDO_UID"])).pw_dir
        if home != own.get("HOME"):
            yield own | {"HOME": home, "XDG_CONFIG_HOME": ""}


def _default_ignore_file(environment: Mapping[str, str]) -> Path:
    config = environment.get("XDG_CONFIG_HOME") or Path(environment.get("HOME", "/"), ".config")
    return Path(config, "git/ignore")


class _Git:
    """Implements Ignoring with one `git check-ignore`."""

    def __init__(self, top: Path, git_directory: Path, environment: Mapping[str, str]) -> None:
        self._top = top
        self._environment = environment
        self._command = ["git", f"--git-dir={git_directory}", f"--work-tree={top}", "-c", "core.fsmonitor="]
        self._stack = ExitStack()

    def close(self) -> None:
        with suppress(BrokenPipeError):
            self._stack.close()

    def is_ignored(self, path: Path) -> bool:
        name = path.relative_to(self._top)
        source, _, pattern, _ = self._query(name)
        if not pattern or pattern.startswith(b"!"):
            return False
        is_of_project = not os.path.isabs(source) and os.path.basename(source) == b".gitignore"  # noqa: PTH117, PTH119
        # A commit gives the same image to everybody, whatever their personal rules match in it.
        return is_of_project or not self._is_tracked(name)

    def output(self, *arguments: str) -> bytes:
        try:
            done = subprocess.run(  # noqa: S603 - no shell
                [*self._command, *arguments],
                cwd=self._top,
                env=self._environment,
                capture_output=True,
                timeout=GIT_SECONDS,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise self._failure(str(error)) from error
        if done.returncode:
            raise self._failure(os.fsdecode(done.stderr))
        return done.stdout

    def _is_tracked(self, name: Path) -> bool:
        """Return whether a path is tracked, has tracked files, or is in a submodule, whose own rules decide."""
        return name in self._tracked_directories or not self._tracked.isdisjoint((name, *name.parents))

    @cached_property
    def _tracked(self) -> set[Path]:
        return {Path(name) for name in os.fsdecode(self.output("ls-files", "-z")).split("\0") if name}

    @cached_property
    def _tracked_directories(self) -> set[Path]:
        return {parent for name in self._tracked for parent in name.parents}

    def _query(self, name: Path) -> list[bytes]:
        requests = cast("IO[bytes]", self._process.stdin)
        responses = cast("IO[bytes]", self._process.stdout)
        with suppress(BrokenPipeError):  # reported below
            requests.write(b"./" + os.fsencode(name) + b"\0")  # a leading colon would start a pathspec's options
            requests.flush()
        response = b""
        while response.count(b"\0") < RESPONSE_FIELDS:
            part = os.read(responses.fileno(), 1 << 16)
            if not part:
                self._errors.seek(0)
                raise self._failure(os.fsdecode(self._errors.read()))
            response += part
        return response.split(b"\0")[:RESPONSE_FIELDS]

    @cached_property
    def _errors(self) -> IO[bytes]:
        """Git's warnings would fill a pipe."""
        return self._stack.enter_context(tempfile.TemporaryFile())

    @cached_property
    def _process(self) -> subprocess.Popen[bytes]:
        arguments = ["check-ignore", "--no-index", "--stdin", "-z", "--verbose", "--non-matching"]
        process = subprocess.Popen(  # noqa: S603 - no shell
            [*self._command, *arguments],
            cwd=self._top,
            env=self._environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
        )
        return self._stack.enter_context(process)

    def _failure(self, output: str) -> BuildError:
        cause = output.strip().rpartition("\n")[2]
        return BuildError(f"git cannot report what it ignores in {self._top}: {cause}")
