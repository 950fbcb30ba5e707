"""Keeps a restore from losing or deleting machines, and a drill from touching the original's."""

import uuid
from collections.abc import Iterable

from windlass import Obj
from windlass.apis.resources import NAMESPACES, NODES, PERSISTENTVOLUMES, SECRETS
from windlass.plugin.interfaces.restore import Restore
from windlass_pools.holds import local_volumes
from windlass_pools.names import CLUSTER_ANNOTATION, POOLS, SECRET_NAMESPACE


def keep(restore: Restore) -> None:
    """Keep the pools and their credentials as they are now, like the machines that they describe."""
    if restore.present is None:
        return
    secrets = _secrets_of([*restore.objects.of(POOLS), *restore.present.of(POOLS)])
    restore.note("keep machine pools as they are now", restore.keep_present(POOLS))
    restore.keep_present(SECRETS, lambda secret: restore.name_of(secret) in secrets)
    volumes = restore.present.of(PERSISTENTVOLUMES)
    newer = [volume for volume in volumes if restore.backup.counterpart(PERSISTENTVOLUMES, volume) is None]
    for pool in restore.objects.of(POOLS):
        names = [machine["name"] for machine in (pool.get("status") or {}).get("machines") or ()]
        with_data = [name for name in names if any(local_volumes(name, restore.present.get(NODES, name), newer))]
        if with_data:
            _pause(restore, pool, f"the backup lacks volumes of {', '.join(with_data)}")


def forget_machines(restore: Restore) -> None:
    """Pause the pools. The store no longer shows which machines have data, and those may have the only copy."""
    if restore.is_drill:
        return
    for pool in restore.objects.of(POOLS):
        _pause(restore, pool, "its machines may still run")


def _pause(restore: Restore, pool: Obj, reason: str) -> None:
    pool["spec"]["paused"] = True
    restore.warnings.append(
        f"machine pool {restore.name_of(pool)} is paused, because {reason}. Its machines still cost money: "
        "save their data, and then remove `spec.paused`, after which it deletes those that seem unused"
    )


def silence(restore: Restore) -> None:
    """Remove the pools and their credentials. A pool that is created in the drill marks its machines differently."""
    secrets = _secrets_of(restore.objects.of(POOLS))
    restore.note("remove machine pools", restore.remove_all(POOLS))
    restore.remove_all(SECRETS, lambda secret: restore.name_of(secret) in secrets)
    system = restore.objects.get(NAMESPACES, SECRET_NAMESPACE)
    if system:
        system["metadata"].setdefault("annotations", {})[CLUSTER_ANNOTATION] = str(uuid.uuid4())


def _secrets_of(pools: Iterable[Obj]) -> set[str]:
    return {f"{SECRET_NAMESPACE}/{pool['spec']['provider'].get('secretName', '')}" for pool in pools}
