"""Creates and removes one node's holds in Docker.

A hold is a container that is never started. It refers to a service's image and volumes, so that Docker's prune commands
keep them while the service has no container of its own.
"""

import asyncio
import hashlib
import io
import json
import re
import tarfile
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from windlass import Obj, RuntimeDriverError, WindlassError
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_compose.guard.requests import Hold
from windlass_hostlib.docker import DockerApiError, DockerEngine, NotFound

HOLD_LABEL = "compose.windlass.dev/hold"
"""Its value is `NAMESPACE/PROJECT/SERVICE`."""
OWNER_LABEL = "compose.windlass.dev/hold-owner"
"""On a hold's container: the node that it belongs to."""
EMPTY_IMAGE = "windlass/hold:1"
IMPORT_SECONDS = 30.0
RECORD = "holds.json"
_NEVER_CREATED = {"Name": "local", "Options": {"must-exist": "true"}}
"""Docker would create a volume that has just been deleted, and so hide the loss. It rejects this option only then."""


class Holds:
    """The record in `state_dir` exists whenever Docker may have a hold, so that a purge finds it without the API."""

    def __init__(self, engine: DockerEngine, state_dir: Path) -> None:
        self._engine = engine
        self._record = state_dir / RECORD
        recorded = _read_record(state_dir)
        self.may_exist = bool(recorded)
        # Clusters on one machine can have the same node name. The record keeps the owner if the directory moves.
        self.owner = recorded.get("owner") or _digest(str(state_dir))

    async def reconcile(self, wanted: Mapping[str, Hold]) -> dict[str, str]:
        """Make these the node's only holds, and return the errors by hold. Raises RuntimeDriverError and OSError."""
        if not (wanted or self.may_exist):
            return {}
        params = {"all": "1", "filters": json.dumps({"label": [f"{OWNER_LABEL}={self.owner}"]})}
        rows = await self._engine.request("GET", "/containers/json", params=params)
        existing = {row["Names"][0].removeprefix("/"): row for row in rows}
        if not self.may_exist:
            text = json.dumps({"owner": self.owner, "endpoint": self._engine.endpoint})
            await asyncio.to_thread(write_atomically, self._record, text, sync=True)
            self.may_exist = True
        listing = await self._engine.request("GET", "/volumes")
        volumes = {volume["Name"] for volume in listing["Volumes"] or ()}
        kept = set()
        errors = {}
        for key, hold in wanted.items():
            try:
                kept.add(await self._ensure(key, Hold(hold.image, hold.volumes & volumes), existing))
            except DockerApiError as error:
                errors[key] = str(error)
        # A hold is removed only after its successor exists.
        for name, row in existing.items():
            if name not in kept and row["Labels"][HOLD_LABEL] not in errors:
                with suppress(NotFound):
                    await self._engine.request("DELETE", f"/containers/{row['Id']}", params={"force": "1"})
        if not wanted:
            with suppress(DockerApiError):  # it was never needed, or another cluster uses it
                await self._engine.request("DELETE", f"/images/{EMPTY_IMAGE}")
            await asyncio.to_thread(self._record.unlink, missing_ok=True)
            self.may_exist = False
        return errors

    async def _ensure(self, key: str, hold: Hold, existing: Collection[str]) -> str:
        """Return the name of a hold's container, or '' if Docker has nothing to hold."""
        image = await find_image(self._engine, hold.image) if hold.image else {}
        if not (image or hold.volumes):
            return ""
        volumes = sorted(hold.volumes)
        # Scripts find a service with `docker ps -f name=SERVICE`, so the name must not contain it.
        name = f"windlass-hold-{_digest([self.owner, key, image.get('Id'), volumes])}"
        if name not in existing:
            body = _container(image or await self._empty_image(), volumes)
            body["Labels"] |= {HOLD_LABEL: key, OWNER_LABEL: self.owner}
            await self._engine.request("POST", "/containers/create", params={"name": name}, body=body)
        return name

    async def _empty_image(self) -> Obj:
        """Return an image without files, for a hold that has only volumes. Import it on first use."""
        if not await find_image(self._engine, EMPTY_IMAGE):
            archive = io.BytesIO(bytes(tarfile.RECORDSIZE))
            params = {"fromSrc": "-", "repo": EMPTY_IMAGE}
            async with asyncio.timeout(IMPORT_SECONDS):
                steps = self._engine.messages("/images/create", params, method="POST", data=archive)
                errors = [step["error"] async for step in steps if "error" in step]
            if errors:
                raise RuntimeDriverError(f"cannot create the image {EMPTY_IMAGE}: {errors[0]}")
        return {"Id": EMPTY_IMAGE}


async def find_image(engine: DockerEngine, name: str) -> Obj:
    """Return Docker's description of an image, or {} if it has none of that name. Raises RuntimeDriverError."""
    if not re.fullmatch(r"\w[\w.:@-]*(/\w[\w.:@-]*)*", name):  # the name comes from a pod, and becomes part of a URL
        return {}
    try:
        return dict(await engine.request("GET", f"/images/{quote(name)}/json"))
    except DockerApiError as error:
        if error.status_code not in (400, 404):
            raise
        return {}


async def purge(state_dir: Path) -> None:
    """Remove all of a node's holds. Raises WindlassError."""
    recorded = _read_record(state_dir)
    if not recorded:
        return
    engine = DockerEngine(recorded["endpoint"])
    try:
        await Holds(engine, state_dir).reconcile({})
    except RuntimeDriverError as error:
        command = f"docker container prune --filter label={OWNER_LABEL}={recorded['owner']}"
        raise WindlassError(f"the containers windlass-hold-* remain: {error}; remove them with `{command}`") from None
    finally:
        await engine.close()


def _container(image: Obj, volumes: Collection[str]) -> Obj:
    config = image.get("Config") or {}
    options = {"NoCopy": True, "DriverConfig": _NEVER_CREATED}
    mounts: list[Obj] = [
        {"Type": "volume", "Source": name, "Target": f"/held/{name}", "ReadOnly": True, "VolumeOptions": options}
        for name in volumes
    ]
    # Docker would create an anonymous volume for each VOLUME of the image.
    declared = {path.rstrip("/") for path in config.get("Volumes") or () if path.startswith("/")}
    mounts += [{"Type": "tmpfs", "Target": path} for path in sorted(declared)]
    return {
        "Image": image["Id"],
        "Entrypoint": ["/dev/null/never-started"],
        # With the labels of an image that Compose has built, it would look like one of the project's containers.
        "Labels": {label: "" for label in config.get("Labels") or () if label.startswith("com.docker.compose.")},
        "HostConfig": {"Mounts": mounts, "NetworkMode": "none"},
    }


def _read_record(state_dir: Path) -> dict[str, str]:
    try:
        return dict(json.loads(read_or_empty(state_dir / RECORD)))
    except ValueError:
        return {}


def _digest(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()[:16]
