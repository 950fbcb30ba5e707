"""An operator's gauges. They are computed from the cache at each scrape, so a deleted object leaves no series."""

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial

from prometheus_client import Metric
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from windlass.apimachinery.types import Obj
from windlass.boundary.callbacks import guarded_index
from windlass.operators.handling import ObjectGauge

LABELS = ("namespace", "name")


class Gauges(Collector):
    """Has a series for each gauge and object. An object for which a plugin's function fails is left out."""

    def __init__(self, gauges: Sequence[ObjectGauge], objects: Callable[[], Iterable[Obj]]) -> None:
        self._gauges = [(gauge, guarded_index(f"gauge {gauge.name}", partial(_values, gauge))) for gauge in gauges]
        self._objects = objects

    def collect(self) -> Iterator[Metric]:
        """Return the current values."""
        for gauge, values_of in self._gauges:
            family = GaugeMetricFamily(gauge.name, documentation=gauge.description, labels=LABELS)
            for obj in self._objects():
                for value in values_of(obj):
                    family.add_metric([obj["metadata"].get(label, "") for label in LABELS], value)
            yield family


def _values(gauge: ObjectGauge, obj: Obj) -> list[float]:
    value = gauge.value_of(obj)
    return [] if value is None else [float(value)]
