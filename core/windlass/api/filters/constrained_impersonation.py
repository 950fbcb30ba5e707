"""Impersonation that is limited to certain requests. Pure.

The sender needs the verb `impersonate:MODE` on the identity, and `impersonate-on:MODE:VERB` on what is requested.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from windlass.api.filters.impersonation import AUTHENTICATION, permissions
from windlass.apimachinery.names import validate_dns1123_label, validate_dns1123_subdomain
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX, ADMIN_GROUP, NODE_GROUP, NODE_PREFIX, Attributes, UserInfo

NODE_OF_TOKEN = "authentication.kubernetes.io/node-name"  # noqa: S105 - the key of an extra field


class Mode(NamedTuple):
    """One way to become `user`, with the permissions on that identity which it requires."""

    name: str
    user: UserInfo
    permissions: list[Attributes]


def modes(sender: UserInfo, wanted: UserInfo) -> Iterator[Mode]:
    """Yield the modes in which an identity can be impersonated, the narrowest first."""
    if wanted.name.startswith(NODE_PREFIX):
        yield from _node_modes(sender, wanted)
    elif wanted.name.startswith(ACCOUNT_PREFIX):
        if _has_only_a_name(wanted) and _is_account(wanted.name):
            yield _mode("serviceaccount", sender, wanted)
    elif _is_ordinary(wanted):
        yield _mode("user-info", sender, wanted)


def permission_for(request: Attributes, sender: UserInfo, mode: str) -> Attributes:
    """Return the permission that the sender needs to make a request as another user."""
    return request._replace(user=sender, verb=f"impersonate-on:{mode}:{request.verb}")


def _mode(name: str, sender: UserInfo, wanted: UserInfo) -> Mode:
    verb = f"impersonate:{name}"
    needed = [part._replace(verb=verb, group=AUTHENTICATION, version="v1") for part in permissions(sender, wanted)]
    return Mode(name, wanted, needed)


def _node_modes(sender: UserInfo, wanted: UserInfo) -> Iterator[Mode]:
    node = wanted.name.removeprefix(NODE_PREFIX)
    if not _has_only_a_name(wanted) or validate_dns1123_subdomain(node):
        return
    user = replace(wanted, groups=(NODE_GROUP,))

    def mode(name: str, resource_name: str) -> Mode:
        needed = Attributes(sender, f"impersonate:{name}", AUTHENTICATION, "v1", "nodes", name=resource_name)
        return Mode(name, user, [needed])

    if _is_account(sender.name) and list(sender.extra.get(NODE_OF_TOKEN, ())) == [node]:
        yield mode("associated-node", "*")
    yield mode("arbitrary-node", node)


def _has_only_a_name(user: UserInfo) -> bool:
    return not (user.groups or user.uid or user.extra)


def _is_account(name: str) -> bool:
    if not name.startswith(ACCOUNT_PREFIX):
        return False
    namespace, _, account = name.removeprefix(ACCOUNT_PREFIX).partition(":")
    return not (validate_dns1123_label(namespace) or validate_dns1123_subdomain(account))


def _is_ordinary(user: UserInfo) -> bool:
    """Return False for an administrator, and for groups or extra fields that no rule could name."""
    if ADMIN_GROUP in user.groups or "" in user.groups:
        return False
    for key, values in user.extra.items():
        domain, _, path = key.partition("/")
        if validate_dns1123_subdomain(domain) or not path or key != key.lower():
            return False
        if "" in values:
            return False
    return True
