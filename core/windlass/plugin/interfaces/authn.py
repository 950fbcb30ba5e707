"""Authentication and authorisation: who are you, may you."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Protocol, runtime_checkable

from windlass.apimachinery.scheme import Resource


@dataclass(frozen=True, slots=True)
class UserInfo:
    """Who is asking. `audiences` are those of the asked ones that the credential is good for; empty: it names none."""

    name: str
    groups: Sequence[str] = ()
    uid: str = ""
    extra: Mapping[str, Sequence[str]] = field(default_factory=dict)
    audiences: Sequence[str] = ()


ANONYMOUS = UserInfo("system:anonymous", ("system:unauthenticated",))


class Credentials(NamedTuple):
    """What a request brought: the peer certificate (as `ssl.getpeercert()` gives it, verified by TLS) and a token.

    `audiences`: whom the token has to be meant for; empty is the API server itself.
    """

    peer_certificate: Mapping[str, Any] | None = None
    bearer_token: str = ""
    audiences: Sequence[str] = ()


class Authenticator(Protocol):
    """Turns credentials into a user. Pure of I/O in the hot path: look up, never fetch."""

    def authenticate(self, credentials: Credentials) -> UserInfo | None:
        """Return the user; None when these credentials are not of this authenticator's sort.

        Raises UnauthorizedError when they are of its sort but bad.
        """
        ...


class Attributes(NamedTuple):
    """What is being asked, for authorisers and audit. `verb` is Kubernetes' (get, list, watch, create, ...)."""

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
    """An authoriser's answer. `allowed` None: no opinion, ask the next; if all pass, the request is forbidden."""

    allowed: bool | None
    reason: str = ""


@dataclass(frozen=True, slots=True)
class Rules:
    """What somebody may do, as a SelfSubjectRulesReview lists it. `incomplete` says why more may be allowed than this."""

    resource: Sequence[Mapping[str, Sequence[str]]] = ()
    non_resource: Sequence[Mapping[str, Sequence[str]]] = ()
    incomplete: str = ""


class ObjectReader(Protocol):
    """Synchronous reads of the API server's caches, for authorisers and admission. What it returns is shared: never change it."""

    def get(self, resource: str, namespace: str, name: str) -> Mapping[str, Any] | None:
        """Return the newest cached object of `pods`, `namespaces`, ... (`plural.group` outside core), or None."""
        ...

    def list(self, resource: str, namespace: str = "", field_selector: str = "") -> Sequence[Mapping[str, Any]]:
        """Return cached objects; '' means all namespaces.

        Each is parsed: a selector such as `spec.nodeName=node1` makes a question about few of many objects quick.
        """
        ...

    def changed(self, resource: str, since: int) -> tuple[int, Iterable[tuple[str, str]] | None]:
        """Return how many changes a collection has had, and namespace and name of the objects that they were about.

        `since` is the number that the last call returned, -1 at first. None instead of names: they are too many, list
        anew. For who derives something from objects: to ask costs next to nothing while nothing changes.
        """
        ...

    def resource_of(self, api_version: str, kind: str) -> Resource | None:
        """Return the collection of a kind by what its objects say of themselves, None when it is not served."""
        ...


class Authorizer(Protocol):
    """Decides whether a request may proceed. Synchronous, no I/O but the reader's caches."""

    def authorize(self, attributes: Attributes, reader: ObjectReader) -> Decision:
        """Decide on one request."""
        ...


@runtime_checkable
class RulesResolver(Protocol):
    """An authoriser that can also tell all that it allows: optional, for `kubectl auth can-i --list`."""

    def rules(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Rules:
        """Return what a user may do in a namespace."""
        ...
