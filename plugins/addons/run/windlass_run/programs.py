"""Gets a program's code to the cluster."""

import asyncio
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Protocol

from windlass import ConfigError
from windlass.client import Client
from windlass_images.public import Builder, Image, Program, archive_path, image_name, push_image
from windlass_run.options import Options

APP = "/app"
CODE = "/windlass/code"
"""Where a pod has the code: in a built image, and beside an existing one."""
MAX_LOOSE_BYTES = 700 << 10
"""A ConfigMap holds 1 MiB, in Base64."""

Report = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class Package:
    """A program as the cluster has it. For an existing image, `directory` is '' and `files` are added in `CODE`.

    `architecture` is that of a built image, if the nodes have several.
    """

    image: str
    directory: str
    command: Sequence[str] = ()
    files: Mapping[str, bytes] = field(default_factory=dict)
    architecture: str = ""


class Additions(Protocol):
    """What a run with a working directory adds to its build. The calls may block."""

    def left_out(self) -> list[str]:
        """Return the local paths that the code must not have."""

    def note_code(self, names: Collection[str]) -> Collection[str]:
        """Take note of the paths below /app that the image gets, and return all that the program will have."""

    def complete(self, image: Image) -> Image:
        """Return the image to push."""


async def package(  # noqa: PLR0913 - only a run has additions
    client: Client,
    namespace: str,
    program: Program,
    options: Options,
    report: Report,
    python: str = "",
    *,
    additions: Additions | None = None,
) -> Package:
    """Build and push a program's image, unless the options name one. Raises WindlassError."""
    if options.image:
        return _with_existing_image(program, options)
    report(f"building {program.script if program.is_alone else program.root or 'an image without code'}")
    mounted = [volume.path for volume in options.volumes]
    mounted += additions.left_out() if additions else [text.partition(":")[0] for text in options.outputs]
    settings = {key: list(names) for key, names in (("extras", options.extras), ("groups", options.groups)) if names}
    base = archive_path(options.base, program.cwd) or options.base
    if not isinstance(base, str):
        mounted.append(str(base))  # a script that names its base image does not miss it
    with program.build(report, options.include, mounted) as plain, Builder.opened(client, report) as builder:

        def on_code(names: Collection[str]) -> None:
            sent = additions.note_code(names) if additions else names
            if plain.on_code:
                plain.on_code(sent)

        build = replace(plain, base=base, on_code=on_code, settings={"collectstatic": False, **settings})
        gpu = options.gpu_resource if options.gpus else ""
        architecture = await builder.architecture_for(options.node_selector, gpu)
        image = await builder.from_python(replace(build, namespace=namespace, python=python), architecture)
        if additions:
            image = await asyncio.to_thread(additions.complete, image)
        pushed = await push_image(client, namespace, image_name(program.home.name), image)
    if pushed.sent_bytes > 1e6:
        report(f"sent {pushed.sent_bytes / 1e6:.0f} MB")
    return Package(pushed.reference, program.directory, program.command_with(), architecture=architecture)


def _with_existing_image(program: Program, options: Options) -> Package:
    if options.include:
        raise ConfigError("`include` needs a build; to add files to an image, name it as `base` instead of `image`")
    modules = program.modules()
    if sum(path.stat().st_size for path in modules.values()) > MAX_LOOSE_BYTES:
        limit = f"{MAX_LOOSE_BYTES >> 10} KiB"
        raise ConfigError(f"the script and its modules exceed {limit}; name the image as `base` instead of `image`")
    command = program.command_with(f"{CODE}/{program.script.name}" if program.script else "")
    return Package(options.image, "", command, {name: path.read_bytes() for name, path in modules.items()})
