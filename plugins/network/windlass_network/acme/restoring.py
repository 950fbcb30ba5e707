"""The restore rules of ACME. The CA's accounts and rate limits do not go back in time. Pure."""

from windlass.apis.resources import CONFIGMAPS, SECRETS
from windlass.objects import labels_of
from windlass.plugin.interfaces.restore import Restore
from windlass_network.acme.history import LABEL
from windlass_network.ingress.challenges import ACME_ACCOUNT


def keep(restore: Restore) -> None:
    """Keep the account, and the history of orders."""
    restore.keep_existing(CONFIGMAPS, lambda obj: LABEL in labels_of(obj))
    restore.keep_existing(SECRETS, lambda obj: restore.name_of(obj) == ACME_ACCOUNT)


def silence(restore: Restore) -> None:
    """Order no certificates with the original's account."""
    if restore.remove_setting("windlass-network-acme"):
        restore.notes.append("turn off ACME")
