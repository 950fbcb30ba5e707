"""Registers the built-in controllers."""

import ipaddress
from collections.abc import Mapping, Sequence
from typing import Any

from marshmallow import Schema, ValidationError, fields, validate, validates

from windlass import DriverRegistration, MetricsContext, hookimpl
from windlass.plugin.interfaces.controller import ControllerRegistration


class ControllersSchema(Schema):
    """Settings of the built-in controllers."""

    cluster_cidrs = fields.List(
        fields.String(),
        metadata={
            "description": "Pod address ranges, one per IP family. Each Node gets a subnet.",
            "default": '`["10.244.0.0/16"]`',
        },
    )

    max_terminated_pods = fields.Integer(
        validate=validate.Range(min=1),
        metadata={
            "description": "Number of terminated pods to keep before the oldest are deleted.",
            "default": "`12500`",
        },
    )

    @validates("cluster_cidrs")
    def check_cluster_cidrs(self, value: Sequence[str], **_: Any) -> None:
        """Reject a configuration from which no node range could be allocated."""
        try:
            networks = [ipaddress.ip_network(cidr) for cidr in value]
        except ValueError as error:
            raise ValidationError(str(error)) from error
        if not value or len({network.version for network in networks}) != len(networks):
            raise ValidationError("specify one CIDR per IP family")
        small = [str(n) for n in networks if n.prefixlen > (24 if n.version == 4 else 64)]
        if small:
            raise ValidationError(f"{small[0]} is smaller than one node's pod CIDR (/24 for IPv4, /64 for IPv6)")


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the controllers' configuration section."""
    return {"section": "windlass-controllers", "schema": ControllersSchema}


@hookimpl
def register_controllers() -> Sequence[ControllerRegistration]:
    """Return the built-in controllers."""
    from windlass_controllers.registrations import CONTROLLERS  # noqa: PLC0415 - only the manager needs the client

    return CONTROLLERS


@hookimpl
def register_metrics_sources() -> Sequence[DriverRegistration]:
    """Return the source for metrics that pods expose in the Prometheus text format."""

    def build(context: MetricsContext) -> Any:
        from windlass_controllers.horizontalpodautoscaler.published import PublishedMetrics  # noqa: PLC0415

        return PublishedMetrics(context.client, context.clock)

    return [DriverRegistration("published", build, "metrics that pods expose in the Prometheus text format")]


@hookimpl(specname="register_metrics_sources", trylast=True)
def register_metrics_apis() -> Sequence[DriverRegistration]:
    """Return the sources for the aggregated metrics APIs.

    They are last, because an adapter may claim any metric name.
    """

    def build_custom(context: MetricsContext) -> Any:
        from windlass_controllers.horizontalpodautoscaler.metrics_apis import CustomMetrics  # noqa: PLC0415

        return CustomMetrics(context.client, context.clock)

    def build_external(context: MetricsContext) -> Any:
        from windlass_controllers.horizontalpodautoscaler.metrics_apis import ExternalMetrics  # noqa: PLC0415

        return ExternalMetrics(context.client, context.clock)

    return [
        DriverRegistration("custom-metrics-api", build_custom, "Pods and Object metrics from custom.metrics.k8s.io"),
        DriverRegistration("external-metrics-api", build_external, "External metrics from external.metrics.k8s.io"),
    ]
