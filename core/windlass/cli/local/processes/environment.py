"""The environment variables that a cluster was started with, for commands that start its processes again."""

import os
import re
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from windlass.cli.local.processes.records import Records, is_server

SETTINGS = re.compile(r"WINDLASS_\w+|PATH|PYTHONPATH|TMPDIR|SSL_CERT_(FILE|DIR)|(?i:(https?|no)_proxy)", re.ASCII)
NOT_SETTINGS = re.compile(
    r"WINDLASS_(URL|CA|TOKEN|CERTIFICATE_KEY|BACKUP_PASSPHRASE|FAILPOINTS|DATA_DIR|PLUGINS_DIR|INHERITED_CONFIG"
    r"|CLUSTER_PLUGINS(_NODE)?)"
)
"""Those of clients and single commands, and those that the cluster remembers anyway."""


def running_environment(records: Records) -> dict[str, str]:
    """Return the environment of the API server, or else of another running process. Empty if none runs."""
    for record in records.all():
        if record.running and is_server(record.command):
            with suppress(OSError):
                entries = os.fsdecode(Path(f"/proc/{record.pid}/environ").read_bytes()).split("\0")
                return dict(entry.split("=", 1) for entry in entries if "=" in entry)
    return {}


def inherit_settings(records: Records, *others: str) -> None:
    """Set the running cluster's settings that this shell lacks, such as the store's credentials, and the `others`."""
    environment = running_environment(records)
    for name in {*settings_in(environment), *others} & environment.keys():
        os.environ.setdefault(name, environment[name])


def settings_in(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that Windlass's processes read. Pure."""
    names = (name for name in environment if SETTINGS.fullmatch(name) and not NOT_SETTINGS.fullmatch(name))
    return {name: environment[name] for name in names}
