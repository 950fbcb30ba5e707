"""Decides what the operator changes next. Pure. Who is the primary is Patroni's decision alone."""

from collections.abc import Collection
from dataclasses import dataclass, field

from windlass import Obj
from windlass.objects import annotations_of, compare_quantities, is_being_deleted, is_ready
from windlass_postgres.manifests import parameters_digest, pod_template
from windlass_postgres.names import SETTINGS_DIGEST, TEMPLATE_DIGEST, ordinal_of
from windlass_postgres.observing import Instance, Observed
from windlass_postgres.settings import patroni_config


@dataclass(frozen=True, slots=True)
class Plan:
    """The next step."""

    ordinals: range
    config: Obj
    """Patroni's dynamic configuration."""
    restart: Instance | None = None
    """Its pod is deleted. A primary then switches over before it stops."""
    rebuild: Instance | None = None
    """Its claim and its pod are deleted. The new pod copies the primary."""
    surplus_claims: list[Obj] = field(default_factory=list)
    small_claims: list[Obj] = field(default_factory=list)


def plan(observed: Observed, hopeless: Collection[str] = ()) -> Plan:
    """Return the next step. `hopeless` names the standbys that have been stalled for too long."""
    spec = observed.database["spec"]
    ordinals = _ordinals(observed, hopeless)
    accepted = spec | {"parameters": _parameters(observed)}
    config = patroni_config(accepted, is_synchronous=_is_synchronous(observed, ordinals))
    if ordinals != observed.ordinals or config != observed.config:
        return Plan(ordinals, config)
    rebuild = _to_rebuild(observed, hopeless)
    return Plan(
        ordinals,
        config,
        restart=None if rebuild else _to_restart(observed),
        rebuild=rebuild,
        surplus_claims=_surplus_claims(observed),
        small_claims=[claim for claim in observed.claims.values() if _is_small(claim, spec["size"])],
    )


def _parameters(observed: Observed) -> Obj:
    """Keep the present settings until PostgreSQL has accepted the new ones. Without data, there is nothing to stop."""
    spec = observed.database["spec"]
    is_checked = observed.status.get("checkedParameters") == parameters_digest(spec)
    if not observed.has_data or (is_checked and not observed.status.get("parameterError")):
        return spec.get("parameters") or {}
    return dict(observed.config.get("postgresql", {}).get("parameters", {}))


def _ordinals(observed: Observed, hopeless: Collection[str]) -> range:
    """Add all missing instances at once, or remove the last one if the others have its commits."""
    present = observed.ordinals
    wanted = observed.database["spec"]["instances"]
    if wanted >= len(present):
        return range(present.start, present.start + wanted)
    if observed.primary is None or _may_fail_over(observed, hopeless):
        return present
    # A primary must not hand over to an instance that was just removed, and still runs.
    removed = observed.pods.get(observed.names.pod(present.stop))
    can_hand_over = observed.is_complete and not (removed and is_ready(removed))
    is_safe = can_hand_over or observed.instances[-1] is not observed.primary
    return present[:-1] if is_safe else present


def _may_fail_over(observed: Observed, hopeless: Collection[str]) -> bool:
    """Return whether the standbys run, but have lost the primary. If its machine has failed, it still looks ready."""
    running = [one for one in observed.instances if one is not observed.primary and one.is_up]
    return not observed.standbys and any(one.name not in hopeless for one in running)


def _is_synchronous(observed: Observed, ordinals: range) -> bool:
    """Return whether commits must wait for a standby. A failure never turns that off.

    A database that grows goes on committing while its first standby is copied. One that shrinks waits until the last
    instance is the primary, which could otherwise be elected without the last commits.
    """
    if not observed.config:
        return len(ordinals) > 1
    if len(ordinals) > 1:
        return observed.is_synchronous or bool(observed.standbys)
    is_alone = observed.ordinals == ordinals and observed.primary is not None
    return observed.is_synchronous and not is_alone


def _to_rebuild(observed: Observed, hopeless: Collection[str]) -> Instance | None:
    if observed.primary is None:
        return None
    for instance in observed.instances:
        is_lost = instance.node in observed.lost_nodes
        is_spare = instance.name in hopeless and bool(observed.standbys) and not observed.works(instance)
        if instance.claim and (is_lost or is_spare):
            return instance
    return None


def outdated(observed: Observed) -> list[Instance]:
    """Return the instances that need a new pod for the spec."""
    wanted = pod_template(observed.database)["metadata"]["annotations"]
    found = []
    for instance in observed.instances:
        if instance.pod is None or is_being_deleted(instance.pod):
            continue
        present = annotations_of(instance.pod)
        # Most settings need only a reload, which Patroni does. An earlier one may be what keeps a pod from starting.
        needs_restart = instance.report.get("pending_restart") or instance.report.get("state") == "start failed"
        has_old_settings = needs_restart and present.get(SETTINGS_DIGEST) != wanted[SETTINGS_DIGEST]
        if has_old_settings or present.get(TEMPLATE_DIGEST) != wanted[TEMPLATE_DIGEST]:
            found.append(instance)
    return found


def _to_restart(observed: Observed) -> Instance | None:
    """Choose a pod that does not work anyway. Otherwise, if all work, choose a standby, and the primary last."""
    candidates = outdated(observed)
    for instance in candidates:
        if not instance.is_up:
            return instance
    if not observed.is_complete:
        return None
    return min(candidates, key=lambda instance: instance is observed.primary, default=None)


def _surplus_claims(observed: Observed) -> list[Obj]:
    """Return the claims of removed instances. They would be stale if the database grew again."""
    if not observed.is_complete:
        return []
    return [
        claim
        for name, claim in observed.claims.items()
        if ordinal_of(name) not in observed.ordinals and not is_being_deleted(claim)
    ]


def _is_small(claim: Obj, size: str) -> bool:
    is_bound = (claim.get("status") or {}).get("phase") == "Bound"
    return is_bound and compare_quantities(claim["spec"]["resources"]["requests"]["storage"], size) < 0
