"""Takes the means to reach the original's storage servers from a drill. Pure."""

from windlass.apis.resources import SECRETS
from windlass.plugin.interfaces.restore import Restore
from windlass_storage.remote.classes import SECRET_TYPE


def silence(restore: Restore) -> None:
    """Remove the credentials. `restore-cluster` has made the classes local, and detaches their volumes."""
    names = restore.remove_all(SECRETS, lambda secret: secret.get("type") == SECRET_TYPE)
    restore.note("remove the credentials of remote storage", names)
