"""The configMap, secret, downwardAPI and projected drivers: API data as atomically updated files."""

import asyncio

from windlass import ApiError, ObjView, VolumeDriverError
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.privileges import Ability, can
from windlass.plugin.interfaces.volume import Published, PublishRequest, VolumeAccess
from windlass_storage import atomic_writer
from windlass_storage.atomic_writer import FileContent
from windlass_storage.binding import driver_errors
from windlass_storage.ephemeral import EphemeralDriver, make_directory
from windlass_storage.payload import Budget, common_user, default_mode_of, keyed_files, pod_files

PRIVATE_TOKEN_MODE = 0o600
KINDS = {"configMap": "ConfigMap", "secret": "Secret"}


class ApiDataDriver(EphemeralDriver):
    """Writes a payload into the pod's directory, read-only for containers. All but ConfigMap volumes use a tmpfs."""

    source = ""
    in_memory = True

    def __init__(self) -> None:
        self.sources = (self.source,)

    async def node_publish_volume(self, request: PublishRequest, access: VolumeAccess) -> Published:
        """Fetch the data, and write it if it changed."""
        files, refresh = await self.payload(request.volume[self.source] or {}, request, access)
        with driver_errors():
            await asyncio.to_thread(self._write, request, files)
        return Published(request.target, refresh_seconds=refresh, readonly=True)

    def _write(self, request: PublishRequest, files: atomic_writer.Payload) -> None:
        make_directory(request.target, in_memory=self.in_memory)
        group = request.fs_group

        def prepare(directory: str) -> None:
            if group is not None:
                trees.give_to_group(directory, group, readonly=True)

        added = 0 if group is None else trees.READ_ONLY
        if atomic_writer.write(request.target, files, prepare=prepare, added_bits=added):
            prepare(request.target)  # the volume's root and the links

    async def payload(
        self, source: ObjView, request: PublishRequest, access: VolumeAccess
    ) -> tuple[dict[str, FileContent], float | None]:
        """Return the files, and the seconds until they must be refreshed, or None. Raises VolumeDriverError."""
        return await projection({self.source: source}, default_mode_of(source), request, access, Budget())


class ConfigMapDriver(ApiDataDriver):
    """A ConfigMap's keys."""

    source = "configMap"
    in_memory = False


class SecretDriver(ApiDataDriver):
    """A Secret's keys."""

    source = "secret"


class DownwardApiDriver(ApiDataDriver):
    """Fields of the pod itself."""

    source = "downwardAPI"


class ProjectedDriver(ApiDataDriver):
    """Several sources in one directory. A later source's file replaces an earlier one's."""

    source = "projected"

    async def payload(
        self, source: ObjView, request: PublishRequest, access: VolumeAccess
    ) -> tuple[dict[str, FileContent], float | None]:
        """Collect all sources. The error lists every source that failed."""
        files: dict[str, FileContent] = {}
        waits: list[float] = []
        problems: list[str] = []
        mode = default_mode_of(source)
        budget = Budget()
        for entry in source.get("sources") or ():
            try:
                found, wait = await projection(entry, mode, request, access, budget)
            except VolumeDriverError as error:
                if budget.size_bytes < 0:
                    raise
                problems.append(str(error))
                continue
            files.update(found)
            if wait is not None:
                waits.append(wait)
        if problems:
            raise VolumeDriverError(problems[0] if len(problems) == 1 else f"[{', '.join(problems)}]")
        return files, min(waits, default=None)


async def projection(
    entry: ObjView, mode: int, request: PublishRequest, access: VolumeAccess, budget: Budget
) -> tuple[dict[str, FileContent], float | None]:
    """Return one projected source's files, and the seconds until they must be refreshed, or None."""
    for key in KINDS:
        if entry.get(key) is not None:
            return await fetch_files(key, entry[key], mode, request, access, budget), None
    if entry.get("downwardAPI") is not None:
        return pod_files(entry["downwardAPI"].get("items"), request, mode, budget), None
    if entry.get("serviceAccountToken") is not None:
        return await token_file(entry["serviceAccountToken"], mode, request, access)
    given = next((key for key, value in entry.items() if value is not None), "")
    if not given:
        return {}, None
    raise VolumeDriverError(f"projected source {given!r} is not supported on this node")


async def fetch_files(
    key: str, source: ObjView, mode: int, request: PublishRequest, access: VolumeAccess, budget: Budget
) -> dict[str, FileContent]:
    """Return the files of a ConfigMap or Secret source."""
    kind = KINDS[key]
    name = source.get("secretName") or source.get("name") or ""
    try:
        obj = await access.fetch(kind, request.pod["metadata"]["namespace"], name)
    except ApiError as error:
        raise VolumeDriverError(str(error)) from error
    return keyed_files(kind, obj, source, mode, budget)


async def token_file(
    source: ObjView, mode: int, request: PublishRequest, access: VolumeAccess
) -> tuple[dict[str, FileContent], float]:
    """Return the service account token's file. It is private if the pod has an fsGroup or runs as one user."""
    seconds = source.get("expirationSeconds")
    try:
        token, wait = await access.token(
            request.pod, source.get("audience") or "", 3600 if seconds is None else seconds
        )
    except ApiError as error:
        raise VolumeDriverError(f"failed to fetch token: {error}") from error
    owner = common_user(request.pod) if can(Ability.CHOWN) else None
    if owner is not None or request.fs_group is not None:
        mode = PRIVATE_TOKEN_MODE
    return {source["path"]: FileContent(token.encode(), mode, owner)}, wait
