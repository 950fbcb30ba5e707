"""Warn when a change of the configuration file does more, or less, than it seems to.

Another file replaces all settings of the previous one. However, the options that `up` remembers and a Node's labels
outlive their keys. A file is usually edited in place, so the names of its keys are recorded for the next comparison.
"""

import json
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from windlass.cli.local.cluster import LocalCluster
from windlass.cli.local.command_lines import CLUSTER_CHOICES
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.output import warn
from windlass.config.text import read_text
from windlass.errors import ConfigError
from windlass.files import write_atomically

RECORD = "config-keys"
"""A file in `run`, where the suffix .json is reserved for processes."""
BACKUPS = "plugins.config.windlass-stores.backup"
PLURAL_FIELDS = {"cluster_cidr": "cluster_cidrs", "service_cidr": "service_cidrs"}


@dataclass(frozen=True, slots=True)
class Outline:
    """The dotted keys of a configuration file, and the keys of its `node_labels`. Values may be secret."""

    path: str
    keys: list[str]
    labels: list[str]


def check_backups_kept(known: LocalCluster | None, config: str) -> None:
    """Raise ConfigError if the file `config` would end the scheduled backups of the file that it replaces."""
    if known is None or not known.config or config in ("", known.config):
        return
    # Not the record: deleting the section from the previous file is the way to end them.
    if _schedules_backups(known.config) and not _schedules_backups(config):
        raise ConfigError(
            f"{config} would replace {known.config}, and so end the scheduled backups; "
            f"copy the section [{BACKUPS}] to the new file, or delete it from the previous one"
        )


def _schedules_backups(path: str) -> bool:
    outline = _read_outline(path)
    return outline is not None and f"{BACKUPS}.directory" in outline.keys


def note_config_changes(known: LocalCluster | None, cluster: LocalCluster, data_dir: DataDir) -> None:
    """Warn about what the cluster's file no longer sets, and record its keys. `known` is the previous cluster."""
    if not cluster.config:
        return
    current = _read_outline(cluster.config)
    if current is None:
        return
    if known is not None and known.config:
        previous = _recorded_outline(known.config, data_dir) or _read_outline(known.config)
        if previous is not None:
            _warn_about_keys(previous, current, known, cluster)
            _warn_about_labels(previous, current)
    record = data_dir.run / RECORD
    try:
        write_atomically(record, json.dumps(asdict(current)))
    except OSError as error:  # a full disk must not prevent a restart
        warn(f"cannot write {record}: {error.strerror}; the next start may not report keys that you remove")


def _warn_about_keys(previous: Outline, current: Outline, known: LocalCluster, cluster: LocalCluster) -> None:
    dropped = []
    for key in sorted(set(previous.keys) - set(current.keys)):
        option = key.partition(".")[2]
        field = PLURAL_FIELDS.get(option, option)
        if option in CLUSTER_CHOICES and getattr(known, field) == getattr(cluster, field):
            warn(f"{current.path} does not set {key}, but the cluster remembers its value; to change it, set a new one")
        else:
            dropped.append(key)
    if dropped and previous.path != current.path:
        warn(
            f"{current.path} replaces {previous.path}, so these settings are dropped: {', '.join(dropped)}; "
            "to keep them, copy them to the new file and run `windlass restart`"
        )


def _warn_about_labels(previous: Outline, current: Outline) -> None:
    removals = " ".join(f"{key}-" for key in previous.labels if key not in current.labels)
    if removals:
        warn(
            "labels that are no longer in node_labels stay on the Node; "
            f"to remove them, run `kubectl label node NAME {removals}`"
        )


def _recorded_outline(path: str, data_dir: DataDir) -> Outline | None:
    """Return None unless the record is of this file. A stored one may be of another."""
    try:
        outline = Outline(**json.loads((data_dir.run / RECORD).read_bytes()))
    except OSError, ValueError, TypeError:
        return None
    return outline if outline.path == path else None


def _read_outline(path: str) -> Outline | None:
    """Return None for a file that is missing or invalid, as a replaced one may be."""
    import tomllib  # noqa: PLC0415 - most clusters have no file

    try:
        settings = dict(_flatten(tomllib.loads(read_text(Path(path), "configuration file"))))
    except ConfigError, tomllib.TOMLDecodeError:
        return None
    pairs = str(settings.pop("hostagent.node_labels", "")).split(",")
    return Outline(path, list(settings), [pair.partition("=")[0] for pair in pairs if pair])


def _flatten(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for key, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{key}.")
        else:
            yield f"{prefix}{key}", value
