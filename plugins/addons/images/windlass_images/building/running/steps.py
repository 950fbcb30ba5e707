"""The steps that run in a container, and when their cached results apply.

A step that sees the code would run after every edit if the code were part of its key. So its result applies while the
project has the same file names, and the files that the step used have the same content.
"""

import asyncio
import hashlib
import posixpath
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from windlass_images.building.cache import Cache, Entry
from windlass_images.building.errors import BuildError, NoContainerError, Report
from windlass_images.building.layers import Link, Member, write_layer
from windlass_images.building.running import Outcome, Step
from windlass_images.building.settings import Settings
from windlass_images.building.stack import WORKING_DIRECTORY, Stack
from windlass_images.image import Layer, canonical_json, digest_of

if TYPE_CHECKING:
    from windlass_images.building.running.containers import Containers

APT = (
    'apt-get update -qq; apt-get install -qq --no-install-recommends -o Dpkg::Use-Pty=0 "$@" >/dev/null '
    "&& apt-get clean && rm -rf /var/lib/apt/lists/*"
)
NAMES = "names"
"""Among the paths that a result depends on, this stands for the list of all of them."""
MANAGE = re.compile(rf"{WORKING_DIRECTORY}/([^/]+/){{0,2}}manage\.py")
STATIC_SETTINGS = re.compile(rb"STATIC|[Ss]taticfiles|INSTALLED_APPS|STORAGES|SETTINGS_MODULE")
PLACEHOLDERS = {"SECRET_KEY": "build", "DJANGO_SECRET_KEY": "build", "DATABASE_URL": "sqlite://:memory:"}
"""Many settings modules do not load without these, although collectstatic does not use them."""
COLLECTSTATIC_ADVICE = "Correct that, run it yourself in `commands`, or set `collectstatic = false`"


@dataclass(frozen=True, slots=True)
class Steps:
    """Runs steps, unless the cache has their results. Methods raise BuildError.

    In a preview, a step that no container runs is skipped. The image then differs from any that was deployed.
    """

    containers: Callable[[], Containers]
    cache: Cache
    scratch: Path
    report: Report
    no_cache: bool = False
    is_preview: bool = False

    async def layer_of(self, step: Step, stack: Stack) -> Layer:
        """Return the result of a step that does not see the code."""
        key = ["step", step.commands, stack.diff_ids]
        entry = None if self.no_cache else self.cache.load(key)
        if entry:
            return Layer(entry.blobs[0], entry.facts["diff_id"])
        outcome = await self.run(step, lambda _: stack)
        if outcome.layer is None:
            raise BuildError(f"{step.title} failed with status {outcome.status}: {outcome.last_line}")
        self.cache.save(key, Entry([outcome.layer.blob], {"diff_id": outcome.layer.diff_id}))
        return outcome.layer

    async def run(self, step: Step, stack_for: Callable[[int], Stack]) -> Outcome:
        """Run a step without the cache. `stack_for` returns the image whose code belongs to a user."""
        return await self.containers().run(step, stack_for, self.scratch, self.cache.directory)

    async def add_packages(self, base: Stack, names: Sequence[str]) -> Stack:
        """Return the base image with Debian packages."""
        if not names:
            return base
        if not base.interpreter.has_apt:
            raise BuildError("`debian-packages` needs a base image with apt-get; with another one, use `commands`")
        step = Step(f"installing {', '.join(names)}", [["/bin/sh", "-c", APT, "apt", *sorted(names)]])
        try:
            return base.with_layers(packages=await self.layer_of(step, base))
        except NoContainerError as error:
            self._skip(error)
            return base

    async def add_code(self, lower: Stack, code: Mapping[str, Member], settings: Settings, writable: str = "") -> Stack:
        """Return the complete image: the code, and the results of the project's commands and of collectstatic."""
        project = _Code(lower, code, self.scratch, writable)
        if settings.commands:
            try:
                await self._run_commands(settings.commands, project)
            except NoContainerError as error:
                self._skip(error)
        manage = settings.wants_collectstatic and _find_manage(code)
        if manage:
            try:
                failure = await self._collect_static_files(manage, project)
            except NoContainerError as error:
                failure = str(error)
            if failure:  # the user did not request it, and the image may work without
                self.report(f"warning: Django's static files are not collected: {failure}. {COLLECTSTATIC_ADVICE}")
        return await asyncio.to_thread(project.stack)

    def _skip(self, error: NoContainerError) -> None:
        if not self.is_preview:
            raise error
        self.report(f"warning: this preview lacks a step of the build: {error}")

    async def _run_commands(self, commands: Sequence[str], project: _Code) -> None:
        step = Step("running the commands", [["/bin/sh", "-c", command] for command in commands], needs_root=False)
        key = project.key(step, project.members)
        entry = await self._still_valid(key, project)
        if entry is None:
            outcome, inputs = await self._run_on_code(step, project)
            if outcome.layer is None:
                raise BuildError(_failure(commands[outcome.position], outcome))
            entry = self.cache.save(key, project.entry(outcome.layer, outcome.changed, inputs))
        project.add("commands", entry)

    async def _collect_static_files(self, manage: str, project: _Code) -> str:
        """Return why collectstatic fails, or ''. A failure is cached too, or every build would wait for it."""
        command = ["python", manage, "collectstatic", "--noinput"]
        step = Step("running collectstatic", [command], PLACEHOLDERS, needs_root=False)
        relevant = await asyncio.to_thread(_affecting_static_files, project.members)
        key = project.key(step, relevant)
        entry = await self._still_valid(key, project)
        if entry is None:
            outcome, inputs = await self._run_on_code(step, project)
            if outcome.layer is None:
                entry = Entry(facts={"failure": _failure(" ".join(command), outcome), "inputs": inputs})
            else:
                inputs = {path: inputs[path] for path in inputs.keys() & {*relevant, *outcome.changed}}
                entry = project.entry(outcome.layer, outcome.changed, inputs)
            self.cache.save(key, entry)
        if entry.blobs:
            project.add("collectstatic", entry)
        return str(entry.facts.get("failure", ""))

    async def _still_valid(self, key: object, project: _Code) -> Entry | None:
        entry = None if self.no_cache else self.cache.load(key)
        if entry is None:
            return None
        digests = await asyncio.to_thread(project.digests, entry.facts["inputs"])
        return entry if digests == entry.facts["inputs"] else None

    async def _run_on_code(self, step: Step, project: _Code) -> tuple[Outcome, dict[str, str]]:
        """Return the outcome, and the digests of the files that it depends on."""
        digests = await asyncio.to_thread(project.digests, [NAMES, *project.members])  # before an edit can come between
        outcome = await self.run(step, project.stack)
        if outcome.opened is None:
            return outcome, digests
        # A tool lists a directory and skips the files whose output is newer. Python lists its packages for any import.
        packages = {posixpath.dirname(path) for path in digests if path.endswith(".py")}
        listed = set(outcome.opened) - packages - {WORKING_DIRECTORY}
        used = {NAMES, *outcome.opened, *outcome.changed}
        return outcome, {path: digests[path] for path in digests if path in used or posixpath.dirname(path) in listed}


