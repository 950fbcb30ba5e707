"""Keeps a better translation from replacing the containers of services that nobody has changed.

A deployed service is translated by the rules that it was deployed with. If that gives the revision that it runs, it is
unchanged and keeps those rules. Otherwise it is replaced in any case, and gets the latest ones. Comparing results
instead of files means that no input can be overlooked, such as a moved tag or an edited secret.

The API server does not read what is deployed, so a file that is posted to it always gets the latest rules.
"""

from collections.abc import Sequence

from windlass import Obj
from windlass.objects import annotations_of, is_being_deleted
from windlass_compose.markers import EDITION, REVISION, services_of
from windlass_compose.names import object_name
from windlass_compose.translation.drafts import Project
from windlass_compose.translation.inputs import LATEST_EDITION, Edition, Facts
from windlass_compose.translation.succession import revision_of


def earlier_editions(facts: Facts) -> dict[str, Edition]:
    """Return the editions other than the latest that services may keep, by object name."""
    if "*" in facts.retranslated:
        return {}
    requested = set(map(object_name, facts.retranslated))
    editions: dict[str, Edition] = {}
    for workload in _deployed(facts):
        members = services_of(workload)
        edition = LATEST_EDITION if requested.intersection(members) else _edition_of(workload)
        for member in members:
            editions[member] = max(edition, editions.get(member, edition))
    return {service: edition for service, edition in editions.items() if edition < LATEST_EDITION}


def changed_services(workloads: Sequence[Obj], facts: Facts) -> set[str]:
    """Return the object names of the services whose containers these workloads are known to replace."""
    revisions = set(map(revision_of, _deployed(facts)))
    changed = (workload for workload in workloads if annotations_of(workload)[REVISION] not in revisions)
    return {service for workload in changed for service in services_of(workload)}


def record_editions(project: Project, workloads: Sequence[Obj]) -> None:
    """Record each workload's edition, outside of its template."""
    for workload in workloads:
        edition = project.editions.get(services_of(workload)[0], LATEST_EDITION)
        if edition > Edition.V0_4:
            workload["metadata"]["annotations"][EDITION] = str(edition)


def _deployed(facts: Facts) -> list[Obj]:
    return [workload for workload in facts.deployed.workloads if not is_being_deleted(workload)]


def _edition_of(workload: Obj) -> Edition:
    try:
        return Edition(int(annotations_of(workload).get(EDITION, Edition.V0_4)))
    except ValueError:  # a later release has written it
        return LATEST_EDITION
