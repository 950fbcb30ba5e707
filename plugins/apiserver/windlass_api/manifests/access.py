"""Reject users who cannot change any object, before a manifest format spends time and memory on their files.

Every user may call the endpoint, and only a conversion shows which objects and namespace the files stand for. So this
check needs just one permission anywhere. Each object is still authorized separately.
"""

from collections.abc import Iterator

from windlass.aio.fairness import on_loop
from windlass.apis.resources import CONFIGMAPS, DEPLOYMENTS, SECRETS, SERVICES
from windlass.apiserver.context import Server
from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.authn import Attributes, UserInfo

PROBES = (DEPLOYMENTS, SERVICES, CONFIGMAPS, SECRETS)
"""An authorizer that cannot list its rules is queried for these."""


def check_may_write(server: Server, user: UserInfo, verb: str, namespace: str) -> None:
    """Raise 403 unless the user has a verb for some resource in the namespace, or in any if it is ''. Blocks."""
    if not any(on_loop(_may_write, server, user, verb, name) for name in _namespaces(server, namespace)):
        where = f'the namespace "{namespace}"' if namespace else "any namespace"
        raise ForbiddenError(f'User "{user.name}" cannot {verb} any resource in {where}; ask for a role such as `edit`')


def _namespaces(server: Server, required: str) -> Iterator[str]:
    yield required
    if not required:
        yield from (namespace["metadata"]["name"] for namespace in on_loop(server.reader.list, "namespaces"))


def _may_write(server: Server, user: UserInfo, verb: str, namespace: str) -> bool:
    authorizers = server.backend.access
    assert authorizers is not None
    if any({verb, "*"} & set(rule.get("verbs") or ()) for rule in authorizers.rules(user, namespace).resource):
        return True
    probes = (Attributes(user, verb, probe.group, probe.version, probe.plural, namespace=namespace) for probe in PROBES)
    return any(authorizers.decide(attributes).allowed for attributes in probes)
