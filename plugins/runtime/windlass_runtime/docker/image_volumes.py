"""Copies an image for image volumes by exporting a container, which works with every version and storage driver."""

import asyncio
from contextlib import aclosing
from pathlib import Path
from tempfile import TemporaryFile

from windlass import RuntimeDriverError
from windlass_oci.disk import check_free_space
from windlass_runtime.docker.scratch import Scratch
from windlass_runtime.process.images.copies import unpack_archive

STALL_SECONDS = 60.0


async def export_image(scratch: Scratch, image_id: str, directory: Path) -> None:
    """Copy an image's files into a directory. Raises RuntimeDriverError and OSError."""
    with TemporaryFile(dir=directory.parent) as archive:
        try:
            async with (
                scratch.container(image_id) as container_id,
                asyncio.timeout(STALL_SECONDS) as stall,
                aclosing(scratch.engine.stream(f"/containers/{container_id}/export", {})) as chunks,
            ):
                async for chunk in chunks:
                    check_free_space(directory)
                    await asyncio.to_thread(archive.write, chunk)
                    stall.reschedule(asyncio.get_running_loop().time() + STALL_SECONDS)
        except TimeoutError:
            raise RuntimeDriverError(f"Docker sent no data for {STALL_SECONDS:g} s") from None
        await asyncio.to_thread(unpack_archive, archive, directory)
    (directory / ".dockerenv").unlink(missing_ok=True)
