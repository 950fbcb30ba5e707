"""Replace Windlass and some of its dependencies in a virtual environment, so that one version is always complete.

An installer deletes files and then writes others, which a crash leaves half done and running processes import. So a new
release is unpacked into a directory of its own, and one `.pth` file puts that directory before `site-packages`. Python
reads the file at its start, so a process keeps the version with which it started. The file has three states:

- On trial, it takes effect only while the process that wrote it holds a lock. After a crash or a power failure, the old
  version starts, even if the new one cannot be imported.
- Confirmed, it takes effect except under `python -X windlass_previous`. Deleting it is the way back.
- Settling, it always takes effect, and hides `site-packages` while the release's files are linked into it. Then it is
  deleted, and the environment is one that pip and uv understand again.
"""

import csv
import fcntl
import os
import re
import shutil
import sys
import sysconfig
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, NamedTuple

import windlass
from windlass.cli.local.processes import table
from windlass.files import descriptor_of, make_directories, sync_directory, write_atomically
from windlass.libc import checked, libc
from windlass_cluster.processes import ProcessTable

SWITCH_SOURCE = """
import fcntl, os, sys
is_active = state == "settling" or "windlass_previous" not in sys._xoptions
if is_active and state == "trial":
    lock = os.open(release, os.O_RDONLY)
    try:
        fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        is_active = False
    except BlockingIOError:
        pass
    os.close(lock)
if is_active and release not in sys.path:
    fcntl.flock(os.open(release + ".users", os.O_RDONLY), fcntl.LOCK_SH)
    sys.path.insert(sys.path.index(site) if site in sys.path else len(sys.path), release)
"""
"""What the `.pth` file runs. A process keeps its lock on `.users` until it exits, which protects the directory."""
State = Literal["trial", "confirmed", "settling"]


class SwitchState(NamedTuple):
    """What the `.pth` file says. Both fields are empty if there is none."""

    state: str
    release: str


@dataclass(frozen=True, slots=True)
class Installation:
    """A virtual environment and its `site-packages`. The methods block, and raise OSError."""

    prefix: Path
    site: Path

    @classmethod
    def current(cls) -> Installation:
        """Return the environment of this process."""
        return cls(Path(sys.prefix), Path(sysconfig.get_path("purelib")))

    @property
    def releases(self) -> Path:
        """The directory of the unpacked releases."""
        return self.prefix / "windlass-releases"

    @property
    def switch(self) -> Path:
        """The `.pth` file. Its first line has the state and the name of the release."""
        return self.site / "windlass-release.pth"

    def read_switch(self) -> SwitchState:
        """Return the state and the name of the release; empty if no upgrade is under way."""
        with suppress(FileNotFoundError):
            _, state, name = self.switch.read_text().partition("\n")[0].split()
            return SwitchState(state, name)
        return SwitchState("", "")

    @contextmanager
    def staging(self, name: str) -> Iterator[Path]:
        """Yield an empty directory to unpack wheels into, which becomes the release `name`. Nothing uses it yet."""
        make_directories(self.releases, mode=0o755)
        unfinished = self.releases / f"{name}.new"
        for earlier_attempt in (unfinished, self.releases / name):
            shutil.rmtree(earlier_attempt, ignore_errors=True)
        unfinished.mkdir(mode=0o755)
        try:
            yield unfinished
            for info in unfinished.glob("*.dist-info"):
                self._write_record(info)
            (self.releases / f"{name}.users").touch(0o644)
            self._flush()
            unfinished.rename(self.releases / name)
            sync_directory(self.releases)
        finally:
            shutil.rmtree(unfinished, ignore_errors=True)

    @contextmanager
    def trial(self, name: str) -> Iterator[None]:
        """Have new processes use a release until the block or this process ends, or from then on after `confirm`."""
        with _locked(self.releases / name, fcntl.LOCK_EX):
            self._set_switch("trial", name)
            try:
                yield
            finally:
                if self.read_switch().state == "trial":
                    self.revert()

    def confirm(self, name: str) -> None:
        """Have new processes use a release, also after a reboot."""
        self._set_switch("confirmed", name)

    def can_revert(self) -> bool:
        """Return whether an upgrade is under way that can still return to the previous release."""
        state, _ = self.read_switch()
        return state in ("trial", "confirmed")

    def revert(self) -> None:
        """Have new processes use `site-packages` again, unless `settle` has begun. It needs no free space."""
        if self.can_revert():
            self._remove_switch()

    def settle(self) -> None:
        """Make the confirmed release, if any, the content of `site-packages`. It can be repeated, but not reverted."""
        state, name = self.read_switch()
        if state in ("confirmed", "settling"):
            self._set_switch("settling", name)
            release = self.releases / name
            for info in release.glob("*.dist-info"):
                for installed in self._installed(info):
                    self._uninstall(installed)
            shutil.copytree(release, self.site, copy_function=_link, dirs_exist_ok=True)
            self._flush()
            self._remove_switch()

    def collect(self) -> None:
        """Delete the releases that neither the switch nor a running process uses."""
        for users in self.releases.glob("*.users"):
            if users.stem == self.read_switch().release:
                continue
            with suppress(BlockingIOError), _locked(users, fcntl.LOCK_EX | fcntl.LOCK_NB):
                with suppress(FileNotFoundError):  # renamed first, so that no half-deleted release keeps its name
                    users.with_suffix("").rename(users.with_suffix(".new"))
                users.unlink()
        for unfinished in self.releases.glob("*.new"):
            shutil.rmtree(unfinished)

    def _set_switch(self, state: State, name: str) -> None:
        variables = {"state": state, "release": str(self.releases / name), "site": str(self.site)}
        text = f"# {state} {name}\nimport sys; exec({SWITCH_SOURCE!a}, {variables!a})\n"
        write_atomically(self.switch, text, mode=0o644, sync=True)

    def _remove_switch(self) -> None:
        self.switch.unlink(missing_ok=True)
        sync_directory(self.site)

    def _flush(self) -> None:
        """Flush the file system, which is much faster than flushing thousands of files."""
        with descriptor_of(self.site) as descriptor:
            checked(libc.syncfs(descriptor), f"cannot flush {self.site}")

    def _installed(self, info: Path) -> list[Path]:
        """Return the `.dist-info` directories in `site-packages` of the distribution that `info` describes."""
        return [found for found in self.site.glob("*.dist-info") if _project(found) == _project(info)]

    def _write_record(self, info: Path) -> None:
        """Have the new distribution own the old one's scripts, which stay, so that an uninstallation removes them."""
        scripts = [row for installed in self._installed(info) for row in _record(installed) if _is_outside(row[0])]
        own = [row for row in _record(info) if not _is_outside(row[0])]
        with (info / "RECORD").open("w", newline="") as file:
            csv.writer(file).writerows([*own, *scripts])

    def _uninstall(self, info: Path) -> None:
        """Delete a distribution's files in `site-packages`. Its RECORD is deleted last, for the next attempt."""
        paths = [self.site / row[0] for row in _record(info) if not _is_outside(row[0])]
        files = [path for path in paths if not path.is_relative_to(info)]
        for path in files:
            path.unlink(missing_ok=True)
        parents = {parent for path in files for parent in path.parents if self.site in parent.parents}
        for directory in sorted(parents, reverse=True):
            shutil.rmtree(directory / "__pycache__", ignore_errors=True)
            with suppress(OSError):  # another distribution has files in it
                directory.rmdir()
        shutil.rmtree(info)


