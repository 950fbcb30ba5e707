"""Selects the files of a project that belong in its image. The calls block."""

import codecs
import os
import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from windlass.documents import EncodingError, decode_text
from windlass_images.building.errors import BuildError, Report
from windlass_images.building.ignoring import DockerRules, Parts
from windlass_images.building.layers import Directory, Link, Member
from windlass_images.building.repositories import GitRules, Ignoring, is_work_tree

MAX_FILES = 200_000
MAX_BYTES = 2 << 30
MAX_DEPTH = 200
"""Nodes reject a layer with more than 256 levels."""
MAX_TEXT_BYTES = 32 << 20
"""The limit of an ignore file, a pyproject.toml or a lock file."""
CREDENTIALS = r"\.env(rc|[._~-].*)?|.*\.env|[._]netrc|\.pypirc|pip\.(conf|ini)|(uv|pdm|poetry)\.toml|\.git-credentials"
KEYS = r"\.(ssh|aws|kube)|.*\.kubeconfig|id_(rsa|dsa|ecdsa|ed25519)(_sk)?"
NEVER = re.compile(rf"{CREDENTIALS}|{KEYS}|\.git|\.hg|\.svn|\.venv|__pycache__", re.IGNORECASE | re.DOTALL)
ENVIRONMENT_MARKERS = ("pyvenv.cfg", "conda-meta")


def read_bytes(path: Path) -> bytes:
    """Return a file, or b"" if there is none. Raises BuildError."""
    if not path.is_file():
        return b""
    if path.stat().st_size > MAX_TEXT_BYTES:
        raise BuildError(f"{path} exceeds the limit of {MAX_TEXT_BYTES} bytes")
    return path.read_bytes()


def read_text(path: Path) -> str:
    """Return a text file, or '' if there is none. Raises BuildError."""
    data = read_bytes(path)
    if path.suffix == ".py":  # it may declare any encoding, and is only searched for ASCII
        return data.decode("utf-8-sig", errors="surrogateescape")
    try:
        return decode_text(data)
    except EncodingError as error:
        raise BuildError(f"{path}: {error}") from None


def select_files(
    root: Path, excluded: Collection[Path], report: Report, only: Collection[str] = (), *, ignores: bool = True
) -> dict[str, Member]:
    """Return the members of the code layer by their paths in `root`, which is resolved.

    The files and directories in `excluded` are left out under every name that they have. With `only`, so is everything
    else in `root`. Without `ignores`, git's ignore files and `.dockerignore` have no effect.
    """
    with ExitStack() as stack:
        git = GitRules(stack, report) if ignores else None
        walk = _Walk(root, excluded, report, git)
        return dict(walk.members_of((), git.around(root) if git else [], only))


def _check_gitignore(directory: Path, report: Report) -> None:
    """Report a `.gitignore` that git does not use."""
    path = directory / ".gitignore"
    if path.is_symlink() or read_bytes(path).startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        report(f"warning: {path} has no effect, as in git; make it a regular file in UTF-8")


def _identities(paths: Collection[Path]) -> Iterator[tuple[int, int]]:
    """Yield what identifies the existing files, also through a link or in another case of letters."""
    for path in paths:
        with suppress(OSError, ValueError):
            status = path.stat()
            yield status.st_dev, status.st_ino


class _Walk:
    """One pass over a project. It never enters a symlink."""

    def __init__(self, root: Path, excluded: Collection[Path], report: Report, git: GitRules | None) -> None:
        self._root = root
        self._excluded = set(_identities(excluded))
        self._report = report
        self._git = git
        self._docker = DockerRules(read_text(root / ".dockerignore") if git else "")
        self._file_count = 0
        self._total_bytes = 0

    def members_of(
        self, parent: Parts, rules: Sequence[Ignoring], only: Collection[str] = ()
    ) -> Iterator[tuple[str, Member]]:
        directory = self._root.joinpath(*parent)
        if len(parent) > MAX_DEPTH:
            raise BuildError(f"{directory} is more than {MAX_DEPTH} levels deep; add it to .dockerignore")
        if self._git:
            _check_gitignore(directory, self._report)
            if parent and is_work_tree(directory):
                rules = [*rules, *self._git.of(directory)]
        with os.scandir(directory) as listing:
            entries = [entry for entry in listing if not only or entry.name in only]
        for entry in entries:
            path = (*parent, entry.name)
            if self._is_left_out(entry, rules):
                continue
            is_wanted = not self._docker.is_ignored(path)
            member = self._member(entry) if is_wanted else None
            if member is not None:
                yield "/".join(path), member
            if entry.is_dir(follow_symlinks=False) and (is_wanted or self._docker.has_exception_below(path)):
                yield from self.members_of(path, rules)

    def _is_left_out(self, entry: os.DirEntry[str], rules: Sequence[Ignoring]) -> bool:
        """Return whether an entry is excluded together with everything in it."""
        is_directory = entry.is_dir(follow_symlinks=False)
        status = os.lstat(entry)
        if NEVER.fullmatch(entry.name) or (status.st_dev, status.st_ino) in self._excluded:
            return True
        if any(one.is_ignored(Path(entry.path)) for one in rules):
            return True
        return is_directory and any(os.path.lexists(Path(entry.path, name)) for name in ENVIRONMENT_MARKERS)

    def _member(self, entry: os.DirEntry[str]) -> Member | None:
        """Return an entry's member, or None for what an image cannot have, such as a socket."""
        self._count(entry)
        if entry.is_symlink():
            return self._link(Path(entry.path))
        if entry.is_dir():
            return Directory()
        return Path(entry.path) if entry.is_file() else None

    def _link(self, path: Path) -> Link | None:
        target = Path(os.path.realpath(path))
        if not target.is_relative_to(self._root):
            self._report(f"warning: {path} is left out of the image, because it links outside the project")
            return None
        return Link(os.path.relpath(target, path.parent))

    def _count(self, entry: os.DirEntry[str]) -> None:
        self._file_count += 1
        self._total_bytes += entry.stat(follow_symlinks=False).st_size
        if self._file_count > MAX_FILES or self._total_bytes > MAX_BYTES:
            raise BuildError(
                f"{self._root} has more than {MAX_FILES} files or {MAX_BYTES >> 30} GiB, counted up to {entry.path}; "
                "list what the image does not need in .dockerignore"
            )
