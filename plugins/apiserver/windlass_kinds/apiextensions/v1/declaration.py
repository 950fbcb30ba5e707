"""The fields of a CustomResourceDefinition."""

from windlass.apimachinery.schema import Bool, Bytes, Int, ListOf, Nested, ObjectSchema, Str
from windlass.apis.meta.v1 import ApiObject, StatusCondition
from windlass_kinds.apiextensions.v1.json_schema import JSONSchemaProps


class CustomResourceColumnDefinition(ObjectSchema):
    """A column that `kubectl get` prints."""

    description = Str("Description of the column.")
    format = Str("OpenAPI format of the value, such as `date-time`.")
    json_path = Str("JSONPath of the value, such as `.spec.replicas`.", required=True)
    name = Str("Heading of the column.", required=True)
    priority = Int("Columns with priority 0 are always shown. Others are shown only with `-o wide`.")
    type = Str("Type of the value: integer, number, string, boolean or date.", required=True)


class CustomResourceSubresourceScale(ObjectSchema):
    """The fields that the `scale` subresource maps to."""

    label_selector_path = Str("JSONPath of the pods' label selector in string form. Autoscalers need it.")
    spec_replicas_path = Str("JSONPath of the desired number of replicas, under `.spec`.", required=True)
    status_replicas_path = Str("JSONPath of the observed number of replicas, under `.status`.", required=True)


class CustomResourceSubresourceStatus(ObjectSchema):
    """An empty object that enables the `status` subresource."""


class CustomResourceSubresources(ObjectSchema):
    """The subresources of a custom resource."""

    scale = Nested(
        "Enables the `scale` subresource, for `kubectl scale` and autoscalers.", CustomResourceSubresourceScale
    )
    status = Nested(
        "Enables the `status` subresource. Writes to the main resource then ignore `.status`.",
        CustomResourceSubresourceStatus,
    )


class CustomResourceValidation(ObjectSchema):
    """The validation schema of a custom resource."""

    open_apiv3_schema = Nested(
        "OpenAPI v3 schema for validation, pruning and defaulting.", JSONSchemaProps, data_key="openAPIV3Schema"
    )


class SelectableField(ObjectSchema):
    """A field that field selectors can use."""

    json_path = Str("JSONPath of the field, such as `.spec.color`.", required=True)


class CustomResourceDefinitionVersion(ObjectSchema):
    """One API version of a custom resource."""

    additional_printer_columns = ListOf("Columns that `kubectl get` prints.", CustomResourceColumnDefinition)
    deprecated = Bool("Whether requests to this version get a deprecation warning.")
    deprecation_warning = Str("Text that replaces the default deprecation warning.")
    name = Str("Name of the version, such as `v1beta1`.", required=True)
    schema = Nested("Schema of the version's objects.", CustomResourceValidation)
    selectable_fields = ListOf("Additional fields that field selectors can use.", SelectableField)
    served = Bool("Whether the API serves this version.", required=True, default=False)
    storage = Bool(
        "Whether objects are stored in this version. Exactly one version must set it.", required=True, default=False
    )
    subresources = Nested("Subresources of this version.", CustomResourceSubresources)


class ServiceReference(ObjectSchema):
    """A reference to the Service of a webhook."""

    name = Str("Name of the Service.", required=True)
    namespace = Str("Namespace of the Service.", required=True)
    path = Str("Path of the request's URL.")
    port = Int("Port of the Service. Defaults to 443.")


class WebhookClientConfig(ObjectSchema):
    """How the API server connects to a webhook."""

    ca_bundle = Bytes("PEM-encoded CA certificates for verifying the webhook's server certificate.")
    service = Nested("Service that serves the webhook. Set either this or `url`.", ServiceReference)
    url = Str("HTTPS URL of the webhook. Set either this or `service`.")


class WebhookConversion(ObjectSchema):
    """The configuration of a conversion webhook."""

    client_config = Nested("How to connect to the webhook.", WebhookClientConfig)
    conversion_review_versions = ListOf(
        "ConversionReview versions that the webhook accepts.", Str("A version."), required=True
    )


class CustomResourceConversion(ObjectSchema):
    """How objects are converted between versions."""

    strategy = Str("`None` only changes `apiVersion`. `Webhook` calls a conversion webhook.", required=True)
    webhook = Nested("Conversion webhook to call. Required for the strategy `Webhook`.", WebhookConversion)


class CustomResourceDefinitionNames(ObjectSchema):
    """The names of a custom resource."""

    categories = ListOf(
        "Categories that the resource belongs to, such as `all` for `kubectl get all`.", Str("Name of a category.")
    )
    kind = Str("Name of the kind, in CamelCase.", required=True, allow_empty=True)
    list_kind = Str("Kind of a list of these objects. Defaults to `<kind>List`.")
    plural = Str("Plural name in lowercase, used in URLs.", required=True, allow_empty=True)
    short_names = ListOf("Abbreviations for use with kubectl.", Str("A short name."))
    singular = Str("Singular name in lowercase. Defaults to the lowercased kind.")


class CustomResourceDefinitionSpec(ObjectSchema):
    """The group, names, scope and versions of a custom resource."""

    conversion = Nested("How objects are converted between versions.", CustomResourceConversion)
    group = Str("API group of the resource, such as `example.com`.", required=True)
    names = Nested("Kind and resource names.", CustomResourceDefinitionNames, required=True)
    preserve_unknown_fields = Bool("Must be false. Use `x-kubernetes-preserve-unknown-fields` in the schema instead.")
    scope = Str("Scope of the resource: `Namespaced` or `Cluster`.", required=True)
    versions = ListOf("API versions of the resource.", CustomResourceDefinitionVersion, required=True)


class CustomResourceDefinitionCondition(StatusCondition):
    """A status condition of a definition."""

    observed_generation = Int("The `metadata.generation` for which this condition was set.", bits=64)
    type = Str(
        "Condition type: Established, NamesAccepted, NonStructuralSchema or Terminating.",
        required=True,
        allow_empty=True,
    )


class CustomResourceDefinitionStatus(ObjectSchema):
    """Observed state of a CustomResourceDefinition."""

    accepted_names = Nested("Names under which the resource is served.", CustomResourceDefinitionNames)
    conditions = ListOf(
        "Status conditions. Established is True when the resource is served.",
        CustomResourceDefinitionCondition,
        list_type="map",
        list_map_keys=("type",),
    )
    observed_generation = Int("The latest `metadata.generation` that the API server has processed.", bits=64)
    stored_versions = ListOf("Versions in which objects have ever been stored.", Str("A version."))


class CustomResourceDefinition(ApiObject):
    """Adds a custom resource to the API, with its names, versions and schemas."""

    spec = Nested("Definition of the custom resource.", CustomResourceDefinitionSpec, required=True)
    status = Nested("Observed state of the definition.", CustomResourceDefinitionStatus)
