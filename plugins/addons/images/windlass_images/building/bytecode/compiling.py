"""Runs the compiler on the modules of several layers at once, on this machine or in a container."""

import asyncio
import json
import posixpath
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from windlass_images.building.bytecode import compiler
from windlass_images.building.bytecode.modules import Modules
from windlass_images.building.errors import BuildError
from windlass_images.building.interpreter import Interpreter
from windlass_images.building.layers import Directory, Generated, Member, write_layer
from windlass_images.building.running import OWN_DIRECTORY, Step
from windlass_images.building.running.steps import Steps
from windlass_images.building.stack import WORKING_DIRECTORY, Stack
from windlass_images.image import Blob, Layer

SOURCES = f"{OWN_DIRECTORY}/bytecode"
PROGRAM = f"{OWN_DIRECTORY}/compiler.py"
LOCAL_SECONDS = 3600
REPORTED_MODULES = 1000
"""Fewer take only a few seconds on this machine."""


async def compile_layers(parts: Mapping[str, Sequence[Blob]], base: Stack, steps: Steps) -> dict[str, Layer]:
    """Return a layer in the cache's directory for each part that lacks bytecode. Raises WindlassError and OSError."""
    with tempfile.TemporaryDirectory(dir=steps.scratch) as directory:
        batch = _Batch(Path(directory))
        for name, layers in parts.items():
            await asyncio.to_thread(batch.add, name, layers, base.interpreter.minor)
        if not batch.paths:
            return {}
        (batch.directory / compiler.PATHS).write_text(json.dumps(batch.paths), encoding="ascii")
        title = f"compiling {len(batch.paths)} of the libraries' modules for Python {base.interpreter.version}"
        if has_same_bytecode(base.interpreter):
            if len(batch.paths) >= REPORTED_MODULES:
                steps.report(title)
            await asyncio.to_thread(_compile_here, batch.directory)
        else:
            await _compile_in_container(title, batch.directory, base, steps)
        return await asyncio.to_thread(batch.write_layers, steps.cache.directory)


def has_same_bytecode(interpreter: Interpreter) -> bool:
    """Return whether this Python can compile for an image. A minor version has one format on all platforms."""
    is_released = sys.implementation.name == "cpython" and sys.version_info.releaselevel == "final"
    return is_released and sys.version_info.minor == interpreter.minor


class _Batch:
    """The compiler's directory. Files are numbered, so no name from an image becomes a local path. Methods block."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.paths: list[str] = []
        self._parts: dict[str, tuple[Modules, int]] = {}

    def add(self, name: str, layers: Sequence[Blob], minor: int) -> None:
        with tempfile.TemporaryFile(dir=self.directory) as spool:
            modules = Modules(layers, minor, spool)
            self._parts[name] = (modules, len(self.paths))
            for path in modules.uncompiled:
                (self.directory / f"{len(self.paths)}.py").write_bytes(modules.source(path))
                self.paths.append(path)

    def write_layers(self, directory: Path) -> dict[str, Layer]:
        layers = {}
        for name, (modules, first) in self._parts.items():
            compiled = {}
            for number, path in enumerate(modules.uncompiled, first):
                file = self.directory / f"{number}.pyc"
                if not file.exists():
                    raise BuildError(f"the compiler's result lacks {path}")
                # The compiler leaves an empty file for an invalid source.
                if file.stat().st_size:
                    compiled[path] = file
            if compiled:
                layers[name] = modules.write_layer(compiled, directory)
        return layers


def _compile_here(directory: Path) -> None:
    command = [sys.executable, *compiler.OPTIONS, compiler.__file__, str(directory)]
    try:
        subprocess.run(  # noqa: S603 - no shell
            command, stdin=subprocess.DEVNULL, capture_output=True, check=True, timeout=LOCAL_SECONDS
        )
    except subprocess.TimeoutExpired as error:
        raise BuildError(f"the compiler did not finish within {LOCAL_SECONDS} s") from error
    except subprocess.CalledProcessError as error:
        last_line = error.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        raise _failure(error.returncode, last_line) from error


async def _compile_in_container(title: str, directory: Path, base: Stack, steps: Steps) -> None:
    """Send only the sources, since the pod's node may never need the gigabytes beside them."""

    def stack_for(user: int) -> Stack:
        members: dict[str, Member] = {f"{SOURCES}/{file.name}": file for file in directory.iterdir()}
        members[PROGRAM] = Generated(Path(compiler.__file__).read_bytes())
        members[WORKING_DIRECTORY] = Directory()
        return base.with_layers(sources=write_layer(members, steps.scratch, user))

    command = [base.interpreter.path, *compiler.OPTIONS, PROGRAM, SOURCES]
    step = Step(title, [command], collected=SOURCES, needs_root=False)
    outcome = await steps.containers().run(step, stack_for, steps.scratch, steps.scratch)
    if outcome.layer is None:
        raise _failure(outcome.status, outcome.last_line)
    await asyncio.to_thread(_unpack, outcome.layer, directory)


def _unpack(layer: Layer, directory: Path) -> None:
    expected = {f"{source.stem}.pyc" for source in directory.glob("*.py")}
    try:
        with tarfile.open(layer.blob.path) as tar:
            for member in tar:
                name = posixpath.basename(member.name)
                content = tar.extractfile(member) if member.isfile() else None
                if content and name in expected:
                    (directory / name).write_bytes(content.read())
    except tarfile.TarError as error:
        raise BuildError(f"the compiler's result is incomplete: {error}") from error


def _failure(status: int, last_line: str) -> BuildError:
    return BuildError(f"the compiler exited with {status}: {last_line}".removesuffix(": "))
