"""What the author of a write may do elsewhere."""

from windlass.plugin.interfaces.authn import Attributes
from windlass.registry.commit import PendingWrite


def may_write_in(write: PendingWrite, namespace: str) -> bool:
    """Return whether the writer could make such a write in another namespace, or with '' in all of them."""
    access = write.backend.access
    if access is None:
        return True
    kind = write.kind
    request = Attributes(write.user, "", kind.group, kind.version, kind.plural, write.subresource, namespace)
    return any(access.decide(request._replace(verb=verb)).allowed for verb in ("create", "update", "patch"))
