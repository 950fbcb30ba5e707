"""Step: create a container's termination message file, and read it with a size limit."""

import asyncio
import os
import posixpath
import shutil
import stat
from contextlib import aclosing, suppress
from pathlib import Path

from windlass import Obj, RuntimeDriverError
from windlass.files import descriptor_of
from windlass.logs import get_logger
from windlass.plugin.interfaces.runtime import ContainerStatus, Mount
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.plan import spec_containers
from windlass_hostagent.pods.steps import host_ids
from windlass_hostagent.pods.steps.node_files import SIMULATED, remove_node_files

DEFAULT_PATH = "/dev/termination-log"
MAX_FILE_BYTES = 4096
"""This and the following limits are the kubelet's."""
MAX_POD_BYTES = 12 * 1024
"""The limit for all containers of a pod together, which keeps its status small."""
MAX_LOG_BYTES = 2048
MAX_LOG_LINES = 80
INVALID_BYTES = dict.fromkeys((0, *range(0xDC80, 0xDD00)), "\ufffd")
"""NUL, with which the API server would reject the whole status, and each byte that is not UTF-8, as in Kubernetes."""
LOG_SECONDS = 30.0
log = get_logger(__name__)


def attempt_dir(context: AgentContext, uid: str, container: str, attempt: int) -> Path:
    """Return the directory of one attempt of one container on this node."""
    return context.data_dir / "pods" / uid / "containers" / container / str(attempt)


def prepare_message_log(context: AgentContext, pod: Obj, container: Obj, attempt: int) -> list[Mount]:
    """Create the file, writable by any user, and return its mount; none in a simulation. Safe to repeat.

    It blocks for a few small calls to the local disk, which cost less than a thread when pods start in bursts.
    """
    if context.runtime_name == SIMULATED:
        return []
    folder = str(attempt_dir(context, pod["metadata"]["uid"], container["name"], attempt))
    os.makedirs(folder, exist_ok=True)  # noqa: PTH103 - a Path's own way takes twice as long
    path = f"{folder}/termination-log"
    with descriptor_of(path, os.O_CREAT | os.O_WRONLY | os.O_NOFOLLOW) as descriptor:
        os.fchmod(descriptor, 0o666)
    target = posixpath.join("/", container.get("terminationMessagePath") or DEFAULT_PATH)
    return [Mount(path, target, selinux_relabel="private")]


def _read_file(path: Path) -> bytes:
    """Read the last bytes of a regular file. Return nothing if it is missing or of another type."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return b""
    with os.fdopen(descriptor, "rb") as file:
        status = os.fstat(descriptor)
        if not stat.S_ISREG(status.st_mode):
            return b""
        file.seek(max(0, status.st_size - MAX_FILE_BYTES))
        return file.read(MAX_FILE_BYTES)


async def _log_tail(context: AgentContext, container_id: str) -> bytes:
    """Return the end of the container's log."""
    kept: list[bytes] = []
    size = 0
    try:
        lines = context.runtime.container_logs(container_id, follow=False, tail=MAX_LOG_LINES)
        async with asyncio.timeout(LOG_SECONDS), aclosing(lines) as found:  # type: ignore[type-var]
            async for line in found:
                kept.append(line.content[-MAX_LOG_BYTES:])
                size += len(kept[-1])
                while size - len(kept[0]) >= MAX_LOG_BYTES:
                    size -= len(kept.pop(0))
    except (RuntimeDriverError, TimeoutError) as error:
        log.warning("termination_log_unreadable", container=container_id, error=str(error) or "no response")
    return b"".join(kept)[-MAX_LOG_BYTES:]


async def read_message(context: AgentContext, pod: Obj, container: Obj, ended: ContainerStatus) -> str:
    """Return an exited container's message: the runtime's error, then its file or, if the policy allows, its log.

    As in the kubelet, the end of the file or log is read, and the start of that is kept if the pod's limit applies.
    """
    folder = attempt_dir(context, pod["metadata"]["uid"], ended.name, ended.attempt)
    text = _read_file(folder / "termination-log")
    fall_back = container.get("terminationMessagePolicy") == "FallbackToLogsOnError"
    if not text and fall_back and ended.exit_code != 0 and ended.started_at > 0:
        text = await _log_tail(context, ended.id)
    message = b": ".join(part for part in (ended.message.encode(errors="replace"), text) if part)
    share = MAX_POD_BYTES // max(1, len(spec_containers(pod)))
    return message[:share].decode(errors="surrogateescape").translate(INVALID_BYTES)


def remove_attempt(context: AgentContext, uid: str, container: str, attempt: int) -> None:
    """Remove the files of one attempt. Blocks; safe to repeat."""
    shutil.rmtree(attempt_dir(context, uid, container, attempt), ignore_errors=True)


def remove_pod_files(context: AgentContext, uid: str) -> None:
    """Remove the containers' files of a pod, and its directory when nothing else is in it. Blocks; safe to repeat."""
    folder = context.data_dir / "pods" / uid
    shutil.rmtree(folder / "containers", ignore_errors=True)
    remove_node_files(context, uid)
    host_ids.release(folder.parent, uid)
    context.log_files.remove(uid)
    with suppress(OSError):  # volumes may still be there: their own teardown removes them
        folder.rmdir()
