"""Keeps removed users and replaced tokens revoked in a restore. Pure."""

from windlass import ObjView
from windlass.apis.resources import SECRETS
from windlass.plugin.interfaces.restore import Restore
from windlass_users.tokens import PREFIX, SYSTEM, TYPE, user_of


def keep(restore: Restore) -> None:
    """Leave the backup's users as they are now, or list those whose kubeconfigs work again."""
    names = (name.removeprefix(f"{SYSTEM}/{PREFIX}") for name in restore.keep_revoked(SECRETS, _is_user))
    restore.note("keep users removed or renewed (see --allow-revoked-access)", names)
    for user in map(user_of, filter(_is_user, restore.revived(SECRETS))):
        if user.digest:
            restore.access.append(f"user {user.name}, with the kubeconfig that expires at {user.expires}")


def _is_user(secret: ObjView) -> bool:
    return secret.get("type") == TYPE and secret["metadata"].get("namespace") == SYSTEM