def _failure(command: str, outcome: Outcome) -> str:
    return f"`{command}` exited with {outcome.status}: {outcome.last_line}".removesuffix(": ")


class _Code:
    """The code layer, and the results of the steps on it."""

    def __init__(self, lower: Stack, members: Mapping[str, Member], scratch: Path, writable: str) -> None:
        self.members = members
        self._lower = lower
        self._results: dict[str, Layer] = {}
        self._is_overridden = False
        self._scratch = scratch
        self._writable = writable

    def key(self, step: Step, members: Mapping[str, Member]) -> object:
        """Return the key of a step that sees the layers so far, and depends on the names of some members."""
        return [step.commands, self._lower.with_layers(**self._results).diff_ids, names_digest(members)]

    def digests(self, paths: Iterable[str]) -> dict[str, str]:
        """Return a value for each path that changes with its member. Blocks."""
        return {
            path: names_digest(self.members) if path == NAMES else member_digest(self.members.get(path))
            for path in paths
        }

    def entry(self, layer: Layer, changed: Sequence[str], inputs: Mapping[str, str]) -> Entry:
        """Return a result's cache entry. It overrides the code if it has changed a member or a member's parent."""
        prefixes = tuple(f"{path}/" for path in changed)
        overrides = any(f"{name}/".startswith(prefixes) for name in self.members)
        return Entry([layer.blob], {"diff_id": layer.diff_id, "overrides": overrides, "inputs": inputs})

    def add(self, name: str, entry: Entry) -> None:
        """Add a result."""
        self._results[name] = Layer(entry.blobs[0], entry.facts["diff_id"])
        if entry.facts["overrides"]:
            self._is_overridden = True

    def stack(self, step_user: int | None = None) -> Stack:
        """Put the code on top if that hides no result. Nodes then keep the results unpacked when it changes. Blocks."""
        code = write_layer(self.members, self._scratch, step_user, self._writable)
        layers = {"code": code, **self._results} if self._is_overridden else {**self._results, "code": code}
        return self._lower.with_layers(**layers)


def names_digest(members: Mapping[str, Member]) -> str:
    """Return a digest of what a command can see without opening a file: the paths, and where links lead."""
    targets = {path: member.target if isinstance(member, Link) else "" for path, member in members.items()}
    return digest_of(canonical_json(targets))


def member_digest(member: Member | None) -> str:
    """Return a value that changes with a member. Blocks."""
    if not isinstance(member, Path):
        return digest_of(repr(member).encode())
    with member.open("rb") as file:
        return f"{hashlib.file_digest(file, 'sha256').hexdigest()} {member.stat().st_mode & 0o100}"


def _find_manage(code: Mapping[str, Member]) -> str:
    """Return the relative path of Django's `manage.py`, or ''. Flask projects have such a file too."""
    found = [path for path in filter(MANAGE.fullmatch, code) if _has_text(code[path], re.compile(b"django"))]
    return min(found, key=lambda path: (path.count("/"), path), default="").removeprefix(f"{WORKING_DIRECTORY}/")


def _affecting_static_files(code: Mapping[str, Member]) -> dict[str, Member]:
    """Return the members without most modules. Django imports every model, but only settings change the result."""
    return {
        path: member
        for path, member in code.items()
        if not path.endswith(".py") or "/static" in path or _has_text(member, STATIC_SETTINGS)
    }


def _has_text(member: Member, pattern: re.Pattern[bytes]) -> bool:
    return isinstance(member, Path) and bool(pattern.search(member.read_bytes()))
