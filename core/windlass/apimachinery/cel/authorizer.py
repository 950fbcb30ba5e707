"""The functions of the variable `authorizer` in admission expressions. Importing the module registers them.

authorizer.group('apps').resource('deployments').namespace('web').check('delete').allowed()
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

from windlass.apimachinery import names
from windlass.apimachinery.cel.errors import EvaluationError
from windlass.apimachinery.cel.functions import member
from windlass.apimachinery.cel.types import BOOL, STRING, Type

AUTHORIZER, CHECK, DECISION = (Type(f"kubernetes.authorization.{name}") for name in ("Authorizer", "Check", "Decision"))


class Decision(NamedTuple):
    """The result of a check."""

    is_allowed: bool
    why: str


Decide = Callable[[tuple[str, str] | None, Mapping[str, str]], Decision]
"""Takes a service account's namespace and name (None for the request's user), and the attributes of an action."""


@dataclass(frozen=True, slots=True)
class _Check:
    """An authorization check that has no verb yet."""

    authorizer: "Authorizer"
    attributes: Mapping[str, str]


class Authorizer(dict[str, Any]):
    """The value of `authorizer`. Its only field is `requestResource`, which checks the resource of the request."""

    def __init__(self, decide: Decide, requested: Mapping[str, str], account: tuple[str, str] | None = None) -> None:
        super().__init__(requestResource=_Check(self, requested))
        self.decide, self.account = decide, account


def _text(name: str, value: Any) -> str:
    if not value.strip():
        raise EvaluationError(f"{name} must not be empty")
    return str(value)


@member("serviceAccount", AUTHORIZER)
def _service_account(authorizer: Authorizer, namespace: str, name: str) -> Authorizer:
    if names.validate_dns1123_label(namespace) or names.validate_dns1123_subdomain(name):
        raise EvaluationError(f"invalid service account {namespace}/{name}")
    return Authorizer(authorizer.decide, {}, (namespace, name))


@member("path", CHECK)
def _path(authorizer: Authorizer, path: str) -> _Check:
    return _Check(authorizer, {"path": _text("path", path)})


@member("group", CHECK)
def _group(authorizer: Authorizer, group: str) -> _Check:
    return _Check(authorizer, {"group": group, "version": "*"})


def _register_attribute(function: str, attribute: str) -> None:
    @member(function, CHECK)
    def narrowed(check: _Check, value: str) -> _Check:
        text = _text(function, value) if function == "resource" else value
        return replace(check, attributes={**check.attributes, attribute: text})


for _name in ("resource", "subresource", "namespace", "name"):
    _register_attribute(_name, _name)
_register_attribute("fieldSelector", "field_selector")


@member("labelSelector", CHECK)
def _label_selector(check: _Check, _selector: str) -> _Check:
    return check  # no authorizer decides by labels


@member("check", DECISION)
def _check(check: _Check, verb: str) -> Decision:
    return check.authorizer.decide(check.authorizer.account, {**check.attributes, "verb": verb})


@member("allowed", BOOL)
def _allowed(decision: Decision) -> bool:
    return decision.is_allowed


@member("reason", STRING)
def _reason(decision: Decision) -> str:
    return decision.why


@member("errored", BOOL)
def _errored(_decision: Decision) -> bool:
    return False  # an authorizer that fails denies, and gives its error as the reason


@member("error", STRING)
def _error(_decision: Decision) -> str:
    return ""
