"""Rules for the nodes that a pod may or should run on."""

from windlass.apimachinery.schema import Int, ListOf, Nested, ObjectSchema, Str
from windlass.apis.meta.v1 import LabelSelector


class NodeSelectorRequirement(ObjectSchema):
    """A requirement on one label or field of a node."""

    key = Str("Label key or field to test.", required=True)
    operator = Str(
        "Comparison to apply: In, NotIn, Exists, DoesNotExist, Gt or Lt.",
        required=True,
        enum=("DoesNotExist", "Exists", "Gt", "In", "Lt", "NotIn"),
    )
    values = ListOf(
        "Values to compare with; one integer for Gt and Lt, none for Exists and DoesNotExist.", Str("One entry.")
    )


class NodeSelectorTerm(ObjectSchema):
    """Requirements that a node must all meet. An empty term matches no node."""

    openapi_map_type = "atomic"

    match_expressions = ListOf("Requirements on the node's labels.", NodeSelectorRequirement)
    match_fields = ListOf("Requirements on the node's fields, such as `metadata.name`.", NodeSelectorRequirement)


class NodeSelector(ObjectSchema):
    """Selects nodes that match at least one of the terms."""

    openapi_map_type = "atomic"

    node_selector_terms = ListOf("Selector terms. A node must match at least one.", NodeSelectorTerm, required=True)


class PreferredSchedulingTerm(ObjectSchema):
    """A weighted preference for nodes that match a term."""

    preference = Nested("Requirements that a preferred node meets.", NodeSelectorTerm, required=True, default={})
    weight = Int("Weight of the preference, from 1 to 100. It is added to the score of a matching node.", required=True)


class NodeAffinity(ObjectSchema):
    """Scheduling rules based on node labels and fields."""

    preferred_during_scheduling_ignored_during_execution = ListOf(
        "Preferred node affinity. The scheduler favors matching nodes, but can choose others.", PreferredSchedulingTerm
    )
    required_during_scheduling_ignored_during_execution = Nested(
        "Required node affinity. The pod is only scheduled on a matching node. Later label changes do not evict it.",
        NodeSelector,
    )


class PodAffinityTerm(ObjectSchema):
    """Selects a set of pods, and the topology domain in which they count as co-located."""

    label_selector = Nested("Selects the pods by label. If unset, the term matches no pod.", LabelSelector)
    match_label_keys = ListOf(
        "Label keys for which the selected pods must have the same value as this pod.", Str("One entry.")
    )
    mismatch_label_keys = ListOf(
        "Label keys for which the selected pods must not have the same value as this pod.", Str("One entry.")
    )
    namespace_selector = Nested(
        "Selects the namespaces to search by label, in addition to `namespaces`.", LabelSelector
    )
    namespaces = ListOf(
        "Namespaces to search. If this and `namespaceSelector` are unset, the pod's own namespace is used.",
        Str("One entry."),
    )
    topology_key = Str(
        "Node label that defines the topology domain, such as `kubernetes.io/hostname`. "
        "Nodes with equal values form a domain.",
        required=True,
    )


class WeightedPodAffinityTerm(ObjectSchema):
    """A pod affinity term with a weight."""

    pod_affinity_term = Nested(
        "The pods and the topology domain that the preference applies to.", PodAffinityTerm, required=True
    )
    weight = Int("Weight of the preference, from 1 to 100. It is added to the score of a matching node.", required=True)


class PodAffinity(ObjectSchema):
    """Rules that schedule a pod in the same topology domain as other pods."""

    preferred_during_scheduling_ignored_during_execution = ListOf(
        "Preferred affinity terms. The scheduler favors topology domains that run a matching pod.",
        WeightedPodAffinityTerm,
    )
    required_during_scheduling_ignored_during_execution = ListOf(
        "Required affinity terms. The pod is only scheduled in a topology domain that runs a matching pod "
        "for each term.",
        PodAffinityTerm,
    )


class PodAntiAffinity(ObjectSchema):
    """Rules that keep a pod out of the topology domains of other pods."""

    preferred_during_scheduling_ignored_during_execution = ListOf(
        "Preferred anti-affinity terms. The scheduler avoids topology domains that run a matching pod, if it can.",
        WeightedPodAffinityTerm,
    )
    required_during_scheduling_ignored_during_execution = ListOf(
        "Required anti-affinity terms. The pod is not scheduled in a topology domain that runs a matching pod.",
        PodAffinityTerm,
    )


class Affinity(ObjectSchema):
    """The affinity and anti-affinity rules of a pod."""

    node_affinity = Nested("Rules based on node labels and fields.", NodeAffinity)
    pod_affinity = Nested("Rules that co-locate this pod with other pods.", PodAffinity)
    pod_anti_affinity = Nested("Rules that separate this pod from other pods.", PodAntiAffinity)
