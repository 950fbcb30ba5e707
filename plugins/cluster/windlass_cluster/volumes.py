"""Name the data that `windlass down --purge` would delete or leave. It reads only the disk: the API may be down."""

import os
from collections import defaultdict
from pathlib import Path

from windlass.cli.local.datadir import DataDir
from windlass.plugin.hostfs.files import read_or_empty

CLAIM_NAMES = "agent/*/claim-names/[!.]*"
"""The agents' records: each has the name of a volume, and contains NAMESPACE/NAME of its claim."""
VOLUMES = "agent/*/volumes/*/pvc-*"
SNAPSHOTS = "agent/*/volumes/*/.snapshots/[!.]*"
REMOTE_DRIVERS = "agent/*/remote-drivers/[!.]*"
UNSENT_NOTES = "agent/*/unsent-claims/[!.]*"
"""Each has NAMESPACE/NAME of a remote claim, and the last report of the files that only this machine has."""
RETAINED_NOTES = "agent/*/volumes/local/.retained/[!.]*"
"""Each has a path outside the data directory, and on the next line what to know about it."""
PLUGINS_NOTES = "outlives-purge/[!.]*"
"""Each has one line about what a plugin has created elsewhere, and only the running cluster can remove."""


def describe_volumes(data_dir: DataDir) -> list[str]:
    """Return the claims and snapshots whose data is in a data directory. A volume's claim may be unrecorded."""
    claims = {path.name: read_or_empty(path) for path in data_dir.root.glob(CLAIM_NAMES)}
    volumes = {path.stem for path in data_dir.root.glob(VOLUMES)} | claims.keys()
    volumes -= {Path(path).name for path in _retained(data_dir)}
    described = {f"volume {name}" for name in volumes if not claims.get(name)}
    by_claim = defaultdict(list)
    for name in sorted(volumes):
        if claims.get(name):
            by_claim[claims[name]].append(name)
    described |= {_describe_claim(claim, names) for claim, names in by_claim.items()}
    snapshots = {f"snapshot {path.stem}" for path in data_dir.root.glob(SNAPSHOTS)}
    unsent = {f"the unsent files of claim {read_or_empty(path)}" for path in data_dir.root.glob(UNSENT_NOTES)}
    return sorted(described | snapshots | unsent)


def _describe_claim(claim: str, volumes: list[str]) -> str:
    """Name a claim, and its volumes if a restore or a move has left it an old copy."""
    if len(volumes) == 1:
        return f"claim {claim}"
    return f"claim {claim}, in its current volume and old copies ({', '.join(volumes)})"


def describe_retained(data_dir: DataDir) -> list[str]:
    """Return the notes about the volumes that a purge leaves. Call it after `purge_docker_volumes`."""
    notes = _retained(data_dir)
    for link in docker_links(data_dir):
        name = link.readlink().parent.name
        advice = f"to remove it, run `docker volume rm {name}` there"
        notes[str(link)] = f"the Docker volume {name} stays on its node; {advice}"
    for record in data_dir.root.glob(REMOTE_DRIVERS):
        notes[str(record)] = f"the data of remote volumes ({record.name}) is not deleted; it stays on their servers"
    return sorted({note for path, note in notes.items() if os.path.exists(path)})  # noqa: PTH110 - never raises


def describe_abandoned(data_dir: DataDir) -> list[str]:
    """Return what plugins have created elsewhere, such as machines, and would abandon in a purge."""
    return sorted(read_or_empty(path).strip() for path in data_dir.root.glob(PLUGINS_NOTES))


def docker_links(data_dir: DataDir) -> list[Path]:
    """Return the volumes that are links to Docker's. Those of a simulated host's daemon are in the data directory."""
    links = (path for path in data_dir.root.glob(VOLUMES) if path.is_symlink() and path.readlink().name == "_data")
    return [link for link in links if not link.resolve().is_relative_to(data_dir.root.resolve())]


def _retained(data_dir: DataDir) -> dict[str, str]:
    records = (read_or_empty(path).partition("\n") for path in data_dir.root.glob(RETAINED_NOTES))
    return {path: note for path, _, note in records}


def purge_command(data_dir: DataDir) -> str:
    """Return the command for a message that advises it, with the data that it deletes."""
    volumes = describe_volumes(data_dir)
    loss = f" (which deletes the data of {', '.join(volumes)})" if volumes else ""
    return f"`windlass down --purge`{loss}"
