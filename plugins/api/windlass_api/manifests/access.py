"""Reject users who cannot change any object, before a manifest format spends time and memory on their files.

Every user may call the endpoint, and only a conversion shows which objects and namespace the files stand for. So this
check needs just one permission anywhere. Each object is still authorized separately.
"""

from collections.abc import Iterator

from windlass.apiserver.context import Server
from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.authn import Attributes, Rules, UserInfo


def check_may_write(server: Server, user: UserInfo, verb: str, namespace: str) -> None:
    """Raise 403 unless the user has a verb for some resource in the namespace, or in any namespace if it is ''."""
    authorizers = server.backend.access
    assert authorizers is not None
    if any(_may_allow(authorizers.rules(user, name), verb) for name in _namespaces(server, namespace)):
        return
    authorizers.decide(Attributes(user, verb))  # raises 503 while roles may be missing from the cache
    where = f'the namespace "{namespace}"' if namespace else "any namespace"
    raise ForbiddenError(f'User "{user.name}" cannot {verb} any resource in {where}; ask for a role such as `edit`')


def _namespaces(server: Server, required: str) -> Iterator[str]:
    yield required
    if not required:
        yield from (namespace["metadata"]["name"] for namespace in server.reader.list("namespaces"))


def _may_allow(rules: Rules, verb: str) -> bool:
    # An authorizer that cannot list its rules may allow anything. A binding to a missing role allows nothing.
    is_unknown = bool(rules.incomplete) and not all(map(_is_missing_role, rules.incomplete.split(", ")))
    return is_unknown or any({verb, "*"} & set(rule.get("verbs") or ()) for rule in rules.resource)


def _is_missing_role(reason: str) -> bool:
    return reason.endswith('" not found')
