"""autoscaling/v2: metric specifications, targets and statuses."""

from windlass.apimachinery.schema import Int, Nested, ObjectSchema, Quantity, Str
from windlass.apis.meta.v1 import LabelSelector


class CrossVersionObjectReference(ObjectSchema):
    """A reference to an object in the same namespace, by kind and name."""

    api_version = Str("API group and version of the object.")
    kind = Str("Kind of the object.", required=True)
    name = Str("Name of the object.", required=True)


class MetricIdentifier(ObjectSchema):
    """Identifies a metric by name and labels."""

    name = Str("Name of the metric.", required=True)
    selector = Nested("Label selector that is passed to the metrics source to narrow the query.", LabelSelector)


class MetricTarget(ObjectSchema):
    """The target value of a metric."""

    average_utilization = Int("Target average usage across all pods, as a percentage of their requests.")
    average_value = Quantity("Target average value per pod.")
    type = Str("Type of the target: Utilization, Value or AverageValue.", required=True)
    value = Quantity("Target total value.")


class MetricValueStatus(ObjectSchema):
    """The current value of a metric."""

    average_utilization = Int("Average usage across all pods, as a percentage of their requests.")
    average_value = Quantity("Average value per pod.")
    value = Quantity("Total value.")


class ResourceMetricSource(ObjectSchema):
    """Scales on the CPU or memory usage of the pods."""

    name = Str("Name of the resource: cpu or memory.", required=True)
    target = Nested("Target value of the metric.", MetricTarget, required=True)


class ResourceMetricStatus(ObjectSchema):
    """The current CPU or memory usage of the pods."""

    name = Str("Name of the resource: cpu or memory.", required=True)
    current = Nested("Current value of the metric.", MetricValueStatus, required=True)


class ContainerResourceMetricSource(ObjectSchema):
    """Scales on the CPU or memory usage of one container in each pod."""

    container = Str("Name of the container.", required=True)
    name = Str("Name of the resource: cpu or memory.", required=True)
    target = Nested("Target value of the metric.", MetricTarget, required=True)


class ContainerResourceMetricStatus(ObjectSchema):
    """The current CPU or memory usage of one container in each pod."""

    container = Str("Name of the container.", required=True)
    name = Str("Name of the resource: cpu or memory.", required=True)
    current = Nested("Current value of the metric.", MetricValueStatus, required=True)


class PodsMetricSource(ObjectSchema):
    """Scales on a custom metric of each pod, averaged across the pods."""

    metric = Nested("Name and selector of the metric.", MetricIdentifier, required=True)
    target = Nested("Target value of the metric.", MetricTarget, required=True)


class PodsMetricStatus(ObjectSchema):
    """The current value of a custom pod metric."""

    metric = Nested("Name and selector of the metric.", MetricIdentifier, required=True)
    current = Nested("Current value of the metric.", MetricValueStatus, required=True)


class ObjectMetricSource(ObjectSchema):
    """Scales on a metric of one object, such as an Ingress."""

    described_object = Nested("Object that the metric describes.", CrossVersionObjectReference, required=True)
    metric = Nested("Name and selector of the metric.", MetricIdentifier, required=True)
    target = Nested("Target value of the metric.", MetricTarget, required=True)


class ObjectMetricStatus(ObjectSchema):
    """The current value of an object's metric."""

    described_object = Nested("Object that the metric describes.", CrossVersionObjectReference, required=True)
    metric = Nested("Name and selector of the metric.", MetricIdentifier, required=True)
    current = Nested("Current value of the metric.", MetricValueStatus, required=True)


class ExternalMetricSource(ObjectSchema):
    """Scales on a metric from outside the cluster, such as the length of a queue."""

    metric = Nested("Name and selector of the metric.", MetricIdentifier, required=True)
    target = Nested("Target value of the metric.", MetricTarget, required=True)


class ExternalMetricStatus(ObjectSchema):
    """The current value of an external metric."""

    metric = Nested("Name and selector of the metric.", MetricIdentifier, required=True)
    current = Nested("Current value of the metric.", MetricValueStatus, required=True)


class MetricSpec(ObjectSchema):
    """A metric to scale on. Set `type` and the matching field."""

    container_resource = Nested("Set for the type ContainerResource.", ContainerResourceMetricSource)
    external = Nested("Set for the type External.", ExternalMetricSource)
    object = Nested("Set for the type Object.", ObjectMetricSource)
    pods = Nested("Set for the type Pods.", PodsMetricSource)
    resource = Nested("Set for the type Resource.", ResourceMetricSource)
    type = Str("Type of the metric source: ContainerResource, External, Object, Pods or Resource.", required=True)


class MetricStatus(ObjectSchema):
    """The most recent value of one metric."""

    container_resource = Nested("Set for the type ContainerResource.", ContainerResourceMetricStatus)
    external = Nested("Set for the type External.", ExternalMetricStatus)
    object = Nested("Set for the type Object.", ObjectMetricStatus)
    pods = Nested("Set for the type Pods.", PodsMetricStatus)
    resource = Nested("Set for the type Resource.", ResourceMetricStatus)
    type = Str("Type of the metric source: ContainerResource, External, Object, Pods or Resource.", required=True)
