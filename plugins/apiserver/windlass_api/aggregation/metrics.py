"""kube-aggregator's series about the availability of APIServices."""

from collections import Counter
from collections.abc import Container, Iterator

from prometheus_client import Metric
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily
from prometheus_client.registry import Collector


class AvailabilityMetrics(Collector):
    """The results of this server's own checks. A deleted APIService loses its series, so that its alerts end."""

    def __init__(self) -> None:
        self._is_down: dict[str, bool] = {}
        self._outages: Counter[tuple[str, str]] = Counter()

    def observe(self, name: str, reason: str) -> None:
        """Record a check. `reason` is why the APIService is unavailable, or ''."""
        if reason and not self._is_down.get(name):
            self._outages[name, reason] += 1
        self._is_down[name] = bool(reason)

    def keep_only(self, names: Container[str]) -> None:
        """Forget the other APIServices."""
        self._is_down = {name: is_down for name, is_down in self._is_down.items() if name in names}
        self._outages = Counter({key: count for key, count in self._outages.items() if key[0] in names})

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics for the registry."""
        down = GaugeMetricFamily("aggregator_unavailable_apiservice", "1 if an APIService is down.", labels=["name"])
        for name, is_down in self._is_down.items():
            down.add_metric([name], int(is_down))
        outages = CounterMetricFamily(
            "aggregator_unavailable_apiservice_total", "Times that an APIService went down.", labels=["name", "reason"]
        )
        for labels, count in self._outages.items():
            outages.add_metric(labels, count)
        yield from (down, outages)
