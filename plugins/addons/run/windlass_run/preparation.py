"""Gathers what a run with a launcher needs before it is submitted: its image, its first files, and its storage."""

import asyncio
import os
import shlex
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from windlass import ConfigError
from windlass.client import Client
from windlass.objects import int_value
from windlass_images.public import Image, Program, with_files
from windlass_run import capacity
from windlass_run.launching import SEEDS_PATH, Launch, Storage
from windlass_run.manifests import HOME
from windlass_run.options import Options
from windlass_run.programs import APP, Package, Report, package
from windlass_run.workdir.places import Place, is_below, is_shared_with_user, remote_path, shown
from windlass_run.workdir.seeds import Seed, Seeds, earlier_results, empty_directories, included, newest_within
from windlass_run.workdir.tracked import ListingError, ignored_and_unsent, tracked_but_unsent

MEBIBYTE = 1 << 20
MAX_SEED_BYTES = 2 << 30
MAX_INLINE_BYTES = 600 << 10
"""A ConfigMap holds 1 MiB, in Base64, with the launcher."""
PREFERRED_INLINE_BYTES = 100 << 10
"""The cluster keeps ConfigMaps in memory, so more than this takes another way if there is one."""
NOTABLE_BYTES = 16 * MEBIBYTE
IMAGE_DIRECTORIES = ("/bin", "/dev", "/etc", "/lib", "/opt", "/proc", "/sbin", "/sys", "/usr", "/venv", "/windlass")
"""A project's local path is not mounted in these, where it could hide a part of the image."""


