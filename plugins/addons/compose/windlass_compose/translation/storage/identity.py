"""Finds the claim of a volume. As in Compose, a volume is its name: `name`, or else PROJECT_KEY.

A claim records that name, because its own is shorter and may fit several volumes. A stored one may have no
record.
"""

import posixpath
import re
from collections.abc import Iterable, Iterator

from windlass import Obj
from windlass.objects import annotations_of, labels_of
from windlass_compose.markers import DOCKER_VOLUME, LAST_MOUNTS, PROJECT_LABEL, RETIRED, VOLUME_NAME
from windlass_compose.names import SUBDOMAIN, digest_of, object_name
from windlass_compose.translation.drafts import Draft, Project


def volume_name(project: Project, key: str) -> str:
    """Return the name that Compose gives to a top-level volume."""
    return str(project.definition("volumes", key).get("name") or key)


def volume_keys(services: Iterable[Obj]) -> set[str]:
    """Return the keys of the top-level volumes that services of the model list."""
    uses = (use for service in services for use in service.get("volumes") or ())
    return {use["source"] for use in uses if use["type"] == "volume" and use.get("source")}


def last_mounts(claim: Obj) -> set[str]:
    """Return `SERVICE:PATH` for each mount that a removed service had of a claim."""
    return set(annotations_of(claim).get(LAST_MOUNTS, "").splitlines())


def recorded_name(claim: Obj) -> str:
    """Return the name of the volume that a claim stands for, or '' if that is not recorded."""
    annotations = annotations_of(claim)
    return annotations.get(VOLUME_NAME) or annotations.get(DOCKER_VOLUME, "")


def is_own(project: Project, obj: Obj) -> bool:
    """Return whether an object belongs to a project of this name."""
    return labels_of(obj).get(PROJECT_LABEL) == project.labels[PROJECT_LABEL]


def claim_name(project: Project, key: str) -> str:
    """Return the name of the claim for a top-level volume."""
    if not project.volume_claims:
        project.volume_claims.update(_assign_claims(project))
    return project.volume_claims.get(key) or _usual_claim(project, key)


def _assign_claims(project: Project) -> dict[str, str]:
    existing = project.facts.deployed.claims
    keys = sorted(project.model.get("volumes") or (), key=lambda key: (not _has_default_name(project, key), key))
    by_volume = {recorded_name(claim): name for name, claim in existing.items()}
    assigned: dict[str, str] = {}
    taken: dict[str, str] = {}
    # A key keeps the claim that it has, before any other key can be given that one.
    for key in keys:
        name = volume_name(project, key)
        usual = _usual_claim(project, key)
        if usual in existing and _may_stand_for(existing[usual], name) and taken.get(usual, name) == name:
            assigned[key] = usual
            taken[usual] = name
            by_volume.setdefault(name, usual)
    unassigned = [key for key in keys if key not in assigned]
    for key in unassigned:
        name = volume_name(project, key)
        if name not in by_volume:
            by_volume[name] = _choose_claim(project, key, taken)
        assigned[key] = by_volume[name]
        taken.setdefault(assigned[key], name)
    return assigned


def _choose_claim(project: Project, key: str, taken: dict[str, str]) -> str:
    """Return the claim of a volume that no claim has a record of."""
    existing = project.facts.deployed.claims
    name = volume_name(project, key)
    usual = _usual_claim(project, key)
    if project.definition("volumes", key).get("external") and usual in existing:
        return usual  # an external volume may name any claim
    for earlier in _earlier_claims(project, name):
        claim = existing.get(earlier)
        if claim and earlier not in taken and is_own(project, claim) and _may_stand_for(claim, name):
            return earlier
    is_of_other_project = usual in existing and not is_own(project, existing[usual])
    if is_of_other_project and project.facts.is_take_over and usual not in taken:
        return usual  # the user has declared that this project replaces that one
    if usual in existing or usual in taken:
        return object_name(f"{name}/")  # no volume has such a name
    return usual


def _earlier_claims(project: Project, name: str) -> Iterator[str]:
    """Yield the claims that a volume can have had under another key."""
    yield object_name(name)
    yield object_name(name.removeprefix(f"{project.model['name']}_"))


def _may_stand_for(claim: Obj, name: str) -> bool:
    """Return whether a claim may have a volume's data. Without a record, the apply decides whose it is."""
    return annotations_of(claim).get(VOLUME_NAME, name) == name


def _has_default_name(project: Project, key: str) -> bool:
    return volume_name(project, key) == f"{project.model['name']}_{key}"


def _usual_claim(project: Project, key: str) -> str:
    name = volume_name(project, key)
    if project.definition("volumes", key).get("external"):
        return name if SUBDOMAIN.fullmatch(name) else object_name(name)
    return object_name(key if _has_default_name(project, key) else name)


def anonymous_claim_name(owner: Draft, target: str) -> str:
    """Return the claim of an anonymous volume. A renewal adds a claim with a higher number, and keeps the old one."""
    number = _latest_number(owner, target)
    if owner.name in owner.project.facts.renewed or retired_at(owner, target):
        number += 1
    return _numbered(owner, target, number)


def retired_at(owner: Draft, target: str) -> str:
    """Return when `down` or `rm` took an anonymous volume from its service, or '' if the service still has it."""
    latest = _numbered(owner, target, _latest_number(owner, target))
    return annotations_of(owner.project.facts.deployed.claims.get(latest, {})).get(RETIRED, "")


def _latest_number(owner: Draft, target: str) -> int:
    pattern = re.compile(rf"{_numbered(owner, target, 0)}(?:-(\d+))?")
    matches = map(pattern.fullmatch, owner.project.facts.deployed.claims)
    return max((int(match[1] or 0) for match in matches if match), default=0)


def _numbered(owner: Draft, target: str, number: int) -> str:
    first = f"{owner.object_name}--{digest_of(posixpath.normpath(target))}"
    return f"{first}-{number}" if number else first
