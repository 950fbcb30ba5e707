"""The parameters and results of registry calls."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import orjson

from windlass.apimachinery.apply.applying import Operands
from windlass.apimachinery.decoding.nulls import drop_nulls
from windlass.apimachinery.field_errors import invalid, not_supported
from windlass.apimachinery.scheme import KindDefinition
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError
from windlass.plugin.interfaces.authn import UserInfo
from windlass.registry.errors import invalid_option

PROPAGATION_POLICIES = ("Background", "Foreground", "Orphan")
_TYPE_NAMES = {int: "a 64-bit integer", str: "a string", bool: "a boolean", list: "a list", dict: "an object"}


class Target(NamedTuple):
    """The object and subresource that a write addresses."""

    kind: KindDefinition
    namespace: str
    name: str
    subresource: str = ""


@dataclass(slots=True)
class RequestContext:
    """The user and the options of a write. `warnings` collects texts for Warning headers.

    `field_validation`: Strict, Warn or Ignore. `fence`: `lease-namespace/lease-name/holder/transitions` of the leader
    on whose behalf the write is made, '' for none. `manager`: who owns the fields that the write sets. `force`: an
    apply takes fields from their owners. `authorize_create` raises when the caller may not create what it updates or
    applies.
    `large`: the body or the stored object is large, so the steps of the write are offloaded. `before_merge`: replaces
    the operands of each attempt of an apply. It must not modify them, and may raise ApiError. `labels_if_new`: returns
    further labels for an object that is being created and has its UID. They have no field manager.
    """

    user: UserInfo
    dry_run: bool = False
    field_validation: str = "Warn"
    fence: str = ""
    warnings: list[str] = field(default_factory=list)
    manager: str = "unknown"
    force: bool = False
    authorize_create: Callable[[], None] | None = None
    large: bool = False
    before_merge: Callable[[KindDefinition, Operands], Operands] | None = None
    labels_if_new: Callable[[Obj], dict[str, str]] | None = None


@dataclass(slots=True)
class Body:
    """A parsed request body.

    `duplicates` are the paths of keys that occur twice in one object. `large`: see `is_large`.
    """

    value: Any
    duplicates: Sequence[str] = ()
    large: bool = False
    duplicate_lines: Sequence[tuple[int, str]] = ()
    """The line and the name of each key that a YAML body repeats."""


@dataclass(frozen=True, slots=True)
class ListOptions:
    """How to list. `continue_` and `resource_version` are as the client sent them."""

    label_selector: str = ""
    field_selector: str = ""
    limit: int = 0
    continue_: str = ""
    resource_version: str = ""
    resource_version_match: str = ""


@dataclass(frozen=True, slots=True)
class Patch:
    """A patch: its media type without parameters, and its parsed body."""

    media_type: str
    body: Body


@dataclass(frozen=True, slots=True)
class DeleteOptions:
    """How to delete. Without a grace period or a policy the kind's default applies. The rest are preconditions."""

    grace_period_seconds: int | None = None
    propagation_policy: str = ""
    uid: str | None = None
    resource_version: str | None = None


@dataclass(slots=True)
class Written:
    """The result of a write.

    It holds the object as clients see it, and whether the write `created` it or deleted it (`gone`).
    """

    encoded: bytes
    created: bool = False
    gone: bool = False

    @property
    def obj(self) -> dict[str, Any]:
        """A newly parsed copy of the object."""
        return drop_nulls(orjson.loads(self.encoded), self.encoded)  # type: ignore[no-any-return]


def is_dry_run(values: Sequence[Any], options: str) -> bool:
    """Read the `dryRun` option of the type `options`. Raises 422."""
    for value in values:
        if value != "All":
            raise invalid_option(options, not_supported("dryRun", value, ("All",)))
    return bool(values)


def _given(raw: dict[str, Any], key: str, expected: type) -> Any:
    """Return a value of DeleteOptions, None if it is absent or null."""
    value = raw.get(key)
    if value is not None and (type(value) is not expected or (isinstance(value, int) and abs(value) >= 2**63)):
        raise BadRequestError(f"DeleteOptions: {key} must be {_TYPE_NAMES[expected]}")
    return value


def delete_options(raw: Any, context: RequestContext) -> DeleteOptions:
    """Read DeleteOptions, and record a dry run in `context`. Raises 400, 422."""
    if not isinstance(raw, dict) or (raw.get("kind") or "DeleteOptions") != "DeleteOptions":
        raise BadRequestError("the body of a deletion must be a DeleteOptions object")
    context.dry_run |= is_dry_run(_given(raw, "dryRun", list) or (), "DeleteOptions")
    policy = _given(raw, "propagationPolicy", str)
    orphans = _given(raw, "orphanDependents", bool)
    if policy is not None and policy not in PROPAGATION_POLICIES:
        raise invalid_option("DeleteOptions", not_supported("propagationPolicy", policy, PROPAGATION_POLICIES))
    if orphans is not None:
        if policy is not None:
            raise invalid_option(
                "DeleteOptions", invalid("propagationPolicy", policy, "may not be set with orphanDependents")
            )
        policy = "Orphan" if orphans else "Background"
    preconditions = _given(raw, "preconditions", dict) or {}
    return DeleteOptions(
        _given(raw, "gracePeriodSeconds", int),
        policy or "",
        _given(preconditions, "uid", str),
        _given(preconditions, "resourceVersion", str),
    )
