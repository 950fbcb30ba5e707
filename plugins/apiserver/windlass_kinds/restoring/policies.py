"""Keeps the network and admission policies from becoming weaker than they are now."""

from collections.abc import Iterator

from windlass.apimachinery.meta import labels_of
from windlass.apimachinery.names import COMPOSE_PROJECT_LABEL
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import ObjView
from windlass.apis import resources
from windlass.plugin.interfaces.restore import Restore
from windlass_kinds.rules.egress_limit import EgressLimit

SEE = "(see --allow-revoked-access)"
POLICIES_AND_BINDINGS = (
    (resources.VALIDATINGADMISSIONPOLICIES, resources.VALIDATINGADMISSIONPOLICYBINDINGS),
    (resources.MUTATINGADMISSIONPOLICIES, resources.MUTATINGADMISSIONPOLICYBINDINGS),
)
WEBHOOKS = (resources.VALIDATINGWEBHOOKCONFIGURATIONS, resources.MUTATINGWEBHOOKCONFIGURATIONS)


def keep_network_policies(restore: Restore) -> None:
    """Keep the present policies. A deleted one comes back if that cannot allow more traffic."""
    if restore.present is None or restore.allows_revoked_access:
        return
    resource = resources.NETWORKPOLICIES
    restricted = {policy["metadata"]["namespace"] for policy in restore.present.of(resource)}

    def may_allow_more(policy: ObjView) -> bool:
        has_rules = bool(policy["spec"].get("ingress") or policy["spec"].get("egress"))
        return has_rules and policy["metadata"]["namespace"] in restricted and _is_independent(policy)

    names = restore.keep_existing(resource, _is_independent)
    names += restore.keep_revoked(resource, may_allow_more)
    restore.note(f"leave NetworkPolicies as they are now {SEE}", sorted(names))


def _is_independent(policy: ObjView) -> bool:
    """Return False for a policy that was generated with a workload, and so goes back with it."""
    return COMPOSE_PROJECT_LABEL not in labels_of(policy) and not policy["metadata"].get("ownerReferences")


def keep_admission_policies(restore: Restore) -> None:
    """Keep the present policies and bindings, except bindings whose parameters may be missing afterwards."""
    if restore.allows_revoked_access:
        return
    names: list[str] = []
    for policies, bindings in POLICIES_AND_BINDINGS:
        names += restore.keep_existing(policies)
        names += restore.keep_existing(bindings, lambda binding: not binding["spec"].get("paramRef"))
        for name in _undone(restore, bindings, "spec"):
            restore.warnings.append(
                f"the admission policy binding {name} goes back with its parameters; apply it again"
            )
    restore.note(f"leave admission policies and bindings as they are now {SEE}", sorted(set(names)))


def warn_of_webhooks(restore: Restore) -> None:
    """Name the webhooks that go back. One that outlived its server would reject every request."""
    for resource in WEBHOOKS:
        for name in _undone(restore, resource, "webhooks"):
            restore.warnings.append(f"the admission webhook {name} goes back with its server; install it again")


def _undone(restore: Restore, resource: Resource, field: str) -> Iterator[str]:
    for current in restore.present.of(resource) if restore.present else ():
        if current.get(field) != (restore.objects.counterpart(resource, current) or {}).get(field):
            yield restore.name_of(current)


def silence_webhooks(restore: Restore) -> None:
    """Remove the webhooks outside the cluster: all if egress is limited, otherwise those that declare side effects."""
    is_limited = EgressLimit.of(restore.objects.get(resources.NAMESPACES, EgressLimit.NAMESPACE)) is not None
    for resource in WEBHOOKS:
        for configuration in restore.objects.of(resource):
            hooks = configuration.get("webhooks") or []
            outside = [hook for hook in hooks if hook["clientConfig"].get("url")]
            outward = [hook for hook in outside if is_limited or hook["sideEffects"] != "None"]
            configuration["webhooks"] = [hook for hook in hooks if hook not in outward]
            restore.note("turn off admission webhooks", (hook["name"] for hook in outward))
