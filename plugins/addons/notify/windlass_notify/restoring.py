"""Keeps a restore from repeating messages, and a drill from sending any. Pure."""

from windlass.apis.resources import SECRETS
from windlass.plugin.interfaces.restore import Restore
from windlass_notify.names import SECRET_NAMESPACE, TARGETS, secret_name


def keep(restore: Restore) -> None:
    """Keep the present targets with their URLs and their status. A removed one gets no messages again."""
    present = restore.present
    if present is None:
        for target in restore.objects.of(TARGETS):
            target.get("status", {}).pop("outbox", None)  # the original has sent them, or they are outdated
        return
    removed = restore.keep_revoked(TARGETS, lambda target: present.counterpart(TARGETS, target) is None)
    restore.note("keep notification targets removed (see --allow-revoked-access)", removed)
    restore.keep_existing(TARGETS)
    secrets = _secrets_of([*removed, *map(restore.name_of, present.of(TARGETS))])
    restore.keep_present(SECRETS, lambda secret: restore.name_of(secret) in secrets)


def silence(restore: Restore) -> None:
    """Remove the targets. A drill's heartbeat would hide an outage of the original."""
    names = restore.remove_all(TARGETS)
    secrets = _secrets_of(names)
    restore.remove_all(SECRETS, lambda secret: restore.name_of(secret) in secrets)
    restore.note("remove notification targets and heartbeats", names)


def _secrets_of(targets: list[str]) -> set[str]:
    return {f"{SECRET_NAMESPACE}/{secret_name(name)}" for name in targets}
