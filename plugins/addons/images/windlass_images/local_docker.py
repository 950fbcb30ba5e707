"""The user's Docker, through the `docker` command so that contexts, logins and builders apply. Most calls block."""

import asyncio
import json
import os
import shutil
import subprocess
import tempfile
import uuid
from collections.abc import AsyncIterator, Callable, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import IO, Any

from windlass.errors import WindlassError
from windlass.plugin.hostfs.files import staging_directory
from windlass.plugin.hostfs.packages import install_hint
from windlass_images.image import Image, write_archive
from windlass_oci.content import MAX_UNPACKED_BYTES, ArchivedImage, ImageArchive

INSPECT_SECONDS = 30
SAVE_SECONDS = 3600
BUILD_SECONDS = 6 * 3600
STDERR = 2


class DockerError(WindlassError):
    """The `docker` command is missing or failed."""


def find_docker() -> str:
    """Return the path of the `docker` command. Raises DockerError."""
    path = shutil.which("docker")
    if path is None:
        raise DockerError(f"the command `docker` is not on the PATH; to install Docker, {install_hint('docker.io')}")
    return path


def _run(*arguments: str, timeout_seconds: float) -> str:
    what = " ".join(["docker", *arguments[:2]])
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            [find_docker(), *arguments], capture_output=True, text=True, check=False, timeout=timeout_seconds
        )
    except subprocess.TimeoutExpired:
        raise DockerError(f"`{what}` did not finish within {timeout_seconds} s") from None
    if done.returncode:
        raise DockerError(f"`{what}` failed: {done.stderr.strip()}")
    return done.stdout


def inspect_image(name: str) -> Mapping[str, Any]:
    """Return what `docker image inspect` prints for an image. Raises DockerError, also if Docker does not have it."""
    return dict(json.loads(_run("image", "inspect", "--", name, timeout_seconds=INSPECT_SECONDS))[0])


def check_daemon() -> None:
    """Raise DockerError unless the user can reach a daemon."""
    _run("version", timeout_seconds=INSPECT_SECONDS)


@asynccontextmanager
async def loaded_image(image: Image, name: str) -> AsyncIterator[str]:
    """Put an image into Docker under a new name until the block ends, and yield its reference. Raises DockerError."""
    reference = f"{name}:latest"
    try:
        with tempfile.NamedTemporaryFile(prefix="windlass-", dir=staging_directory()) as file:
            await asyncio.to_thread(write_archive, image, reference, file)
            file.flush()
            await asyncio.to_thread(_run, "image", "load", f"--input={file.name}", timeout_seconds=SAVE_SECONDS)
        yield reference
    finally:
        with suppress(DockerError):
            _run("image", "rm", reference, timeout_seconds=SAVE_SECONDS)


async def run_container(
    name: str, arguments: Sequence[str], text: bytes, output: IO[bytes], log: Callable[[bytes], None]
) -> int:
    """Run `docker run` with `text` as its input, and return its status. The container is always removed."""
    command = [find_docker(), "run", f"--name={name}", "--interactive", "--log-driver=none", *arguments]
    process = await asyncio.create_subprocess_exec(
        *command, stdin=subprocess.PIPE, stdout=output, stderr=subprocess.PIPE
    )
    assert process.stdin is not None
    assert process.stderr is not None
    try:
        process.stdin.write(text)
        process.stdin.close()
        while data := await process.stderr.read(1 << 16):
            log(data)
        return await process.wait()
    finally:
        with suppress(DockerError):
            _run("container", "rm", "--force", name, timeout_seconds=SAVE_SECONDS)


@contextmanager
def built_image(arguments: Sequence[str], text: str, variables: Mapping[str, str]) -> Iterator[str]:
    """Run `docker build` with `text` as its input, and yield a temporary name of the image. Raises DockerError.

    `--iidfile` does not identify the image: buildx before 0.36 writes the digest of its configuration there, and the
    containerd image store knows it only by that of its manifest. Another build could move the caller's own tags.
    """
    name = f"windlass-build:{uuid.uuid4().hex}"
    _build([f"--tag={name}", *arguments], text, variables)
    try:
        if not _run("image", "ls", "--quiet", name, timeout_seconds=INSPECT_SECONDS).strip():
            # A builder outside the daemon has only cached the result. Without buildx, this option is an error.
            _build([f"--tag={name}", "--load", *arguments], text, variables)
        yield name
    finally:
        with suppress(DockerError):
            _run("image", "rm", "--no-prune", name, timeout_seconds=SAVE_SECONDS)


def _build(arguments: Sequence[str], text: str, variables: Mapping[str, str]) -> None:
    # An attestation has the time of the build, which would give an unchanged image a new id.
    environment = {"BUILDX_NO_DEFAULT_ATTESTATIONS": "1", **os.environ, **variables}
    command = [find_docker(), "build", *arguments]
    try:
        done = subprocess.run(  # noqa: S603 - no shell
            command, input=text.encode(), stdout=STDERR, env=environment, check=False, timeout=BUILD_SECONDS
        )
    except subprocess.TimeoutExpired:
        raise DockerError(f"`docker build` did not finish within {BUILD_SECONDS} s") from None
    if done.returncode:
        raise DockerError(f"`docker build` failed with status {done.returncode}; its output is above")


@contextmanager
def saved_image(name: str, *, machine: str = "") -> Iterator[tuple[ImageArchive, ArchivedImage]]:
    """Yield a local image as a temporary archive. `machine` chooses among its platforms, if it has several.

    Raises DockerError, ArchiveError and OSError.
    """
    image_id = inspect_image(name)["Id"]  # a name without a tag would save all of its tags
    with tempfile.TemporaryDirectory(prefix="windlass-", dir=staging_directory()) as scratch:
        path = Path(scratch, "image.tar")
        _run("image", "save", "--output", str(path), image_id, timeout_seconds=SAVE_SECONDS)
        with ImageArchive.opened(path, limit=MAX_UNPACKED_BYTES, machine=machine) as archive:
            yield archive, archive.images(accept_mislabelled=True)[0]
