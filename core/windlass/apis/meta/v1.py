"""meta/v1: the types that all objects, lists and responses share."""

from windlass.apimachinery.schema import (
    AnyValue,
    Bool,
    Int,
    ListOf,
    MapOf,
    MergedList,
    Nested,
    ObjectSchema,
    Str,
    Time,
)
from windlass.apis.meta.validation import (
    validate_annotations,
    validate_finalizers,
    validate_label_selector,
    validate_labels,
    validate_owner_references,
)


class MetaSchema(ObjectSchema):
    """Root of the types in meta/v1."""

    openapi_prefix = "io.k8s.apimachinery.pkg.apis.meta.v1"


class TypeMeta(MetaSchema):
    """The API group, version and kind of an object."""

    # Kubernetes' conformance suite checks how this, `metadata` and `creationTimestamp` begin in `kubectl explain`.
    api_version = Str("APIVersion defines the object's API group and version, such as `apps/v1`.")
    kind = Str("Kind of the object in CamelCase, such as `Deployment`.")


class OwnerReference(MetaSchema):
    """Identifies an owner. The garbage collector deletes an object when all of its owners have been deleted."""

    openapi_map_type = "atomic"

    api_version = Str("API group and version of the owner.", required=True)
    block_owner_deletion = Bool("Whether a foreground deletion of the owner waits until this object is deleted.")
    controller = Bool("Whether this owner is the object's managing controller. At most one owner can be.")
    kind = Str("Kind of the owner.", required=True)
    name = Str("Name of the owner.", required=True)
    uid = Str("UID of the owner. It distinguishes the owner from a later object with the same name.", required=True)


class ManagedFieldsEntry(MetaSchema):
    """The fields that one field manager owns. Server-side apply uses this to detect conflicts."""

    api_version = Str("API version that the field paths refer to.")
    fields_type = Str("Format of the field set; always `FieldsV1`.")
    fields_v1 = AnyValue("The owned fields, as a tree of keys.", data_key="fieldsV1")
    manager = Str("Name of the field manager, such as `kubectl`.")
    operation = Str("Type of request that created this entry: `Apply` or `Update`.")
    subresource = Str("Subresource that the manager wrote to. Empty for the main resource.")
    time = Time("Time of the manager's last change.")


class ObjectMeta(MetaSchema):
    """Metadata of a stored object: its name, namespace, labels, owners and lifecycle."""

    often_equal = ("finalizers", "labels", "ownerReferences")

    annotations = MapOf(
        "Arbitrary key-value data for tools and users. Selectors cannot match annotations.",
        Str("Text of the note."),
        checks=(validate_annotations,),
    )
    creation_timestamp = Time("CreationTimestamp is a timestamp that the server sets when it creates the object.")
    deletion_grace_period_seconds = Int("Grace period of a pending deletion, in seconds. Set by the server.", bits=64)
    deletion_timestamp = Time(
        "Set by the server when deletion is requested, to the end of the grace period. "
        "Finalizers can delay the removal."
    )
    finalizers = ListOf(
        "Keys that block deletion. Each controller removes its key after cleanup; "
        "the object is deleted when none is left.",
        Str("Name of a finalizer."),
        list_type="set",
        patch_strategy="merge",
        checks=(validate_finalizers,),
    )
    generate_name = Str("Name prefix. If `name` is empty, the server appends a random suffix to generate one.")
    generation = Int("Counter that the server increments when the desired state changes.", bits=64)
    labels = MapOf("Key-value pairs that label selectors match.", Str("Value of the label."), checks=(validate_labels,))
    managed_fields = ListOf("Field ownership for server-side apply. Maintained by the server.", ManagedFieldsEntry)
    name = Str("Name of the object, unique for its kind within the namespace. Immutable.")
    namespace = Str("Namespace of the object. Empty for cluster-scoped kinds.")
    owner_references = MergedList(
        "Owners of this object. It is garbage collected when all of them have been deleted.",
        OwnerReference,
        "uid",
        checks=(validate_owner_references,),
    )
    resource_version = Str(
        "Opaque version that changes with every write. An update that sends an outdated value fails with 409 Conflict."
    )
    self_link = Str("Deprecated and never set.")
    uid = Str("Unique ID, set by the server. An object that is recreated with the same name gets a new UID.")


class ApiObject(TypeMeta):
    """Base of every stored kind: type and metadata."""

    metadata = Nested("Standard object's metadata, such as its name, namespace and labels.", ObjectMeta)


class LabelSelectorRequirement(MetaSchema):
    """A requirement on the value of one label."""

    key = Str("Label key to test.", required=True)
    operator = Str("Comparison to apply: In, NotIn, Exists or DoesNotExist.", required=True)
    values = ListOf("Values for In and NotIn; must be empty for the other operators.", Str("A label value."))


class LabelSelector(MetaSchema):
    """Selects objects by their labels. All requirements must be met; an empty selector matches every object."""

    openapi_map_type = "atomic"
    object_checks = (validate_label_selector,)

    match_expressions = ListOf("Set-based requirements on labels. All must be met.", LabelSelectorRequirement)
    match_labels = MapOf("Labels that must be present with exactly these values.", Str("Value wanted."))


class Condition(MetaSchema):
    """A status condition: one aspect of an object's state, with the time and cause of its last transition."""

    last_transition_time = Time("Time when the status last changed.", required=True)
    message = Str("Details in human-readable form.", required=True, allow_empty=True, max_length=32768)
    observed_generation = Int("The `metadata.generation` on which this condition is based.", bits=64, minimum=0)
    reason = Str(
        "Machine-readable cause of the last transition, in CamelCase.",
        required=True,
        min_length=1,
        max_length=1024,
        pattern="[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?",
    )
    status = Str("State of the condition: True, False or Unknown.", required=True, enum=("True", "False", "Unknown"))
    type = Str("Condition type in CamelCase, such as `Ready`.", required=True, max_length=316)


class StatusCondition(ObjectSchema):
    """The fields that the kinds' own condition types share."""

    last_transition_time = Time("Time when the status last changed.")
    message = Str("Details in human-readable form.")
    reason = Str("Machine-readable cause of the last transition, in CamelCase.")
    status = Str("State of the condition: True, False or Unknown.", required=True, allow_empty=True)
    type = Str("Condition type.", required=True, allow_empty=True)
