"""The topology selectors of a StorageClass."""

from windlass.apimachinery.schema import ListOf, ObjectSchema, Str


class TopologySelectorLabelRequirement(ObjectSchema):
    """A node label and its allowed values."""

    key = Str("Label of the node.", required=True)
    values = ListOf("Values that are allowed.", Str("One entry."), required=True)


class TopologySelectorTerm(ObjectSchema):
    """Label requirements that a node must all meet."""

    openapi_map_type = "atomic"

    match_label_expressions = ListOf("Labels and their allowed values.", TopologySelectorLabelRequirement)
