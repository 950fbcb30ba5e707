"""Name the plugin when a third-party strategy, authenticator or authorizer fails.

These run on the event loop for every request, so they get no thread and no deadline. An error from an authenticator or
authorizer can reach any client, so it has the exception's type but not its text.
"""

import copy
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from typing import Any

from windlass.apimachinery.scheme import KindDefinition, Strategy
from windlass.boundary.calls import Errors
from windlass.plugin.interfaces.authn import Attributes, Credentials, Decision, ObjectReader, UserInfo
from windlass.plugin.introspection import methods_of
from windlass.plugin.isolation.guarding import PluginCalls

RETURN_LISTS = (
    "check_name",
    "drop_disabled_fields",
    "revalidate",
    "unsettled",
    "warnings",
    "warnings_on_update",
    "validate",
    "validate_create",
    "validate_status",
    "validate_update",
)
DELEGATING = ("revalidate", "validate_status", "warnings_on_update")
"""Unless overridden, these only call another method, which is the one that an error must name."""
STRATEGY_RESULTS: Mapping[str, type] = {**dict.fromkeys(RETURN_LISTS, Iterable), "selectable_fields": Mapping}


def _named(
    calls: PluginCalls, hook: str, function: Callable[..., Any], result: Any = object, *, shows_text: bool = True
) -> Callable[..., Any]:
    """Return `function` with errors that name its plugin. An ApiError passes through. `result` is the expected type."""
    errors = Errors(shows_text=shows_text)

    def call(*arguments: Any, **named: Any) -> Any:
        with calls.guard(hook, errors) as running:
            value = function(*arguments, **named)
            if not isinstance(value, result):
                raise running.fail(f"returned an invalid result of type {type(value).__name__}")
        return value

    return call


class NamedAuthenticator:
    """A third-party `Authenticator`."""

    def __init__(self, driver: Any, calls: PluginCalls) -> None:
        def authenticate(credentials: Credentials) -> UserInfo | None:
            user = driver.authenticate(credentials)
            if user is None:
                return None
            if isinstance(user.groups, str):
                raise TypeError("UserInfo.groups must be a sequence of group names, not a string")
            if isinstance(user, UserInfo):
                return user
            optional = {name: getattr(user, name) for name in ("uid", "extra", "audiences") if hasattr(user, name)}
            return UserInfo(user.name, tuple(user.groups), **optional)

        self.authenticate = _named(calls, "authenticate", authenticate, shows_text=False)


class NamedAuthorizer:
    """A third-party `Authorizer`. It has `rules` only if the driver does."""

    def __init__(self, driver: Any, calls: PluginCalls) -> None:
        def authorize(attributes: Attributes, reader: ObjectReader) -> Decision:
            decision = driver.authorize(attributes, reader)
            return Decision(decision.allowed, getattr(decision, "reason", ""))

        self.name = type(driver).__name__
        self.authorize = _named(calls, "authorize", authorize, shows_text=False)
        if hasattr(driver, "rules"):
            self.rules = _named(calls, "rules", driver.rules, shows_text=False)


def translated_kind(kind: KindDefinition) -> tuple[KindDefinition, list[str]]:
    """Return a third-party kind whose ordinary marshmallow features work, and those that cannot."""
    from windlass.apimachinery.plain.schemas import translate  # noqa: PLC0415 - agents load no schemas
    from windlass.apis.meta.v1 import ApiObject  # noqa: PLC0415

    schema, mistakes = translate(kind.schema, ApiObject)
    return replace(kind, schema=schema), [f"kind {kind.kind}: {mistake}" for mistake in mistakes]


def named_kind(kind: KindDefinition, calls: PluginCalls) -> KindDefinition:
    """Return a copy of a third-party kind whose strategy, columns and conversions name the plugin when they fail."""
    from windlass.apimachinery.decoding.decode import struct_of  # noqa: PLC0415 - agents load no schemas

    conversions: dict[str, Any] = {}
    for name in ("to_storage", "from_storage"):
        function = getattr(kind, name)
        if function is not None:
            conversions[name] = _named(calls, f"{kind.kind}.{name}", function)
    strategy = _named_strategy(kind, kind.strategy, calls)
    return replace(kind, strategy=strategy, third_party=not struct_of(kind.schema), **conversions)


def _named_strategy(kind: KindDefinition, strategy: Strategy, calls: PluginCalls) -> Strategy:
    """Return a copy whose methods call the original's. It keeps its class, so all other attributes stay as they are."""
    from windlass.plugin.isolation.outdated import tolerant_cell, tolerant_method  # noqa: PLC0415 - as above

    named = copy.copy(strategy)
    owner = type(strategy).__name__
    members: dict[str, Any] = {
        name: _named(
            calls, f"{owner}.{name}", tolerant_method(kind.schema, strategy, name), STRATEGY_RESULTS.get(name, object)
        )
        for name in methods_of(Strategy)
        if hasattr(strategy, name)
        if name not in DELEGATING or getattr(type(strategy), name, None) is not getattr(Strategy, name)
    }

    def of_subresource(name: str) -> Strategy:
        found = members["of_subresource"](name)
        return named if found is strategy else _named_strategy(kind, found, calls)  # the registry compares identities

    columns = [
        replace(column, value=_named(calls, f"column {column.name}", tolerant_cell(kind.schema, column.value)))
        for column in strategy.columns
    ]
    vars(named).update(members, of_subresource=of_subresource, columns=columns)
    return named
