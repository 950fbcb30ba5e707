"""The API objects of `windlass storage`: a StorageClass, and the Secret with its credentials."""

from base64 import b64decode, b64encode
from collections.abc import Mapping

from windlass import NotFoundError, Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, SECRETS, STORAGECLASSES
from windlass.client import Client
from windlass.objects import annotations_of
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE
from windlass_kinds.objects.volumes import is_default_class
from windlass_storage.remote.share import PROVISIONER, SYSTEM, Share

SECRET_TYPE = "windlass.dev/storage"  # noqa: S105 - not a password
"""Marks the Secrets that `windlass storage` may replace and delete."""
IS_DEFAULT = "storageclass.kubernetes.io/is-default-class"
IS_DEFAULT_BETA = "storageclass.beta.kubernetes.io/is-default-class"
REPLACED_DEFAULTS = "windlass.dev/replaced-defaults"
"""The earlier default classes, newest first. `remove` restores the first that still exists."""


async def all_classes(client: Client) -> dict[str, Obj]:
    """Return the StorageClasses by name."""
    return {
        storage_class["metadata"]["name"]: storage_class
        for storage_class in (await client.list(STORAGECLASSES))["items"]
    }


async def find_class(client: Client, name: str) -> Obj | None:
    """Return a remote class, or None. Raises WindlassError for another provisioner's."""
    found = (await all_classes(client)).get(name)
    if found is not None and found["provisioner"] != PROVISIONER:
        raise WindlassError(f"StorageClass {name} is not remote storage: its provisioner is {found['provisioner']}")
    return found


def new_class(name: str, share: Share, reclaim_policy: str) -> Obj:
    """Build a StorageClass. Pure."""
    parameters = share.parameters()
    if share.address.uses_rclone:
        parameters |= {SECRET_NAME: _secret_name(name), SECRET_NAMESPACE: SYSTEM}
    return {
        "metadata": {"name": name},
        "provisioner": PROVISIONER,
        "parameters": parameters,
        "reclaimPolicy": reclaim_policy,
        "volumeBindingMode": "WaitForFirstConsumer",
        "allowVolumeExpansion": True,
    }


def _secret_name(name: str) -> str:
    return f"windlass-storage-{name}"


async def _find_secret(client: Client, name: str) -> Obj | None:
    try:
        secret = await client.get(SECRETS, _secret_name(name), SYSTEM)
    except NotFoundError:
        return None
    if secret.get("type") != SECRET_TYPE:
        raise WindlassError(f"Secret {SYSTEM}/{_secret_name(name)} was not created by `windlass storage`; rename it")
    return secret


async def read_credentials(client: Client, name: str) -> dict[str, str]:
    """Return a class's credentials."""
    secret = await _find_secret(client, name) or {}
    return {key: b64decode(value).decode() for key, value in (secret.get("data") or {}).items()}


async def write_credentials(client: Client, name: str, credentials: Mapping[str, str]) -> None:
    """Create or replace a class's credentials."""
    data = {key: b64encode(value.encode()).decode() for key, value in credentials.items()}
    secret = await _find_secret(client, name)
    if secret is None:
        secret = {"metadata": {"name": _secret_name(name)}, "type": SECRET_TYPE, "data": data}
        await client.create(SECRETS, secret, SYSTEM)
    else:
        await client.update(SECRETS, {**secret, "data": data})


async def delete_credentials(client: Client, name: str) -> None:
    """Delete a class's credentials, if it has any."""
    if await _find_secret(client, name) is not None:
        await client.delete(SECRETS, _secret_name(name), SYSTEM)


async def make_default(client: Client, name: str) -> None:
    """Make a class the only default."""
    classes = await all_classes(client)
    others = [other for other, storage_class in classes.items() if other != name and is_default_class(storage_class)]
    earlier = [replaced for other in (*others, name) for replaced in _replaced(classes[other])]
    history = ",".join(dict.fromkeys([*others, *earlier]))
    await _annotate(client, name, {IS_DEFAULT: "true", REPLACED_DEFAULTS: history or None})
    for other in others:
        await _annotate(client, other, {IS_DEFAULT: "false", IS_DEFAULT_BETA: None})


async def restore_default(client: Client, removed: Obj) -> str:
    """Make the class that a removed one had replaced the default again. Return its name, or ''."""
    classes = await all_classes(client)
    if not is_default_class(removed) or any(map(is_default_class, classes.values())):
        return ""
    name = next((name for name in _replaced(removed) if name in classes), "")
    if name:
        await _annotate(client, name, {IS_DEFAULT: "true"})
    return name


def _replaced(storage_class: Obj) -> list[str]:
    return list(filter(None, annotations_of(storage_class).get(REPLACED_DEFAULTS, "").split(",")))


async def _annotate(client: Client, name: str, annotations: Mapping[str, str | None]) -> None:
    await client.patch(STORAGECLASSES, name, {"metadata": {"annotations": annotations}})


async def users_of(client: Client, name: str) -> list[str]:
    """Describe a class's claims, and its volumes that have none."""
    claims = (await client.list(PERSISTENTVOLUMECLAIMS))["items"]
    claims = [claim for claim in claims if claim["spec"].get("storageClassName") == name]
    bound = {claim["spec"].get("volumeName") for claim in claims}
    found = [f"claim {claim['metadata']['namespace']}/{claim['metadata']['name']}" for claim in claims]
    volumes = (await client.list(PERSISTENTVOLUMES))["items"]
    own = {volume["metadata"]["name"]: volume for volume in volumes if volume["spec"].get("storageClassName") == name}
    return found + [describe_unclaimed(own[volume]) for volume in sorted(own.keys() - bound)]


def describe_unclaimed(volume: Obj) -> str:
    """Name a volume without a claim, and the command that deletes it if a move has left it. Pure."""
    name = volume["metadata"]["name"]
    if "backup.windlass.dev/old-copy-on" in (volume["metadata"].get("annotations") or {}):
        return f"PersistentVolume {name} (the old copy of a moved claim: `windlass volumes discard {name}`)"
    return f"PersistentVolume {name}"
