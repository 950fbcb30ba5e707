"""Authentication and authorization."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol, runtime_checkable

from windlass.apimachinery.resource import Resource

ADMIN_GROUP = "system:masters"
"""The group whose members may do everything."""
AUTHENTICATED_GROUP = "system:authenticated"
"""The group of every user who is not anonymous."""
NODE_GROUP = "system:nodes"
"""The group of the nodes' agents."""
NODE_PREFIX = "system:node:"
"""The start of an agent's user name, before its node's name. Such a user is a node only if it is in `NODE_GROUP`."""
ACCOUNT_PREFIX = "system:serviceaccount:"
"""The start of a service account's user name, before `NAMESPACE:NAME`."""


@dataclass(frozen=True, slots=True)
class UserInfo:
    """An authenticated user.

    `audiences` are the requested audiences for which the credential is valid; empty if it has none.
    """

    name: str
    groups: Sequence[str] = ()
    uid: str = ""
    extra: Mapping[str, Sequence[str]] = field(default_factory=dict)
    audiences: Sequence[str] = ()


ANONYMOUS = UserInfo("system:anonymous", ("system:unauthenticated",))


class Credentials(NamedTuple):
    """A request's bearer token and its verified TLS client certificate, in the format of `ssl.getpeercert()`.

    `audiences` are the audiences for which the token must be valid. Empty means the API server itself.
    """

    peer_certificate: Mapping[str, Any] | None = None
    bearer_token: str = ""
    audiences: Sequence[str] = ()


class Authenticator(Protocol):
    """Maps credentials to a user. It runs for every request, so it must do no I/O."""

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the user, or None if this authenticator does not handle this type of credential.

        The API server adds the group `system:authenticated`. Raises UnauthorizedError if it handles the type and the
        credential is invalid.
        """
        ...


class Attributes(NamedTuple):
    """The attributes of a request, for authorization and audit.

    `verb` is a Kubernetes verb: get, list, watch, create, ...
    """

    user: UserInfo
    verb: str
    group: str = ""
    version: str = ""
    resource: str = ""
    subresource: str = ""
    namespace: str = ""
    name: str = ""
    path: str = ""
    field_selector: str = ""


@dataclass(frozen=True, slots=True)
class Decision:
    """An authorizer's result. `allowed=None` defers to the next authorizer. If all defer, the request is forbidden."""

    allowed: bool | None
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Rules:
    """A user's permissions, as a SelfSubjectRulesReview lists them.

    `incomplete` gives the reason why there may be more.
    """

    resource: Sequence[Mapping[str, Sequence[str]]] = ()
    non_resource: Sequence[Mapping[str, Sequence[str]]] = ()
    incomplete: str = ""


class ObjectReader(Protocol):
    """Synchronous access to the API server's caches, for authorizers and admission.

    Results are shared: never modify them.
    """

    def get(self, resource: str, namespace: str, name: str) -> Mapping[str, Any] | None:
        """Return the latest cached object, or None.

        The resource is `pods`, or `plural.group` outside the core group.
        """
        ...

    def list(self, resource: str, namespace: str = "", field_selector: str = "") -> Sequence[Mapping[str, Any]]:
        """Return cached objects. An empty namespace means all namespaces.

        Every result has to be parsed, so narrow a large collection with a selector such as `spec.nodeName=node1`.
        """
        ...

    def changed(self, resource: str, since: int) -> tuple[int, Iterable[tuple[str, str]] | None]:
        """Return a collection's change count, and the namespace and name of each object that changed.

        `since` is the count from the previous call, or -1 at first. If too many objects changed, the names are None and
        the caller must list again. Use this to maintain derived data: the call is very cheap while nothing changes.
        """
        ...

    def resource_of(self, api_version: str, kind: str) -> Resource | None:
        """Return the resource for an apiVersion and kind, or None if it is not served."""
        ...


class Authorizer(Protocol):
    """Decides whether a request is allowed. It is synchronous and must do no I/O; it may use the reader."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:
        """Allow or deny a request, or defer to the next authorizer."""
        ...


@runtime_checkable
class RulesResolver(Protocol):
    """Optional for an authorizer: lists everything that it allows, for `kubectl auth can-i --list`."""

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:
        """Return a user's permissions in a namespace."""
        ...
