"""Counts the layers that Compose's services keep, which pass from one pod to the next and outlast both."""

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import replace

from windlass.plugin.interfaces.runtime import RuntimeDriver
from windlass.plugin.interfaces.runtime_features import KeptLayer, LayerKeeping
from windlass_hostagent.eviction.disk.holdings import CONTAINER_FILES, Holding, Kind
from windlass_hostagent.pods.kept_files.choice import first_pod_uid, report_of


async def with_kept_layers(
    holdings: Sequence[Holding], runtime: RuntimeDriver, signals: Sequence[str]
) -> list[Holding]:
    """Add the layers to the holdings of their last pods. `signals` count the bytes of the layers' disk.

    Such a holding has the key of the layer's first pod, because inherited files are no growth.
    """
    if not isinstance(runtime, LayerKeeping):
        return list(holdings)
    by_pod: dict[str, list[KeptLayer]] = defaultdict(list)
    for layer in await runtime.list_kept_layers():
        by_pod[report_of(layer).pod_uid].append(layer)
    by_uid = {holding.key: holding for holding in holdings}
    found = {holding.key: holding for holding in holdings if holding.key not in by_pod}
    for uid, layers in by_pod.items():
        size = sum([await runtime.kept_layer_bytes(layer.name) for layer in layers])
        key = min(map(first_pod_uid, layers))
        found[key] = _with_layers(by_uid.get(uid) or _of_stopped(layers[0]), key, layers, size, signals)
    return list(found.values())


def _of_stopped(layer: KeptLayer) -> Holding:
    name = f"{report_of(layer).namespace}/{layer.labels.get('container')} (a stopped Compose service)"
    return Holding(Kind.POD, "", name, {}, parts={CONTAINER_FILES: {}})


def _with_layers(holding: Holding, key: str, layers: Sequence[KeptLayer], size: int, signals: Sequence[str]) -> Holding:
    # A layer is part of its container's measurement, unless that is missing or old.
    files = Counter(holding.parts[CONTAINER_FILES]) | Counter(dict.fromkeys(signals, size))
    parts = {**holding.parts, CONTAINER_FILES: files}
    amounts = sum(map(Counter, parts.values()), Counter[str]())
    names = [layer.name for layer in layers]
    return replace(holding, key=key, amounts=amounts, parts=parts, kept_layers=names, kept_bytes=size)
