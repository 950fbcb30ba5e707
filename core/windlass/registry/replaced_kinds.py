"""Give a third party's kind the conventions that clients expect.

They are those of the built-in resource or API group that it serves.
"""

from collections.abc import Iterable, Sequence

from windlass.apimachinery.scheme import ALL_STATUS_METADATA, KindDefinition, Strategy

CONVENTIONS = (
    "accepts_namespace_selector",
    "admission_dependencies",
    "admission_gets_often",
    "admission_lists_often",
    "default_propagation_warning",
    "delete_returns_object",
    "deletion_waits_for_contents",
    "ignores_propagation_policy",
    "keep_cluster_records",
    "metadata_written_by_status",
    "orphans_dependents_by_default",
)
"""The members of `Strategy` that a kind inherits from the built-in one of the same resource."""
STATUS_METADATA_BY_GROUP = {
    **dict.fromkeys(("", "apps", "autoscaling", "batch", "policy"), ALL_STATUS_METADATA),
    **{f"{group}.k8s.io": ALL_STATUS_METADATA for group in ("apiextensions", "certificates", "networking")},
    **{
        f"{group}.k8s.io": ()
        for group in ("admissionregistration", "apiregistration", "flowcontrol.apiserver", "resource", "storage")
    },
}
"""What `status` writes in a third party's kind in one of Kubernetes' groups.

Plugins rely on it, so it never changes.
"""


def inherit_conventions(kinds: Iterable[KindDefinition], built_in: Sequence[KindDefinition]) -> None:
    """Complete the strategies of third parties' kinds, which are the plugin manager's copies, in place."""
    originals = {kind.resource.qualified: kind for kind in built_in}
    own_strategies = {id(kind.strategy) for kind in built_in}
    for kind in kinds:
        if id(kind.strategy) in own_strategies:
            continue
        original = originals.get(kind.resource.qualified)
        source = Strategy() if original is None else original.strategy
        inherited = {name: getattr(source, name) for name in CONVENTIONS}
        if kind.group in STATUS_METADATA_BY_GROUP and (original is None or "status" not in original.subresources):
            inherited["metadata_written_by_status"] = STATUS_METADATA_BY_GROUP[kind.group]
        vars(kind.strategy).update({name: value for name, value in inherited.items() if not _sets(kind.strategy, name)})


def _sets(strategy: Strategy, name: str) -> bool:
    """Return whether a strategy has its own value. The copy has every method as an instance attribute."""
    if any(name in vars(base) for base in type(strategy).__mro__ if base is not Strategy):
        return True
    return name in vars(strategy) and not callable(getattr(Strategy, name))
