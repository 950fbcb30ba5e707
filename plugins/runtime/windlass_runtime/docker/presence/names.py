"""Renames the containers of pods. Labels identify them, so a name can pass from a container to its successor."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress

from windlass import Obj, RuntimeDriverError
from windlass_hostlib.presence import NUMBER, Presence, Problem
from windlass_runtime.docker import translate
from windlass_runtime.docker.engine import DockerEngine, NotFound
from windlass_runtime.docker.presence.listing import POD_UID, Listing, digits_of, name_of

RENAME_SECONDS = 10.0


def assign_names(wanted: Sequence[Presence], listing: Listing) -> dict[str, Obj]:
    """Return the container that should have each name. A replica keeps its number, unless that leaves a gap. Pure."""
    assigned: dict[str, Obj] = {}
    for presence in wanted:
        for container, pattern in presence.names.items():
            rows = _replicas(presence, container, listing)
            names = [pattern.replace(NUMBER, str(number)) for number in range(1, len(rows) + 1)]
            kept = {name_of(row): row for row in rows if name_of(row) in names}
            free = [name for name in dict.fromkeys(names) if name not in kept]
            unnamed = [row for row in rows if name_of(row) not in kept]
            assigned = dict(zip(free, unnamed, strict=False)) | kept | assigned
    return assigned


def _replicas(presence: Presence, container: str, listing: Listing) -> list[Obj]:
    """Return the containers of the newest revision that has any. Of finished pods, only the last one counts."""
    members = [member for member in presence.members if (member.uid, container) in listing.newest]
    current = [member for member in members if member.is_active and member.owner == members[0].owner]
    return [listing.newest[member.uid, container] for member in current or members[:1]]


def plan_renames(wanted: Sequence[Presence], listing: Listing) -> tuple[list[tuple[Obj, str]], list[Problem]]:
    """Return containers with their new names, in order. A name that another's container has is a problem. Pure."""
    assigned = assign_names(wanted, listing)
    taken = set(map(name_of, listing.rows)) - set(map(name_of, listing.containers))
    renames = []
    problems = []
    for row in listing.containers:
        labels = row["Labels"]
        original = translate.object_name(labels[translate.NAME], labels, int(labels[translate.ATTEMPT]))
        if name_of(row) not in ("", original) and assigned.get(name_of(row)) is not row:
            renames.append((row, original))
    for name, row in assigned.items():
        uid = row["Labels"][POD_UID]
        if name in taken:
            message = f"another container has the name {name}; to free it, run `docker rename {name} {name}-old`"
            problems.append(Problem(uid, "DockerNameInUse", message, is_retried=False))
            continue
        if name_of(row) != name:
            renames.append((row, name))
        # Scripts expect one result from `docker ps --filter name=NAME`, which matches any part of a name.
        sandbox = listing.sandboxes.get(uid)
        if sandbox and name in name_of(sandbox) and uid in name_of(sandbox):
            neutral = (sandbox, f"k8s_POD_{digits_of(sandbox['Id'])}")
            if neutral not in renames:
                renames.append(neutral)
    return renames, problems


async def sync_names(
    engine: DockerEngine, wanted: Sequence[Presence], listing: Listing, lock_of: Callable[[str], asyncio.Lock]
) -> list[Problem]:
    """Rename the containers, each under its lock, and return what has failed."""
    renames, problems = plan_renames(wanted, listing)
    for row, name in renames:
        path = f"/containers/{row['Id']}/rename"
        try:
            with suppress(NotFound):
                async with lock_of(row["Id"]):
                    await engine.request("POST", path, params={"name": name}, seconds=RENAME_SECONDS)
        except RuntimeDriverError as error:
            problems.append(Problem(row["Labels"][POD_UID], "FailedDockerName", f"cannot rename to {name}: {error}"))
    return problems
