"""The form of metrics in the annotations of an autoscaling/v1 autoscaler: flat, with the amounts beside the name."""

from typing import Any

from windlass.apimachinery.types import Obj, ObjView

AMOUNTS = {"averageUtilization": "Utilization", "averageValue": "AverageValue", "value": "Value"}
"""The amounts of a v2 target, and the type of the target that the first one present implies."""
ORDER = (
    "name",
    "",
    "target",
    "metricName",
    "metricSelector",
    "Value",
    "AverageUtilization",
    "AverageValue",
    "selector",
    "averageValue",
    "container",
)
"""The order of the v1 fields, without the prefix `target` or `current`."""


def _amount_name(source: str, side: str, amount: str) -> str:
    """Return the v1 name of an amount. `side` is `target` in the spec, and `current` in the status."""
    return amount if (source, amount) == ("object", "averageValue") else f"{side}{amount[0].upper()}{amount[1:]}"


def _selector_name(source: str) -> str:
    return "metricSelector" if source == "external" else "selector"


def flattened(metric: ObjView, side: str) -> Obj:
    """Return the v1 form of a v2 metric."""
    return {key: _flatten(key, value, side) if isinstance(value, dict) else value for key, value in metric.items()}


def _flatten(source: str, part: ObjView, side: str) -> Obj:
    amounts = part.get(side) or {}
    identity = part.get("metric") or {}
    always = {"object": "value", "pods": "averageValue"}.get(source)
    if side == "current":
        always = always or ("value" if source == "external" else "averageValue")
    flat = {
        "name": part.get("name"),
        "target": part.get("describedObject"),
        "metricName": identity.get("name"),
        **{
            _amount_name(source, side, amount): amounts.get(amount, "0" if amount == always else None)
            for amount in AMOUNTS
        },
        _selector_name(source): identity.get("selector"),
        "container": part.get("container"),
    }
    return {
        key: flat[key]
        for key in sorted(flat, key=lambda key: ORDER.index(key.removeprefix(side)))
        if flat[key] is not None
    }


def nested(metric: ObjView, side: str) -> Obj:
    """Return the v2 form of a v1 metric. A metric that has the v2 form already is returned as it is."""
    return {key: _nest(key, value, side) if isinstance(value, dict) else value for key, value in metric.items()}


def _nest(source: str, flat: Obj, side: str) -> Obj:
    if "metric" in flat or (side in flat and source != "object"):
        return flat
    flat_names = {amount: _amount_name(source, side, amount) for amount in AMOUNTS}
    amounts = {amount: flat[name] for amount, name in flat_names.items() if name in flat}
    if side == "target":
        amounts["type"] = AMOUNTS[next(iter(amounts), "averageValue")]
        if source == "object" and "averageValue" in amounts and amounts.get("value") == "0":
            del amounts["value"]
    part = {key: flat[key] for key in ("name", "container") if key in flat} | {side: amounts}
    if source == "object":
        part["describedObject"] = flat.get("target")
    if source in ("external", "object", "pods"):
        part["metric"] = {"name": flat.get("metricName"), "selector": flat.get(_selector_name(source))}
    return part


def recased(value: Any, *, upper: bool) -> Any:
    """Change the first letter of each key: the annotation `behavior` has Go's field names."""
    if isinstance(value, list):
        return [recased(item, upper=upper) for item in value]
    if not isinstance(value, dict):
        return value
    return {
        (key[:1].upper() if upper else key[:1].lower()) + key[1:]: recased(item, upper=upper)
        for key, item in value.items()
    }
