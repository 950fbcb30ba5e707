"""Validation of autoscalers. Pure."""

from windlass.apimachinery.checks import dns_label
from windlass.apimachinery.field_errors import forbidden, invalid, invalid_each, not_supported, required
from windlass.apimachinery.names import validate_path_segment
from windlass.apimachinery.quantity import compare, parse_quantity
from windlass.apimachinery.types import ObjView
from windlass.errors import FieldError
from windlass_kinds.core.v1.containers.resource_validation import validate_resource_name
from windlass_kinds.rules.autoscaling import SOURCES

LONGEST_WINDOW_SECONDS = 3600
LONGEST_PERIOD_SECONDS = 1800


def validate_spec(spec: ObjView) -> list[FieldError]:
    """Check a spec whose fields have the right types and defaults."""
    found: list[FieldError] = []
    least = spec.get("minReplicas")
    most = spec.get("maxReplicas") or 0
    if least is not None and least < 1:
        found.append(invalid("spec.minReplicas", least, "must be greater than or equal to 1"))
    if most < 1:
        found.append(invalid("spec.maxReplicas", most, "must be greater than 0"))
    if least is not None and most < least:
        found.append(invalid("spec.maxReplicas", most, "must be greater than or equal to `minReplicas`"))
    found += _reference(spec.get("scaleTargetRef") or {}, "spec.scaleTargetRef")
    found += _target_group(spec.get("scaleTargetRef") or {}, "spec.scaleTargetRef.apiVersion")
    for index, metric in enumerate(spec.get("metrics") or ()):
        found += _metric(metric, f"spec.metrics[{index}]")
    for direction, rules in (spec.get("behavior") or {}).items():
        found += _rules(rules or {}, f"spec.behavior.{direction}")
    return found


def _reference(reference: ObjView, path: str) -> list[FieldError]:
    found = []
    for name in ("kind", "name"):
        value = reference.get(name) or ""
        found += (
            invalid_each(f"{path}.{name}", value, validate_path_segment(value))
            if value
            else [required(f"{path}.{name}")]
        )
    version = reference.get("apiVersion") or ""
    if version.count("/") > 1:
        found.append(invalid(f"{path}.apiVersion", version, "must be a version or group/version"))
    return found


def _target_group(target: ObjView, path: str) -> list[FieldError]:
    """ReplicationController is the only kind of the core group that can be scaled."""
    version = target.get("apiVersion") or ""
    if version.rpartition("/")[0] or target.get("kind") == "ReplicationController":
        return []
    return [invalid(path, version, "apiVersion must specify API group, as in apps/v1")]


def _metric(metric: ObjView, path: str) -> list[FieldError]:
    wanted = SOURCES.get(metric.get("type") or "")
    if not metric.get("type"):
        return [required(f"{path}.type", "must specify a metric source type")]
    if wanted is None:
        return [not_supported(f"{path}.type", metric["type"], SOURCES)]
    if metric.get(wanted) is None:
        return [required(f"{path}.{wanted}", "must populate information for the given metric source")]
    others = [name for name in SOURCES.values() if name != wanted and metric.get(name) is not None]
    found = [forbidden(f"{path}.{name}", "must populate the given metric source only") for name in others]
    return found + _source(metric["type"], metric[wanted], f"{path}.{wanted}")


def _source(kind: str, source: ObjView, path: str) -> list[FieldError]:
    found: list[FieldError] = []
    if kind == "Object":
        found += _reference(source["describedObject"], f"{path}.describedObject")
    if kind == "ContainerResource" and not source["container"]:
        found.append(required(f"{path}.container", "must specify a container"))
    elif kind == "ContainerResource":
        found += dns_label(source["container"], f"{path}.container")
        found += validate_resource_name(source["name"], f"{path}.name")
    if "metric" not in source:
        if not source["name"]:
            found.append(required(f"{path}.name", "must specify a resource name"))
    elif not source["metric"]["name"]:
        found.append(required(f"{path}.metric.name", "must specify a metric name"))
    else:
        found += invalid_each(
            f"{path}.metric.name", source["metric"]["name"], validate_path_segment(source["metric"]["name"])
        )
    return found + _target(source["target"], f"{path}.target") + _amount(kind, source["target"], f"{path}.target")


