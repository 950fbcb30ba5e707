"""The functions of the variable `authorizer` in admission expressions.

authorizer.group('apps').resource('deployments').namespace('web').check('delete').allowed()
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

from windlass.apimachinery import names
from windlass_kinds.cel.errors import EvaluationError
from windlass_kinds.cel.library.overloads import declare, overload

AUTHORIZER, _PATH, _GROUP, RESOURCE_CHECK, _DECISION = (
    f"kubernetes.authorization.{name}"
    for name in ("Authorizer", "PathCheck", "GroupCheck", "ResourceCheck", "Decision")
)


@dataclass(frozen=True, slots=True)
class Decision:
    """The result of a check."""

    cel_type: ClassVar[str] = _DECISION
    is_allowed: bool
    reason: str


Decide = Callable[[tuple[str, str] | None, Mapping[str, str]], Decision]
"""Takes a service account's namespace and name (None for the request's user), and the attributes of an action."""


@dataclass(frozen=True)
class _Check:
    """An authorization check that has no verb yet."""

    authorizer: Authorizer
    attributes: Mapping[str, str]


class _PathCheck(_Check):
    cel_type = _PATH


class _GroupCheck(_Check):
    cel_type = _GROUP


class _ResourceCheck(_Check):
    cel_type = RESOURCE_CHECK


class Authorizer(dict[str, Any]):
    """The value of `authorizer`. Its only field is `requestResource`, which checks the resource of the request."""

    cel_type = AUTHORIZER

    def __init__(self, decide: Decide, requested: Mapping[str, str], account: tuple[str, str] | None = None) -> None:
        super().__init__(requestResource=_ResourceCheck(self, requested))
        self.decide = decide
        self.account = account


def _not_empty(name: str, value: str) -> str:
    if not value.strip():
        raise EvaluationError(f"{name} must not be empty")
    return value


@overload(f"serviceAccount(string, string) -> {AUTHORIZER}", on=AUTHORIZER)
def _service_account(authorizer: Authorizer, namespace: str, name: str) -> Authorizer:
    if names.validate_dns1123_label(namespace) or names.validate_dns1123_subdomain(name):
        raise EvaluationError(f"invalid service account {namespace}/{name}")
    return Authorizer(authorizer.decide, {}, (namespace, name))


@overload(f"path(string) -> {_PATH}", on=AUTHORIZER)
def _path(authorizer: Authorizer, path: str) -> _Check:
    return _PathCheck(authorizer, {"path": _not_empty("path", path)})


@overload(f"group(string) -> {_GROUP}", on=AUTHORIZER)
def _group(authorizer: Authorizer, group: str) -> _Check:
    return _GroupCheck(authorizer, {"group": group, "version": "*"})


def _narrowed(attribute: str, check: _Check, value: str) -> _Check:
    return _ResourceCheck(check.authorizer, {**check.attributes, attribute: value})


@overload(f"resource(string) -> {RESOURCE_CHECK}", on=_GROUP)
def _resource(check: _Check, resource: str) -> _Check:
    return _narrowed("resource", check, _not_empty("resource", resource))


@overload(f"check(string) -> {_DECISION}", on=_PATH)
@overload(f"check(string) -> {_DECISION}", on=RESOURCE_CHECK)
def _check(check: _Check, verb: str) -> Decision:
    return check.authorizer.decide(check.authorizer.account, {**check.attributes, "verb": verb})


for _name in ("subresource", "namespace", "name"):
    declare(f"{_name}(string) -> {RESOURCE_CHECK}", partial(_narrowed, _name), on=RESOURCE_CHECK)
declare(f"fieldSelector(string) -> {RESOURCE_CHECK}", partial(_narrowed, "field_selector"), on=RESOURCE_CHECK)
# No authorizer decides by labels.
declare(f"labelSelector(string) -> {RESOURCE_CHECK}", lambda check, _selector: check, on=RESOURCE_CHECK)
declare("allowed() -> bool", lambda decision: decision.is_allowed, on=_DECISION)
declare("reason() -> string", lambda decision: decision.reason, on=_DECISION)
# An authorizer that fails denies, and gives its error as the reason.
declare("errored() -> bool", lambda _decision: False, on=_DECISION)
declare("error() -> string", lambda _decision: "", on=_DECISION)
