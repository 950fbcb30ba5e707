"""Keeps a restore from losing or deleting machines, and a drill from touching the original's."""

import uuid
from collections.abc import Iterable

from windlass import Obj
from windlass.apis.resources import NAMESPACES, SECRETS
from windlass.plugin.interfaces.restore import Restore
from windlass_pools.names import CLUSTER_ANNOTATION, POOLS, SECRET_NAMESPACE


def keep(restore: Restore) -> None:
    """Keep the pools and their credentials as they are now, like the machines that they describe."""
    if restore.present is None:
        return
    secrets = _secrets_of([*restore.objects.of(POOLS), *restore.present.of(POOLS)])
    restore.note("keep machine pools as they are now", restore.keep_present(POOLS))
    restore.keep_present(SECRETS, lambda secret: restore.name_of(secret) in secrets)


def forget_machines(restore: Restore) -> None:
    """Pause the pools. The store no longer shows which machines have data, and those may have the only copy."""
    if restore.is_drill:
        return
    for pool in restore.objects.of(POOLS):
        pool["spec"]["paused"] = True
        restore.warnings.append(
            f"machine pool {restore.name_of(pool)} is paused, and its machines may still run and cost money. "
            "Save their data, and then remove its `spec.paused`: it deletes those that have not joined again"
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
