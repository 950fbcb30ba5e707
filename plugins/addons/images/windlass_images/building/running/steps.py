"""The steps that run in a container, and when their cached results apply.

A step that sees the code would run after every edit if the code were part of its key. So its result applies while the
project has the same file names, and the files that the step opened or changed have the same content.
"""

import asyncio
import hashlib
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from windlass_images.building.cache import Cache, Entry
from windlass_images.building.errors import BuildError, NoContainerError, Report
from windlass_images.building.layers import Member, write_layer
from windlass_images.building.running import Outcome, Step
from windlass_images.building.settings import Settings
from windlass_images.building.stack import WORKING_DIRECTORY, Stack
from windlass_images.image import Layer

if TYPE_CHECKING:
    from windlass_images.building.running.containers import Containers

APT = (
    'apt-get update -qq; apt-get install -qq --no-install-recommends -o Dpkg::Use-Pty=0 "$@" >/dev/null '
    "&& apt-get clean && rm -rf /var/lib/apt/lists/*"
)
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

    containers: "Callable[[], Containers]"
    cache: Cache
    scratch: Path
    report: Report
    no_cache: bool = False
    is_preview: bool = False

    async def layer_of(self, step: Step, stack: Stack) -> Layer:
        """Return the result of a step that does not see the code."""
        key = ["step", step.commands, stack.diff_ids]
        if not self.no_cache and (entry := self.cache.load(key)):
            return Layer(entry.blobs[0], entry.facts["diff_id"])
        outcome = await self._run(step, lambda _: stack)
        if outcome.layer is None:
            raise BuildError(f"{step.title} failed with status {outcome.status}: {outcome.last_line}")
        self.cache.save(key, Entry([outcome.layer.blob], {"diff_id": outcome.layer.diff_id}))
        return outcome.layer

    async def _run(self, step: Step, stack_for: Callable[[int], Stack]) -> Outcome:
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

    async def add_code(self, lower: Stack, code: Mapping[str, Member], settings: Settings) -> Stack:
        """Return the complete image: the code, and the results of the project's commands and of collectstatic."""
        project = _Code(lower, code, self.scratch)
        if settings.commands:
            commands = [["/bin/sh", "-c", command] for command in settings.commands]
            try:
                if failure := await self._on_code(
                    "commands", Step("running the commands", commands, needs_root=False), project
                ):
                    raise BuildError(failure)
            except NoContainerError as error:
                self._skip(error)
        if manage := settings.wants_collectstatic and _find_manage(code):
            step = Step(
                "running collectstatic",
                [["python", manage, "collectstatic", "--noinput"]],
                PLACEHOLDERS,
                needs_root=False,
            )
            try:
                failure = await self._on_code("collectstatic", step, project)
            except NoContainerError as error:
                failure = str(error)
            if failure:  # the user did not ask for it, and the image may work without
                self.report(f"warning: Django's static files are not collected: {failure}. {COLLECTSTATIC_ADVICE}")
        return await asyncio.to_thread(project.stack)

    def _skip(self, error: NoContainerError) -> None:
        if not self.is_preview:
            raise error
        self.report(f"warning: this preview lacks a step of the build: {error}")

    async def _on_code(self, name: str, step: Step, project: "_Code") -> str:
        """Add a step's result to the project, and return '' or else why it failed."""
        is_optional = name == "collectstatic"
        relevant = await asyncio.to_thread(project.paths, _may_affect_static_files if is_optional else None)
        key = [name, step.commands, project.lower.diff_ids, [one.diff_id for one in project.results.values()], relevant]
        entry = None if self.no_cache else self.cache.load(key)
        if entry is None or await asyncio.to_thread(project.digests, entry.facts["inputs"]) != entry.facts["inputs"]:
            digests = await asyncio.to_thread(project.digests, project.members)  # before an edit can come between
            outcome = await self._run(step, project.stack)
            used = digests.keys() if outcome.opened is None else digests.keys() & {*outcome.opened, *outcome.changed}
            if outcome.layer is None:
                command = step.commands[outcome.position]
                shown = " ".join(command) if is_optional else command[-1]
                failure = f"`{shown}` exited with {outcome.status}: {outcome.last_line}".removesuffix(": ")
                if not is_optional:
                    return failure
                entry = Entry(facts={"failure": failure})
            else:
                overrides = project.covers(outcome.changed)
                entry = Entry([outcome.layer.blob], {"diff_id": outcome.layer.diff_id, "overrides": overrides})
                used &= {*relevant, *outcome.changed}
            entry = self.cache.save(
                key, Entry(entry.blobs, {**entry.facts, "inputs": {path: digests[path] for path in used}})
            )
        if entry.blobs:
            project.results[name] = Layer(entry.blobs[0], entry.facts["diff_id"])
            project.is_overridden |= entry.facts["overrides"]
        return str(entry.facts.get("failure", ""))


class _Code:
    """The code layer, and the results of the steps on it. The calls block."""

    def __init__(self, lower: Stack, members: Mapping[str, Member], scratch: Path) -> None:
        self.lower = lower
        self.members = members
        self.results: dict[str, Layer] = {}
        self.is_overridden = False
        self._scratch = scratch

    def paths(self, keep: Callable[[str, Member], bool] | None) -> list[str]:
        """Return the paths of the members, or of some."""
        return sorted(path for path, member in self.members.items() if keep is None or keep(path, member))

    def digests(self, paths: Mapping[str, object]) -> dict[str, str]:
        """Return a value for each path that changes with its member."""
        return {path: _digest(self.members.get(path)) for path in paths}

    def covers(self, paths: Sequence[str]) -> bool:
        """Return whether the code layer has any of the paths, also as a parent of a member."""
        prefixes = tuple(f"{path}/" for path in paths)
        return any(f"{name}/".startswith(prefixes) for name in self.members)

    def stack(self, owner: int = 0) -> Stack:
        """Put the code on top if that hides no result. Nodes then keep the results unpacked when it changes."""
        code = write_layer(self.members, self._scratch, owner)
        layers = {"code": code, **self.results} if self.is_overridden else {**self.results, "code": code}
        return self.lower.with_layers(**layers)


def _digest(member: Member | None) -> str:
    if not isinstance(member, Path):
        return hashlib.sha256(repr(member).encode()).hexdigest()
    with member.open("rb") as file:
        return f"{hashlib.file_digest(file, 'sha256').hexdigest()} {member.stat().st_mode & 0o100}"


def _find_manage(code: Mapping[str, Member]) -> str:
    """Return the relative path of Django's `manage.py`, or ''. Flask projects have such a file too."""
    found = [path for path in filter(MANAGE.fullmatch, code) if _has_text(code[path], re.compile(b"django"))]
    return min(found, key=lambda path: (path.count("/"), path), default="").removeprefix(f"{WORKING_DIRECTORY}/")


def _may_affect_static_files(path: str, member: Member) -> bool:
    """Collectstatic imports every model, but only the modules that configure it can change its result."""
    return not path.endswith(".py") or "/static" in path or _has_text(member, STATIC_SETTINGS)


def _has_text(member: Member, pattern: re.Pattern[bytes]) -> bool:
    return isinstance(member, Path) and bool(pattern.search(member.read_bytes()))