def _target(target: ObjView, path: str) -> list[FieldError]:
    found: list[FieldError] = []
    if not target.get("type"):
        found.append(required(f"{path}.type", "must specify a metric target type"))
    elif target["type"] not in ("Utilization", "Value", "AverageValue"):
        found.append(invalid(f"{path}.type", target["type"], "must be either Utilization, Value, or AverageValue"))
    amounts = [name for name in ("value", "averageValue") if target.get(name) is not None]
    wrong = [name for name in amounts if compare(target[name], "0") <= 0]
    found += [invalid(f"{path}.{name}", target[name], "must be positive") for name in wrong]
    if target.get("averageUtilization", 1) < 1:
        found.append(invalid(f"{path}.averageUtilization", target["averageUtilization"], "must be greater than 0"))
    return found


def _amount(kind: str, target: ObjView, path: str) -> list[FieldError]:
    """Check that the target has the values that the metric's type requires."""
    average = target.get("averageValue")
    value = target.get("value")
    if kind == "Pods":
        return (
            []
            if average is not None
            else [required(f"{path}.averageValue", "must specify a positive target averageValue")]
        )
    if kind in ("Object", "External"):
        if average is None and value is None:
            return [required(f"{path}.averageValue", "must set either a target value for metric or a per-pod target")]
        both = kind == "External" and average is not None and value is not None
        return (
            [forbidden(f"{path}.value", "may not set both a target value for metric and a per-pod target")]
            if both
            else []
        )
    utilization = target.get("averageUtilization")
    if average is None and utilization is None:
        return [required(f"{path}.averageUtilization", "must set either a target raw value or a target utilization")]
    if average is not None and utilization is not None:
        return [forbidden(f"{path}.averageValue", "may not set both a target raw value and a target utilization")]
    return []


def _tolerance(rules: ObjView, path: str) -> list[FieldError]:
    if parse_quantity(rules.get("tolerance", "0")) < 0:
        return [invalid(f"{path}.tolerance", rules["tolerance"], "must be greater than or equal to 0")]
    return []


def _rules(rules: ObjView, path: str) -> list[FieldError]:
    found = _tolerance(rules, path)
    window = rules.get("stabilizationWindowSeconds")
    if window is not None and window < 0:
        found.append(invalid(f"{path}.stabilizationWindowSeconds", window, "must be greater than or equal to zero"))
    if window is not None and window > LONGEST_WINDOW_SECONDS:
        text = f"must be less than or equal to {LONGEST_WINDOW_SECONDS}"
        found.append(invalid(f"{path}.stabilizationWindowSeconds", window, text))
    if rules.get("selectPolicy") not in ("Max", "Min", "Disabled"):
        found.append(not_supported(f"{path}.selectPolicy", rules.get("selectPolicy"), ("Max", "Min", "Disabled")))
    if not rules.get("policies"):
        found.append(required(f"{path}.policies", "must specify at least one Policy"))
    for index, policy in enumerate(rules.get("policies") or ()):
        found += _policy(policy, f"{path}.policies[{index}]")
    return found


def _policy(policy: ObjView, path: str) -> list[FieldError]:
    found: list[FieldError] = []
    if policy["type"] not in ("Pods", "Percent"):
        found.append(not_supported(f"{path}.type", policy["type"], ("Pods", "Percent")))
    wrong = [name for name in ("value", "periodSeconds") if policy[name] <= 0]
    found += [invalid(f"{path}.{name}", policy[name], "must be greater than zero") for name in wrong]
    if policy["periodSeconds"] > LONGEST_PERIOD_SECONDS:
        text = f"must be less than or equal to {LONGEST_PERIOD_SECONDS}"
        found.append(invalid(f"{path}.periodSeconds", policy["periodSeconds"], text))
    return found
