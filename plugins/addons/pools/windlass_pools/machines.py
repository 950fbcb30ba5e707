"""The phases and the names of machines. Pure, except for the random part of a name."""

import hashlib
import json
import secrets
import string
from enum import StrEnum

from windlass import ObjView

RANDOM_LENGTH = 6
"""That of a join token's identifier."""
CHECK_LENGTH = 4
IDLE = "it is idle"
"""The message of a running machine that nothing keeps."""


class Phase(StrEnum):
    """A machine's phase. The only way back is from `DRAINING` to `RUNNING`."""

    CREATING = "Creating"
    STARTING = "Starting"
    RUNNING = "Running"
    DRAINING = "Draining"
    DELETING = "Deleting"


def new_name(cluster: str, pool: str) -> str:
    """Return a name that ends with a checksum, by which `is_own` recognizes it without any record."""
    random = "".join(secrets.choice(string.ascii_lowercase + string.digits) for _ in range(RANDOM_LENGTH))
    return _name(cluster, pool, random)


def is_own(name: str, cluster: str, pool: str) -> bool:
    """Return whether `new_name` chose a name for this pool. A provider's list may wrongly include other machines."""
    return name == _name(cluster, pool, token_identifier(name))


def token_identifier(name: str) -> str:
    """Return the identifier of a machine's join token, which is the random part of its name."""
    return name[-RANDOM_LENGTH - CHECK_LENGTH : -CHECK_LENGTH]


def shape_of(spec: ObjView) -> str:
    """Return a text that changes when a pool's new machines may differ from its earlier ones."""
    parts = [spec.get(key) for key in ("provider", "resources", "labels", "taints", "joinOptions")]
    return hashlib.sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()[:8]


def _name(cluster: str, pool: str, random: str) -> str:
    check = hashlib.sha256(f"{cluster}/{pool}/{random}".encode()).hexdigest()[:CHECK_LENGTH]
    return f"{pool}-{random}{check}"
