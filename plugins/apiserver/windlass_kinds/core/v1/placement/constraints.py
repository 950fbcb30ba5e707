"""Taints, tolerations and topology spread constraints."""

from windlass.apimachinery.schema import Int, ListOf, Nested, ObjectSchema, Str, Time
from windlass.apis.meta.v1 import LabelSelector


class Taint(ObjectSchema):
    """A mark on a node that repels pods without a matching toleration."""

    effect = Str(
        "Effect on pods without a toleration: "
        "NoSchedule, PreferNoSchedule, or NoExecute, which also evicts running pods.",
        required=True,
        enum=("NoExecute", "NoSchedule", "PreferNoSchedule"),
    )
    key = Str("Key of the taint.", required=True)
    time_added = Time("When a NoExecute taint was added.")
    value = Str("Value of the taint.")


class Toleration(ObjectSchema):
    """Allows a pod to run on nodes that have a matching taint."""

    effect = Str(
        "Taint effect to tolerate. If empty, all effects are tolerated.",
        enum=("NoExecute", "NoSchedule", "PreferNoSchedule"),
    )
    key = Str("Taint key to tolerate. An empty key with the operator Exists tolerates all taints.")
    operator = Str(
        "Equal (the default) also compares the taint's value. Exists matches any value.", enum=("Equal", "Exists")
    )
    toleration_seconds = Int(
        "Seconds that the pod stays on the node after a NoExecute taint is added. If unset, it is never evicted.",
        bits=64,
    )
    value = Str("Taint value to tolerate, for the operator Equal.")


class TopologySpreadConstraint(ObjectSchema):
    """Spreads matching pods evenly across topology domains."""

    label_selector = Nested("Selects the pods to count in each domain.", LabelSelector)
    match_label_keys = ListOf(
        "Label keys for which the counted pods must have the same value as this pod.", Str("One entry.")
    )
    max_skew = Int(
        "Maximum allowed difference in matching pods between a domain and the domain that has the fewest.",
        required=True,
    )
    min_domains = Int(
        "Minimum number of eligible domains. With fewer, the skew is computed against a minimum of zero pods."
    )
    node_affinity_policy = Str(
        "Honor counts only the nodes that match the pod's node affinity and selector. Ignore counts all nodes.",
        enum=("Honor", "Ignore"),
    )
    node_taints_policy = Str(
        "Honor counts only the nodes whose taints the pod tolerates. Ignore counts all nodes.", enum=("Honor", "Ignore")
    )
    topology_key = Str(
        "Node label that defines the topology domain, such as `topology.kubernetes.io/zone`.", required=True
    )
    when_unsatisfiable = Str(
        "DoNotSchedule keeps the pod Pending if the constraint cannot be met. "
        "ScheduleAnyway treats it as a preference.",
        required=True,
        enum=("DoNotSchedule", "ScheduleAnyway"),
    )
