"""The API objects of `windlass storage`: a StorageClass, and the Secret with its credentials."""

import json
from base64 import b64decode, b64encode
from collections.abc import Iterable, Mapping
from contextlib import suppress

from windlass import AlreadyExistsError, NotFoundError, Obj, WindlassError
from windlass.apimachinery.names import IS_DEFAULT_CLASS, IS_DEFAULT_CLASS_BETA
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS, SECRETS, STORAGECLASSES
from windlass.client import Client
from windlass.objects import annotations_of
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE
from windlass_kinds.objects.volumes import claims_of, is_default_class
from windlass_storage.remote.share import DRIVER, PROVISIONER, SYSTEM, Share

SECRET_TYPE = "windlass.dev/storage"  # noqa: S105 - not a password
"""Marks the Secrets that `windlass storage` may replace and delete."""
REPLACED_DEFAULTS = "windlass.dev/replaced-defaults"
"""The earlier default classes, newest first. `remove` restores the first that still exists."""
SECRET_CLASS = "volume.windlass.dev/secret-class"  # noqa: S105 - a key
"""A PersistentVolume's annotation: the class whose Secret a node must have read before it uses the volume."""
REPLACEMENT = "windlass.dev/replacement-class"
"""An annotation of the Secret while its class is being replaced: the new class, as JSON."""


async def all_classes(client: Client) -> dict[str, Obj]:
    """Return the StorageClasses by name."""
    listed = await client.list(STORAGECLASSES)
    return {storage_class["metadata"]["name"]: storage_class for storage_class in listed["items"]}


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
        parameters |= _secret_parameters(name)
    return {
        "metadata": {"name": name},
        "provisioner": PROVISIONER,
        "parameters": parameters,
        "reclaimPolicy": reclaim_policy,
        "volumeBindingMode": "WaitForFirstConsumer",
        "allowVolumeExpansion": True,
    }


def changed_class(existing: Obj, share: Share, reclaim_policy: str, *, has_secret: bool) -> Obj:
    """Build the replacement of a class, with whatever else an administrator has set in it. Pure."""
    metadata = {key: value for key, value in existing["metadata"].items() if key in ("name", "labels", "annotations")}
    parameters = {key: value for key, value in existing["parameters"].items() if key != "options"}
    parameters |= share.parameters()
    if has_secret:
        parameters |= _secret_parameters(metadata["name"])
    return {**existing, "metadata": metadata, "parameters": parameters, "reclaimPolicy": reclaim_policy}


async def replace_class(client: Client, existing: Obj, wanted: Obj) -> None:
    """Change a class's immutable fields. Its claims and volumes refer to it only by name.

    The class alone names the share's marker. So its Secret has a copy meanwhile, for `finish_replacement`.
    """
    name = existing["metadata"]["name"]
    if await _find_secret(client, name) is None:
        await write_credentials(client, name, {})
    await _note_replacement(client, name, json.dumps(wanted))
    await client.delete(STORAGECLASSES, name, uid=existing["metadata"]["uid"])
    await finish_replacement(client, name)


async def finish_replacement(client: Client, name: str) -> None:
    """Create the class that `replace_class` has deleted, also if that was in a command that was interrupted."""
    secret = await _find_secret(client, name)
    if secret is None or REPLACEMENT not in annotations_of(secret):
        return
    wanted = json.loads(annotations_of(secret)[REPLACEMENT])
    with suppress(AlreadyExistsError):
        await client.create(STORAGECLASSES, wanted)
    if secret.get("data") or SECRET_NAME in wanted["parameters"]:
        await _note_replacement(client, name, None)
    else:
        await delete_credentials(client, name)


async def _note_replacement(client: Client, name: str, wanted: str | None) -> None:
    patch = {"metadata": {"annotations": {REPLACEMENT: wanted}}}
    await client.patch(SECRETS, _secret_name(name), patch, SYSTEM)


async def volumes_on(client: Client, share: Share) -> list[Obj]:
    """Return the PersistentVolumes of a share, at whichever address they were created."""
    found = []
    for volume in (await client.list(PERSISTENTVOLUMES))["items"]:
        source = volume["spec"].get("csi") or {}
        attributes = source.get("volumeAttributes") or {}
        if source.get("driver") == DRIVER and attributes.get("share") == share.id:
            found.append(volume)
    return found


async def require_secret(client: Client, name: str, volumes: Iterable[Obj]) -> None:
    """Make volumes fail without their class's Secret, instead of using the address in their attributes."""
    patch = {"metadata": {"annotations": {SECRET_CLASS: name}}}
    for volume in volumes:
        if SECRET_CLASS not in annotations_of(volume):
            with suppress(NotFoundError):
                await client.patch(PERSISTENTVOLUMES, volume["metadata"]["name"], patch)


async def retain(client: Client, volumes: Iterable[Obj]) -> None:
    """Keep the data of bound volumes when their claims are deleted."""
    patch = {"spec": {"persistentVolumeReclaimPolicy": "Retain"}}
    for volume in volumes:
        if volume.get("status", {}).get("phase") == "Bound":
            with suppress(NotFoundError):
                await client.patch(PERSISTENTVOLUMES, volume["metadata"]["name"], patch)


async def pods_with(client: Client, volumes: Iterable[Obj]) -> list[str]:
    """Return NAMESPACE/NAME of the pods that may have mounted one of the volumes."""
    references = [volume["spec"].get("claimRef") or {} for volume in volumes]
    claims = {(reference.get("namespace"), reference.get("name")) for reference in references}
    found = []
    for pod in (await client.list(PODS))["items"]:
        namespace = pod["metadata"]["namespace"]
        has_ended = pod.get("status", {}).get("phase") in ("Succeeded", "Failed")
        has_claim = any((namespace, claim) in claims for claim, _ in claims_of(pod))
        if has_claim and pod["spec"].get("nodeName") and not has_ended:
            found.append(f"{namespace}/{pod['metadata']['name']}")
    return sorted(found)


def _secret_parameters(name: str) -> dict[str, str]:
    return {SECRET_NAME: _secret_name(name), SECRET_NAMESPACE: SYSTEM}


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
    await _annotate(client, name, {IS_DEFAULT_CLASS: "true", REPLACED_DEFAULTS: history or None})
    for other in others:
        await _annotate(client, other, {IS_DEFAULT_CLASS: "false", IS_DEFAULT_CLASS_BETA: None})


async def restore_default(client: Client, removed: Obj) -> str:
    """Make the class that a removed one had replaced the default again. Return its name, or ''."""
    classes = await all_classes(client)
    if not is_default_class(removed) or any(map(is_default_class, classes.values())):
        return ""
    name = next((name for name in _replaced(removed) if name in classes), "")
    if name:
        await _annotate(client, name, {IS_DEFAULT_CLASS: "true"})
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
