"""Parses impersonation headers (`kubectl --as`) and lists the permissions that they require. Pure."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from urllib.parse import unquote

from windlass.apimachinery.names import ACCOUNTS_GROUP
from windlass.errors import BadRequestError
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX, ANONYMOUS, AUTHENTICATED_GROUP, Attributes, UserInfo

PREFIX = b"impersonate-"
EXTRA = "extra-"
AUTHENTICATION = "authentication.k8s.io"


def requested(headers: Iterable[tuple[bytes, bytes]]) -> UserInfo | None:
    """Return the user that the headers name, or None if there are none. Raises 400 without Impersonate-User."""
    fields = [(name[len(PREFIX) :], value) for name, value in headers if name.startswith(PREFIX)]
    if not fields:
        return None
    name = ""
    uid = ""
    groups = []
    extra: dict[str, list[str]] = {}
    for field, value in ((field.decode("latin-1"), value.decode("latin-1")) for field, value in fields):
        if field == "user":
            name = value
        elif field == "uid":
            uid = value
        elif field == "group":
            groups.append(value)
        elif field.startswith(EXTRA):
            extra.setdefault(unquote(field.removeprefix(EXTRA)), []).append(value)
    if not name:
        raise BadRequestError(
            "groups, a uid or extra fields can only be impersonated together with a user: send Impersonate-User"
        )
    return UserInfo(name, tuple(groups), uid, extra)


def permissions(sender: UserInfo, wanted: UserInfo) -> Iterator[Attributes]:
    """Yield the permissions that the authenticated user needs: one for each part of the impersonated identity."""
    namespace, _, account = wanted.name.removeprefix(ACCOUNT_PREFIX).partition(":")
    if wanted.name.startswith(ACCOUNT_PREFIX) and account:
        yield Attributes(sender, "impersonate", resource="serviceaccounts", namespace=namespace, name=account)
    else:
        yield Attributes(sender, "impersonate", resource="users", name=wanted.name)
    for group in wanted.groups:
        yield Attributes(sender, "impersonate", resource="groups", name=group)
    if wanted.uid:
        yield Attributes(sender, "impersonate", AUTHENTICATION, "v1", "uids", name=wanted.uid)
    for key, values in wanted.extra.items():
        for value in values:
            yield Attributes(sender, "impersonate", AUTHENTICATION, "v1", "userextras", key, name=value)


def complete(wanted: UserInfo) -> UserInfo:
    """Return the user with its implicit groups added."""
    groups = list(wanted.groups)
    namespace, _, account = wanted.name.removeprefix(ACCOUNT_PREFIX).partition(":")
    if wanted.name.startswith(ACCOUNT_PREFIX) and account and not groups:
        groups = [ACCOUNTS_GROUP, f"{ACCOUNTS_GROUP}:{namespace}"]
    return with_implicit_group(replace(wanted, groups=tuple(groups)))


def with_implicit_group(user: UserInfo) -> UserInfo:
    """Return the user as a member of `system:authenticated`, or of `system:unauthenticated` if it is anonymous."""
    group = ANONYMOUS.groups[0] if user.name == ANONYMOUS.name else AUTHENTICATED_GROUP
    if group in user.groups or ANONYMOUS.groups[0] in user.groups:
        return user
    return replace(user, groups=(*user.groups, group))
