"""Finds the Docker containers, other than Windlass's, that can write to a service's data."""

from collections.abc import Sequence
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import PurePosixPath

from windlass import Obj, RuntimeDriverError
from windlass.plugin.hostfs.threads import in_own_thread
from windlass_compose.guard.holds import find_image
from windlass_compose.guard.mounts import data_mounts
from windlass_compose.guard.sharing import NODE_LABEL, Mount, Sharing, Writer, allowed_names, sharing_of, writer_of
from windlass_compose.markers import SHARES_DATA
from windlass_hostlib.docker import DockerEngine, NotFound
from windlass_hostlib.workers import GuardedNode


class OtherWriters:
    """Reads the running containers from Docker. Its methods raise RuntimeDriverError."""

    def __init__(self, engine: DockerEngine, node: GuardedNode) -> None:
        self._engine = engine
        self._node = node

    async def running(self) -> list[Writer]:
        """Return the running, paused and restarting writers. There are none if the agent cannot reach a daemon."""
        try:
            rows = await self._engine.request("GET", "/containers/json")
        except RuntimeDriverError as error:
            if is_absent(error):
                return []
            raise
        found = []
        for row in rows:
            labels = row.get("Labels") or {}
            is_exempt = NODE_LABEL in labels or labels.get(SHARES_DATA) == "true"
            if not is_exempt and any(mount["RW"] for mount in row.get("Mounts") or ()):
                with suppress(NotFound):
                    found.append(writer_of(await self._engine.request("GET", f"/containers/{row['Id']}/json")))
        return sorted(found, key=lambda writer: writer.name)

    async def sharing(
        self, pod: Obj, container: Obj, others: Sequence[Writer], *, only_second_writers: bool = False
    ) -> list[Sharing]:
        """Return which of the others share a container's data without the service's consent."""
        allowed = allowed_names(pod)
        others = [other for other in others if not any(fnmatchcase(other.name, pattern) for pattern in allowed)]
        mounts = []
        for mount in data_mounts(pod, container):
            path = self._node.volume_path(pod, mount["name"])
            if path:
                mounts.append(Mount(PurePosixPath(path, mount.get("subPath", "")), PurePosixPath(mount["mountPath"])))
        if not (others and mounts):
            return []
        image = await find_image(self._engine, container["image"])
        own = Writer(pod["metadata"]["name"], container["name"], container["image"], image.get("Id", ""), mounts)
        found = await in_own_thread(
            lambda: [sharing_of(own, other, only_second_writers=only_second_writers) for other in others]
        )
        return [sharing for sharing in found if sharing]


def is_absent(error: RuntimeDriverError) -> bool:
    """Return whether an error means that there is no daemon for this agent, rather than one that fails."""
    cause = getattr(error.__cause__, "os_error", None)
    return isinstance(cause, FileNotFoundError | ConnectionRefusedError | PermissionError)
