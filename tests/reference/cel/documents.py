"""The objects that carry many expressions at once, and the verdicts that their validation errors amount to."""

import re

from tests.reference.cel.cases import SAMPLE

GROUP = "cel.example.com"
RULES = "x-kubernetes-validations"
SHOW = "'%s'.format([[dyn(type({0})), dyn({0})]])"
"""Prints the type and the value of an expression."""
PADDING = "'x'" + ".replace('', 'xxxxxxxx')" * 6 + ".contains('" + "x" * 100 + "')"
"""Costs a little more than a tenth of the limit. In that range, the error reports the cost to the last digit."""
_MATCH = {"apiGroups": [GROUP], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["unused"]}
_VARIABLES = {"number": "1", "names": "['a']", "unknown": "object.spec", "maybe": "object.?spec", "user": "request.userInfo",
              "amount": "quantity('1')", "sizes": "{'a': 1}", "later": "variables.number > 0"}  # fmt: skip


def definition(plural, spec):
    """Return a CRD whose objects have this `spec`."""
    version = {"name": "v1", "served": True, "storage": True,
               "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}}  # fmt: skip
    names = {"plural": plural, "singular": f"a{plural}", "kind": "Sample" + plural, "listKind": "List" + plural}
    return _object("apiextensions.k8s.io/v1", "CustomResourceDefinition", f"{plural}.{GROUP}",
                   spec={"group": GROUP, "scope": "Cluster", "names": names, "versions": [version]})  # fmt: skip


def carrier(place, expressions):
    """Return an object with these expressions, and a pattern for their index in the path of an error."""
    kind, _, field = place.partition(" ")
    if kind == "cost":
        schema = SAMPLE["schema"]["properties"][field] if field else SAMPLE["schema"]
        rules = [{"rule": f"({one}) && {PADDING}"} for one in expressions]
        return definition("costs", {"type": "array", "maxItems": 10, "items": {**schema, RULES: rules}}), RULES
    if kind == "rule":
        return definition("rules", {**SAMPLE["schema"], RULES: [_rule(field, one) for one in expressions]}), RULES
    if kind == "device":
        selectors = [{"cel": {"expression": one}} for one in expressions]
        return _object("resource.k8s.io/v1", "DeviceClass", "one", spec={"selectors": selectors}), "selectors"
    conditions = [{"name": f"c{index}", "expression": one} for index, one in enumerate(expressions)]
    if kind == "webhook":
        return _webhooks(conditions), "matchConditions"
    key, items = {
        "condition": ("matchConditions", conditions),
        "validation": ("validations", [{"expression": one} for one in expressions]),
        "message": ("validations", [{"expression": "true", "messageExpression": one} for one in expressions]),
        "annotation": ("auditAnnotations", [{"key": one["name"], "valueExpression": one["expression"]} for one in conditions]),
    }[field]  # fmt: skip
    return _policy({key: items}), key


def _rule(field, expression):
    if field == "message":
        return {"rule": "true", "messageExpression": expression}
    return {"rule": expression, "message": "no", **({"optionalOldSelf": True} if field == "optional" else {})}


def _object(api_version, kind, name, **fields):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, **fields}


def _policy(fields):
    spec = {
        "matchConstraints": {"resourceRules": [_MATCH]},
        "paramKind": {"apiVersion": "v1", "kind": "ConfigMap"},
        "variables": [{"name": name, "expression": expression} for name, expression in _VARIABLES.items()],
        "validations": [{"expression": "true"}],
    }
    return _object("admissionregistration.k8s.io/v1", "ValidatingAdmissionPolicy", "one", spec=spec | fields)


def _webhooks(conditions):
    webhook = {"name": f"one.{GROUP}", "sideEffects": "None", "admissionReviewVersions": ["v1"], "timeoutSeconds": 1,
               "clientConfig": {"url": "https://127.0.0.1/"}, "matchConditions": conditions}  # fmt: skip
    return _object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "one", webhooks=[webhook])


def batches(place, expressions):
    """Split expressions so that one object may hold them."""
    size = 400 if place.startswith(("value", "cost", "rule")) else 20
    return [expressions[start : start + size] for start in range(0, len(expressions), size)]


def verdicts_of(errors, key, count):
    """Return the verdict of each of `count` expressions in the list `key`, from pairs of a path and a message."""
    verdicts = ["accepted"] * count
    for path, message in errors:
        if "for entire OpenAPIv3 schema" in message:
            continue
        found = re.search(rf"{key}\[(\d+)\]", path)
        assert found, f"{path}: {message}"
        if verdicts[int(found[1])] == "accepted":
            factor = re.search(r"exceeds budget by factor of (.*?x)", message)
            verdicts[int(found[1])] = f"exceeds {factor[1]}" if factor else f"rejected # {first_problem(message)}"
    return verdicts


def first_problem(message):
    found = re.search(r"(?:ERROR: <input>:-?\d+:\d+|program instantiation failed): (.*)", message)
    return re.sub(r"selfType\d+", "selfType", found[1] if found else message[-100:])
