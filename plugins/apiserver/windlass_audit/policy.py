"""Kubernetes' audit Policy (`audit.k8s.io/v1`): the first rule that matches a request sets its level."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path
from typing import Any, NamedTuple

import yaml
from marshmallow import Schema, ValidationError, fields, validate, validates_schema

from windlass import ConfigError, Obj
from windlass.apimachinery.names import MANAGER_USER, NODE_LEASE_NAMESPACE
from windlass.plugin.interfaces.authn import NODE_GROUP, Attributes

STAGES = ("RequestReceived", "ResponseStarted", "ResponseComplete", "Panic")
LEVEL_NAMES = ("None", "Metadata", "Request", "RequestResponse")


class Level(IntEnum):
    """How much of a request is logged. The value is an index into `LEVEL_NAMES`."""

    NONE = 0
    METADATA = 1
    REQUEST = 2
    REQUEST_RESPONSE = 3


class Decision(NamedTuple):
    """What to log of one request."""

    level: Level
    omit_stages: Sequence[str] = ()
    omit_managed_fields: bool = False


def _strings(**options: Any) -> fields.List[str]:
    return fields.List(fields.String(**options))


class _ResourcesSchema(Schema):
    group = fields.String(load_default="")
    resources = _strings()
    resource_names = fields.List(fields.String(), data_key="resourceNames")


class _RuleSchema(Schema):
    level = fields.String(required=True, validate=validate.OneOf(LEVEL_NAMES))
    users = _strings()
    user_groups = fields.List(fields.String(), data_key="userGroups")
    verbs = _strings()
    resources = fields.List(fields.Nested(_ResourcesSchema))
    namespaces = _strings()
    urls = fields.List(fields.String(), data_key="nonResourceURLs")
    omit_stages = fields.List(fields.String(validate=validate.OneOf(STAGES)), data_key="omitStages")
    omit_managed_fields = fields.Boolean(data_key="omitManagedFields")

    @validates_schema
    def check_scope(self, rule: Obj, **_options: Any) -> None:
        if rule.get("urls") and (rule.get("resources") or rule.get("namespaces")):
            raise ValidationError("a rule cannot apply to both resources and nonResourceURLs")


class _PolicySchema(Schema):
    api_version = fields.String(required=True, validate=validate.Equal("audit.k8s.io/v1"), data_key="apiVersion")
    kind = fields.String(required=True, validate=validate.Equal("Policy"))
    metadata = fields.Dict(allow_none=True)
    rules = fields.List(fields.Nested(_RuleSchema), required=True, validate=validate.Length(min=1))
    omit_stages = fields.List(fields.String(validate=validate.OneOf(STAGES)), data_key="omitStages")
    omit_managed_fields = fields.Boolean(data_key="omitManagedFields")


@dataclass(frozen=True, slots=True)
class Policy:
    """A loaded policy. The other fields apply to every rule."""

    rules: Sequence[Obj]
    omit_stages: Sequence[str] = ()
    omit_managed_fields: bool = False

    def decide(self, request: Attributes) -> Decision:
        """Return the decision of the first matching rule. A request that matches none is not logged."""
        for rule in self.rules:
            if _matches(rule, request):
                return Decision(
                    Level(LEVEL_NAMES.index(rule["level"])),
                    (*self.omit_stages, *rule.get("omit_stages", ())),
                    rule.get("omit_managed_fields", self.omit_managed_fields),
                )
        return Decision(Level.NONE)


DEFAULT_POLICY = Policy(
    [
        {"level": "None", "verbs": ["get"], "urls": ["/healthz*", "/livez*", "/readyz*"]},
        {
            "level": "None",
            "user_groups": [NODE_GROUP],
            "namespaces": [NODE_LEASE_NAMESPACE],
            "resources": [{"group": "coordination.k8s.io"}],
        },
        {"level": "None", "users": [MANAGER_USER], "resources": [{"group": "coordination.k8s.io"}]},
        {"level": "Metadata"},
    ]
)


def load_policy(path: Path) -> Policy:
    """Read a policy file. Raises ConfigError that names the file and each invalid field."""
    try:
        loaded = _PolicySchema().load(yaml.safe_load(path.read_bytes()))
    except OSError as error:
        raise ConfigError(f"cannot read the audit policy {path}: {error.strerror}") from error
    except yaml.YAMLError as error:
        raise ConfigError(f"the audit policy {path} is not valid YAML: {' '.join(str(error).split())}") from error
    except ValidationError as error:
        raise ConfigError(f"the audit policy {path} is invalid: {'; '.join(_errors(error.messages))}") from error
    return Policy(loaded["rules"], loaded.get("omit_stages", ()), loaded.get("omit_managed_fields", False))


def _errors(messages: Any, path: str = "") -> Iterator[str]:
    if isinstance(messages, Mapping):
        for key, nested in messages.items():
            step = f"[{key}]" if isinstance(key, int) else f".{key}"
            yield from _errors(nested, path if key == "_schema" else path + step)
    else:
        yield f"{path.removeprefix('.') or 'the document'}: {' '.join(messages).removesuffix('.')}"


def _allows(listed: Sequence[str] | None, *values: str) -> bool:
    """Return whether a list is empty, which matches everything, or has one of the values."""
    return not listed or any(value in listed for value in values)


def _matches(rule: Obj, request: Attributes) -> bool:
    user = request.user
    if not (
        _allows(rule.get("users"), user.name)
        and _allows(rule.get("user_groups"), *user.groups)
        and _allows(rule.get("verbs"), request.verb)
    ):
        return False
    if rule.get("namespaces") or rule.get("resources"):
        resources = rule.get("resources")
        return (
            bool(request.resource)
            and _allows(rule.get("namespaces"), request.namespace)
            and (not resources or any(_matches_resource(entry, request) for entry in resources))
        )
    if rule.get("urls"):
        return not request.resource and any(_matches_url(pattern, request.path) for pattern in rule["urls"])
    return True


def _matches_resource(wanted: Obj, request: Attributes) -> bool:
    resource = request.resource
    subresource = request.subresource
    names = (f"{resource}/{subresource}", f"*/{subresource}") if subresource else (resource,)
    return (
        wanted["group"] == request.group
        and _allows(wanted.get("resources"), "*", f"{resource}/*", *names)
        and _allows(wanted.get("resource_names"), request.name)
    )


def _matches_url(pattern: str, path: str) -> bool:
    return path.startswith(pattern.rstrip("*")) if pattern.endswith("*") else path == pattern