@dataclass
class Preparation:
    """`trials` are the numbers of an array's trials. With `is_followed`, this process stays connected to the run."""

    program: Program
    options: Options
    places: Sequence[Place]
    trials: Sequence[int]
    is_followed: bool
    scratch: Path
    report: Report
    allows_missing_results: bool = False

    @cached_property
    def seeds(self) -> Seeds:
        """The first files of the working directory."""
        paths = [volume.path for volume in self.options.volumes]
        paths += [text.partition(":")[2] for text in self.options.secrets if ":" in text]
        (self.scratch / "seeds").mkdir()
        mounts = [remote_path(self.program, self.options, path) for path in paths]
        return Seeds(self.scratch / "seeds", self.places, mounts, remote_path(self.program, self.options, "."))

    async def package(self, client: Client, namespace: str) -> Package:
        """Return the program as the cluster has it, and write the seeds. Raises WindlassError."""
        self._warn_of_absolute_paths()
        if not self.options.image:
            return await package(client, namespace, self.program, self.options, self.report, additions=self)
        try:
            await asyncio.to_thread(self._pack)
        except OSError as error:
            raise ConfigError(f"cannot send {error.filename or 'the files of the run'}: {error.strerror}") from error
        self._warn_of_unsent_arguments()
        return await package(client, namespace, self.program, replace(self.options, include=()), self.report)

    def left_out(self) -> list[str]:
        """Return the local paths that the code must not have: the outputs, and what they hide in the project."""
        outputs = self.places[1:]
        paths = [place.local for place in outputs if not is_shared_with_user(self.places, place)]
        inside = [place.remote for place in outputs if place.remote.startswith(f"{APP}/")]
        return [*map(str, paths), *(f"{self.program.home}{path.removeprefix(APP)}" for path in inside)]

    def note_code(self, names: Collection[str]) -> Collection[str]:
        """Take note of the paths below /app that the image gets. Return them with those of the earlier results."""
        root = self.places[0].local
        named = [Path(os.path.normpath(self.program.cwd / name)) for name in self.options.include]
        files = {}
        for name in names:
            is_here = root == self.program.home or any(map((root / name).is_relative_to, named))
            path = (root if is_here else self.program.home) / name
            if os.path.lexists(path):
                files[f"{APP}/{name}"] = path
        self.seeds.add_code(files)
        paths = [Path(seed.remote.removeprefix(f"{APP}/")) for seed in self._pack()]
        sent = {*names, *(str(ancestor) for path in paths for ancestor in (path, *path.parents))}
        try:
            self._report_unsent_files(sent)
        except ListingError as error:
            self.report(f"warning: cannot name the files that are not sent: {error}")
            self.report("hint: whatever matches .gitignore is left out; --include sends a file or a directory")
        return sent

    def _report_unsent_files(self, sent: Collection[str]) -> None:
        hidden = [*map(Path, self.left_out()), *(self.program.cwd / volume.path for volume in self.options.volumes)]
        paths = tracked_but_unsent(self.program.root, sent, hidden) if self.program.root else []
        if paths:
            cause = "the script is sent alone, not as a project" if self.program.is_alone else "they match .gitignore"
            self.report(f"warning: in git, but not sent: {shown(*paths)}")
            self.report(f"hint: {cause}; --include sends a file or a directory")
        ignored = ignored_and_unsent(self.program.root, sent, hidden) if self.program.root else []
        if ignored:
            self.report(f"leaving out what git ignores: {shown(*ignored)} (--include sends a file or a directory)")

    def complete(self, image: Image) -> Image:
        """Add large seeds to a built image. They get their own layer, so that an edit does not send them again."""
        if not self._are_seeds_large():
            return image
        return with_files(
            image, {f"{SEEDS_PATH}/{name}": path for name, path in self.seeds.files().items()}, self.scratch
        )

    def _pack(self) -> list[Seed]:
        limit = max(MAX_SEED_BYTES, int_value(self.options.output_size))
        advice = "raise --output-size, or keep large files on a --volume"
        if self.options.image and not self.is_followed:
            limit = MAX_INLINE_BYTES
            advice = "stay attached, or name the image as --base instead of --image"
        names = self.options.include if self.options.image else ()
        required = list(filter(self.seeds.lacks, included(self.places, names)))
        rest = limit - sum(seed.size for seed in required)
        if rest < 0:
            raise ConfigError(f"the files of `include` exceed {limit / 1e6:.1f} MB; {advice}")
        known = {seed.remote for seed in required}
        found = list(earlier_results(self.places, self.trials))
        if not self.options.image:
            found += empty_directories(self.program.directory, self.program.cwd)
        earlier = filter(self.seeds.lacks, found)
        chosen, others = newest_within([seed for seed in earlier if seed.remote not in known], rest)
        # An unreadable file is no input of a local program either.
        too_large = [seed.local for seed in others if seed.is_readable()]
        if too_large and not self.allows_missing_results:
            raise ConfigError(
                f"earlier results exceed {limit / 1e6:.1f} MB, so the run would start without {shown(*too_large)}; "
                f"{advice}. If the run does not need them, move them away, or pass --allow-missing-results"
            )
        if others:
            paths = shown(*(seed.local for seed in others))
            self.report(f"warning: the run starts without these earlier results: {paths}")
            self.report(f"hint: they are unreadable, or exceed {limit / 1e6:.1f} MB; {advice}")
        size = sum(seed.size for seed in chosen)
        if size > NOTABLE_BYTES:
            self.report(f"adding {size / 1e6:.0f} MB of earlier results: {shown(*(seed.local for seed in chosen))}")
        self.seeds.pack([*required, *chosen], for_python=not self.options.image)
        return chosen

    def _absolute_paths(self) -> list[str]:
        """Return the local paths in the arguments and variables that the pod lacks, as in `--out $PWD/results`."""
        mounted = [*self.seeds.mounts, *(place.remote for place in self.places)]
        words = (*self.program.command_with(), *self.options.env.values())
        paths = [word.rpartition("=")[2] for word in words]
        local = [path for path in paths if is_below(path, str(self.places[0].local))]
        return [path for path in local if not any(is_below(path, mount) for mount in mounted)]

    def _alias(self) -> str:
        """Return the project's local path if the pod needs the project there too, and that hides nothing. Else ''."""
        root = self.places[0].local
        if self.options.image or root.parent == Path("/") or not self._absolute_paths():
            return ""
        taken = [*IMAGE_DIRECTORIES, HOME, *self.seeds.mounts, *(place.remote for place in self.places)]
        overlaps = any(is_below(str(root), path) or is_below(path, str(root)) for path in taken)
        has_inner_mounts = any(is_below(path, APP) for path in self.seeds.mounts)  # the second path would lack them
        return "" if overlaps or has_inner_mounts else str(root)

    def _warn_of_absolute_paths(self) -> None:
        if self._alias():
            return
        for path in self._absolute_paths():
            relative = shlex.quote(os.path.relpath(path, self.program.cwd))
            self.report(f"warning: the run neither has {path} nor brings it back; write {relative} instead")

    def _warn_of_unsent_arguments(self) -> None:
        provided = [*self.seeds.mounts, *(place.remote for place in self.places[1:])]
        for at, word in enumerate(self.program.command):
            name = os.path.normpath(word.rpartition("=")[2] if word.startswith("-") else word)
            path = self.program.cwd / name
            exists = os.path.exists(path) if at else os.path.isfile(path)  # noqa: PTH110, PTH113 - it may be too long
            if not exists or name.partition("/")[0] in ("", ".", "..") or path.resolve() == self.program.script:
                continue
            remote = remote_path(self.program, self.options, name)
            is_sent = str(path) in self.seeds.sent or str(path.resolve()) in self.seeds.sent
            if not (is_sent or any(is_below(remote, other) for other in provided)):
                self.report(f"warning: not sent: {name}\nhint: if the run needs it, add --include {shlex.quote(name)}")

    def _are_seeds_large(self) -> bool:
        size = sum(path.stat().st_size for path in self.seeds.files().values())
        if self.options.image:  # an upload needs this process to stay, so it is the last resort
            return self.is_followed and size > MAX_INLINE_BYTES
        return size > PREFERRED_INLINE_BYTES

    async def claim_size(self, client: Client, namespace: str) -> str:
        """Return what each claim requests. A node reserves that until the run expires, even if nothing is written."""
        copies = 2 if self.options.image else 1  # an uploaded archive is on the volume too
        sent_bytes = self.seeds.code_bytes + copies * self.seeds.bytes_of_a_pod()
        least = f"{sent_bytes // MEBIBYTE + 1}Mi"
        wants_space = self.options.outputs or self.options.output_size != Options().output_size
        if not wants_space and await capacity.can_outgrow(client, namespace, least):
            return least
        if sent_bytes > NOTABLE_BYTES:
            return f"{(int_value(self.options.output_size) + sent_bytes) // MEBIBYTE + 1}Mi"
        return self.options.output_size

    def launch(self, storage: Storage, size: str) -> Launch:
        """Return the settings that follow from the seeds."""
        is_large = self._are_seeds_large()
        files = self.seeds.files()
        inline = {name: files[name].read_bytes() for name in (["directories", "mounts"] if is_large else files)}
        return Launch(
            places=self.places,
            storage=storage,
            size=size,
            is_followed=self.is_followed,
            seeds=inline,
            has_large_seeds=is_large,
            alias=self._alias(),
        )

    async def checked(self, client: Client, namespace: str, launch: Launch, pods: int, *, needs_claim: bool) -> Launch:
        """Return a launch with storage that the namespace can have. Raises ConfigError if its files could be lost."""
        obstacle = await capacity.obstacle(client, namespace, pods, launch.size, self.report)
        if obstacle and not self.options.outputs:
            if needs_claim:
                raise ConfigError(
                    f"the run could lose the files that it writes, because it gets no claim: {obstacle}. "
                    "Fetch or delete finished runs, or pass --allow-no-claim and stay attached. "
                    "If you need none of its files, pass --no-launcher"
                )
            self.report(f"warning: this run gets no lasting directory: {obstacle}")
            self.report("hint: its files come back only while a command is attached, and a restart loses them")
            return replace(launch, storage=Storage.POD)
        if "quota" in obstacle:
            raise ConfigError(f"{obstacle}; lower --output-size, or fetch finished runs, which then make way")
        return launch
