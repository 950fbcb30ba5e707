"""Checks for DRA drivers and schedulers whose roles lack the permissions for their part of a claim's status.

A claim does not record the user who wrote it. So a part is reported if ServiceAccounts were given
`resourceclaims/status` by name, and none of them may write that part.
"""

from collections.abc import Iterator, Sequence

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.types import Obj
from windlass_auth.rbac.builders import BOOTSTRAPPING
from windlass_auth.rbac.rules import ALL, Rule, RuleSet
from windlass_cluster.rollouts.upgrade.defaults.survey import Survey, how_to_accept, name_objects

GROUP = "resource.k8s.io"
RBAC = "/apis/rbac.authorization.k8s.io/v1"
STATUS = "resourceclaims/status"
WRITE = ("update", "patch")
DRIVER_WRITE = tuple(f"{scope}:{verb}" for scope in ("associated-node", "arbitrary-node") for verb in WRITE)


def find(survey: Survey) -> Iterator[str]:
    """Yield one message for each driver, and one for other schedulers."""
    claims = [] if survey.cluster.joined else survey.objects(f"/apis/{GROUP}/v1/resourceclaims")
    writers = _status_writers(survey) if claims else {}
    if not writers:
        return
    by_driver: dict[str, list[Obj]] = {}
    for claim in claims:
        for driver in {device["driver"] for device in (claim.get("status") or {}).get("devices") or ()}:
            by_driver.setdefault(driver, []).append(claim)
    accounts = ", ".join(sorted(writers))
    for driver, reported in sorted(by_driver.items()):
        if not any(_allows(rules, "resourceclaims/driver", driver, DRIVER_WRITE) for rules in writers.values()):
            verbs = "associated-node:update (on its pod's node) or arbitrary-node:update"
            yield _message(reported, f"the driver {driver}", accounts, f"{verbs} on resourceclaims/driver")
    allocated = [claim for claim in claims if _has_other_scheduler(claim)]
    if allocated and not any(_allows(rules, "resourceclaims/binding", "", WRITE) for rules in writers.values()):
        yield _message(allocated, "their scheduler", accounts, "update on resourceclaims/binding, in a ClusterRole,")


def _message(claims: Sequence[Obj], writer: str, accounts: str, permission: str) -> str:
    return (
        f"{name_objects('resourceclaim', claims)}: {writer} could no longer write the status. Give the verb "
        f"{permission} to its ServiceAccount, which is among {accounts}, or accept this with "
        f"{how_to_accept('resourceclaim', *claims)}"
    )


def _status_writers(survey: Survey) -> dict[str, RuleSet]:
    """Return all rules of each ServiceAccount whose roles name the status. Windlass's own bindings are left out."""
    roles = {}
    for collection in ("clusterroles", "roles"):
        for role in survey.everything(f"{RBAC}/{collection}"):
            roles[role["metadata"].get("namespace", ""), role["metadata"]["name"]] = role.get("rules") or []
    granted: dict[str, list[Rule]] = {}
    for binding in (*survey.everything(f"{RBAC}/clusterrolebindings"), *survey.everything(f"{RBAC}/rolebindings")):
        if BOOTSTRAPPING in labels_of(binding):
            continue
        namespace = binding["metadata"].get("namespace", "")
        reference = binding["roleRef"]
        rules = roles.get((namespace if reference["kind"] == "Role" else "", reference["name"]), [])
        for subject in binding.get("subjects") or ():
            if subject["kind"] == "ServiceAccount":
                granted.setdefault(f"{subject.get('namespace') or namespace}/{subject['name']}", []).extend(rules)
    return {account: RuleSet(rules) for account, rules in granted.items() if any(map(_names_status, rules))}


def _names_status(rule: Rule) -> bool:
    return STATUS in (rule.get("resources") or ()) and not {ALL, *WRITE}.isdisjoint(rule["verbs"])


def _allows(rules: RuleSet, resource: str, name: str, verbs: Sequence[str]) -> bool:
    return any(not held.isdisjoint((ALL, *verbs)) for held in rules.verbs(GROUP, resource, name))


def _has_other_scheduler(claim: Obj) -> bool:
    return any(
        "f:allocation" in (entry.get("fieldsV1") or {}).get("f:status", {})
        and not entry.get("manager", "").startswith("windlass")
        for entry in claim["metadata"].get("managedFields") or ()
    )