def find_problem(installation: Installation, run_dir: Path) -> str:
    """Return why this process's installation cannot be upgraded and what to do, or ''. `run_dir` is its cluster's."""
    package = Path(windlass.__file__).resolve().parent
    if sys.prefix == sys.base_prefix:
        return f"Windlass is installed in the system's Python ({sys.executable}); install it in a virtual environment"
    if package.parent != installation.site.resolve() and package.parents[1] != installation.releases.resolve():
        return (
            f"Windlass runs from {package}, as an editable installation does; update that folder and run "
            f"`windlass restart`, or install a copy with `{sys.executable} -m pip install --force-reinstall FOLDER`"
        )
    for directory in (installation.prefix, installation.site):
        if not os.access(directory, os.W_OK):
            return f"{directory} is read-only; make it writable for the cluster's user, or upgrade by hand"
    other = next((found for found in _supervised(installation) if found != run_dir.resolve()), None)
    if other:
        return (
            f"the cluster in {other.parent} also runs from {installation.prefix}; stop it, give each cluster its own "
            "virtual environment, or upgrade by hand"
        )
    return ""


def _supervised(installation: Installation) -> Iterator[Path]:
    """Yield the `run` directory of each supervisor that uses the environment."""
    commands = [[*table.RUN_MODULE[1:], kind.SUPERVISOR_MODULE] for kind in (table.ProcessTable, ProcessTable)]
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError, IndexError):
            program, *words = os.fsdecode(path.read_bytes()).split("\0")
            if words[:3] in commands and Path(program).parents[1].samefile(installation.prefix):
                yield Path(words[3])


@contextmanager
def _locked(path: Path, operation: int) -> Iterator[None]:
    with descriptor_of(path) as descriptor:
        fcntl.flock(descriptor, operation)
        yield


def _project(info: Path) -> str:
    return re.sub(r"[_.]+", "_", info.name.partition("-")[0]).lower()


def _record(info: Path) -> list[list[str]]:
    with suppress(FileNotFoundError), (info / "RECORD").open(newline="") as file:
        return [row for row in csv.reader(file) if row]
    return []


def _is_outside(name: str) -> bool:
    return Path(name).is_absolute() or ".." in Path(name).parts


def _link(source: str, target: str) -> None:
    """Never write into an existing file: uv links them to its cache, and running processes have mapped some."""
    Path(target).unlink(missing_ok=True)
    try:
        os.link(source, target)
    except OSError:
        shutil.copy2(source, target)
