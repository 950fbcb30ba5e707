"""Finds, creates and removes Docker's named volumes."""

import json
from collections.abc import Mapping, Sequence
from http import HTTPStatus

from windlass import Obj
from windlass.plugin.interfaces.named_volumes import NamedVolume
from windlass_runtime.docker.engine import DockerApiError, NotFound
from windlass_runtime.docker.sdk import SdkEngine


class NamedVolumes:
    """The part of the driver that implements `VolumeNaming`."""

    _engine: SdkEngine

    async def find_named_volume(self, name: str) -> NamedVolume | None:
        """Return a volume, or None."""
        try:
            return _volume(await self._engine.inspect_volume(name))
        except NotFound:
            return None

    async def create_named_volume(self, name: str, labels: Mapping[str, str]) -> NamedVolume:
        """Create a volume, unless it exists."""
        return _volume(await self._engine.create_volume(name, labels))

    async def remove_named_volume(self, name: str) -> bool:
        """Remove a volume, unless a container has it."""
        try:
            await self._engine.remove_volume(name)
        except NotFound:
            return True
        except DockerApiError as error:
            if error.status_code != HTTPStatus.CONFLICT:
                raise
            return False
        return True

    async def named_volume_users(self, name: str) -> Sequence[str]:
        """Return the running containers that mount a volume."""
        params = {"filters": json.dumps({"volume": [name]})}
        containers = await self._engine.request("GET", "/containers/json", params=params)
        return sorted(container["Names"][0].removeprefix("/") for container in containers)


def _volume(found: Obj) -> NamedVolume:
    is_directory = found["Driver"] == "local" and "device" not in (found.get("Options") or ())
    return NamedVolume(found["Name"], found["Mountpoint"] if is_directory else "", found.get("Labels") or {})
