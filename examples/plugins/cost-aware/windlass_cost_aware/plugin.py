"""Prefers the nodes whose instance type has the cheapest cores.

[plugins.config.cost-aware.cents_per_core_hour]
"m7g.large" = 4.1
"""

from collections.abc import Mapping, Sequence
from typing import Any

import marshmallow
from marshmallow import fields, validate

from windlass import SchedulerPluginRegistration, hookimpl

INSTANCE_TYPE = "node.kubernetes.io/instance-type"


class Section(marshmallow.Schema):
    """The plugin's configuration."""

    cents_per_core_hour = fields.Dict(
        keys=fields.String(),
        values=fields.Float(validate=validate.Range(min=0, min_inclusive=False)),
        load_default=dict,
    )


class CostAware:
    """Scores by price alone. The filters check a pod's requirements, and other plugins score utilization."""

    def __init__(self, config: Mapping[str, Any]) -> None:
        self._prices: dict[str, float] = config["cents_per_core_hour"]

    def score(self, pod: Any, nodes: Any) -> Any:  # noqa: ARG002 - all pods pay the same
        """Return 100 for the cheapest type and less for others in proportion.

        A node's score depends on no other node.
        """
        import numpy as np  # only the process that schedules pays for it

        scores = np.zeros(nodes.size)
        cheapest = min(self._prices.values(), default=0.0)
        for instance_type, price in self._prices.items():
            scores[nodes.label_in(INSTANCE_TYPE, [instance_type])] = 100 * cheapest / price
        return scores


@hookimpl
def register_config_schema() -> Mapping[str, Any]:
    """Register the schema of the plugin's configuration section."""
    return {"section": "cost-aware", "schema": Section}


@hookimpl
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Register the policy."""
    return [SchedulerPluginRegistration("CostAware", CostAware, weight=5)]
