"""JSONSchemaProps: the schema language of custom resources."""

from windlass.apimachinery.schema import (
    AnyValue,
    Bool,
    Either,
    Float,
    Int,
    ListOf,
    MapOf,
    MergedList,
    Nested,
    ObjectSchema,
    Str,
)


class ExternalDocumentation(ObjectSchema):
    """A link to external documentation."""

    description = Str("Description of the linked page.")
    url = Str("URL of the linked page.")


class ValidationRule(ObjectSchema):
    """A validation rule in the Common Expression Language (CEL)."""

    field_path = Str("Field to report in the error, relative to the rule's location.")
    message = Str("Error message for a failed rule.")
    message_expression = Str("CEL expression that computes the error message. It takes precedence over `message`.")
    optional_old_self = Bool(
        "Whether a rule that uses `oldSelf` also runs when there is no old value. `oldSelf` is then an optional."
    )
    reason = Str("Machine-readable reason to report, such as FieldValueInvalid.")
    rule = Str(
        "CEL expression that must be true. `self` is the value, and `oldSelf` is its previous value.", required=True
    )


class JSONSchemaProps(ObjectSchema):
    """A JSON schema with Kubernetes extensions."""

    ref = Str("Not supported. Write schemas inline, without references.", data_key="$ref")
    schema_ = Str("Dialect of the schema; unused.", data_key="$schema")
    additional_items = Either("Not allowed in structural schemas.", lambda: JSONSchemaProps, bool)
    additional_properties = Either(
        "Schema for the values of a map, or whether arbitrary keys are allowed.", lambda: JSONSchemaProps, bool
    )
    all_of = ListOf("The value must match all of these schemas.", Nested("A schema.", lambda: JSONSchemaProps))
    any_of = ListOf("The value must match at least one of these schemas.", Nested("A schema.", lambda: JSONSchemaProps))
    default = AnyValue("Default value for a missing field.")
    definitions = MapOf(
        "Not supported. Write schemas inline, without references.", Nested("A schema.", lambda: JSONSchemaProps)
    )
    dependencies = MapOf("Not allowed in structural schemas.", AnyValue("Fields or schema that a field depends on."))
    dependencies.keeps_empty = True
    description = Str("Description of the field, shown by `kubectl explain`.")
    enum = ListOf("Allowed values.", AnyValue("One entry."))
    example = AnyValue("An example value.")
    exclusive_maximum = Bool("Whether the value must be strictly less than `maximum`.")
    exclusive_minimum = Bool("Whether the value must be strictly greater than `minimum`.")
    external_docs = Nested("Link to external documentation.", ExternalDocumentation)
    format = Str("Format of a string or number, such as `date-time` or `int32`.")
    id = Str("Not supported. Write schemas inline, without references.")
    items = Either("Schema of the items of a list.", lambda: JSONSchemaProps, list)
    max_items = Int("Maximum number of items in a list.", bits=64)
    max_length = Int("Maximum length of a string, in characters.", bits=64)
    max_properties = Int("Maximum number of fields in an object.", bits=64)
    maximum = Float("Largest number allowed.")
    min_items = Int("Minimum number of items in a list.", bits=64)
    min_length = Int("Minimum length of a string, in characters.", bits=64)
    min_properties = Int("Minimum number of fields in an object.", bits=64)
    minimum = Float("Smallest number allowed.")
    multiple_of = Float("The number must be a multiple of this value.")
    not_ = Nested("The value must not match this schema.", lambda: JSONSchemaProps)
    nullable = Bool("Whether the value may be null.")
    one_of = ListOf("The value must match exactly one of these schemas.", Nested("A schema.", lambda: JSONSchemaProps))
    pattern = Str("Regular expression (RE2) that a string must match. It is not anchored.")
    pattern_properties = MapOf("Not allowed in structural schemas.", Nested("A schema.", lambda: JSONSchemaProps))
    properties = MapOf("Schemas of the object's fields, by name.", Nested("A schema.", lambda: JSONSchemaProps))
    required = ListOf("Names of the required fields.", Str("Name of a field."))
    title = Str("Short title of the field.")
    type = Str("JSON type of the value.")
    unique_items = Bool("Must be false. Use `x-kubernetes-list-type: set` instead.")
    x_kubernetes_embedded_resource = Bool(
        "Whether the value is a complete API object, with its own `apiVersion`, `kind` and `metadata`.",
        data_key="x-kubernetes-embedded-resource",
    )
    x_kubernetes_int_or_string = Bool(
        "Whether the value can be either an integer or a string.", data_key="x-kubernetes-int-or-string"
    )
    x_kubernetes_list_map_keys = ListOf(
        "Fields that identify an item in a list of type `map`.",
        Str("Name of a field."),
        data_key="x-kubernetes-list-map-keys",
    )
    x_kubernetes_list_type = Str(
        "How server-side apply merges the list: `atomic`, `set` or `map`.", data_key="x-kubernetes-list-type"
    )
    x_kubernetes_map_type = Str(
        "How server-side apply merges the object: `atomic` or `granular`.", data_key="x-kubernetes-map-type"
    )
    x_kubernetes_preserve_unknown_fields = Bool(
        "Whether undeclared fields are kept instead of pruned.", data_key="x-kubernetes-preserve-unknown-fields"
    )
    x_kubernetes_validations = MergedList(
        "CEL rules that the value must satisfy.", ValidationRule, "rule", data_key="x-kubernetes-validations"
    )
