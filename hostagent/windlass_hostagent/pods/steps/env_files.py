"""Step: read a container's variables from files in its pod's volumes, which other containers may write to."""

import asyncio
import os
import stat
from pathlib import Path

from windlass import Obj
from windlass.plugin.hostfs import beneath
from windlass_hostagent.pod_fields import env_file_references
from windlass_hostagent.pods.config.env import MAX_CHARACTERS, EnvError, FileKey, file_key
from windlass_hostagent.pods.config.env_files import find_value
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import SIMULATED

MAX_FILE_BYTES = 1 << 20


async def read_env_files(context: AgentContext, pod: Obj, container: Obj) -> dict[FileKey, str]:
    """Return the value of each `fileKeyRef` that has one. Raises EnvError."""
    values: dict[FileKey, str] = {}
    if context.runtime_name == SIMULATED:  # no container has written the files
        return values
    for reference in env_file_references(container):
        volume, path, key = file_key(reference)
        where = f'file "{path}" of volume "{volume}"'
        published = context.volumes.published(pod["metadata"]["uid"], volume) if context.volumes else None
        try:
            value = await asyncio.to_thread(_read_value, published.path, path, key) if published else ""
        except (OSError, ValueError) as error:
            raise EnvError(f"couldn't parse env {where}: {error}") from error
        if value:
            values[volume, path, key] = value
        elif not reference.get("optional"):
            raise EnvError(f'environment variable key "{key}" not found in {where}')
        if sum(map(len, values.values())) > MAX_CHARACTERS:
            raise EnvError(f"the variables from files have more than {MAX_CHARACTERS >> 20} MiB")
    return values


def _read_value(volume: str, path: str, key: str) -> str:
    """Return a key's value, or '' if it or its file is missing. Blocks. Raises OSError and ValueError."""
    try:
        with beneath.opened(volume, path.lstrip("/")) as descriptor:
            if not stat.S_ISREG(os.fstat(descriptor).st_mode):  # a FIFO would block, and a device is the node's
                raise ValueError("it is not a regular file")
            with Path(f"/proc/self/fd/{descriptor}").open("rb") as file:
                content = file.read(MAX_FILE_BYTES + 1)
    except FileNotFoundError:
        return ""
    if len(content) > MAX_FILE_BYTES:
        raise ValueError(f"it is larger than {MAX_FILE_BYTES >> 20} MiB")
    return find_value(content.decode("utf-8", "surrogateescape"), key)
