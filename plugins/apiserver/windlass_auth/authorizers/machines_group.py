"""Only administrators may have a CRD or another server serve cluster.windlass.dev.

The reason is that machines run what this group specifies.
"""

from windlass.apimachinery.types import Obj
from windlass.auth.chain import MACHINES_GROUP
from windlass.errors import ForbiddenError
from windlass.plugin.interfaces.authn import ADMIN_GROUP, UserInfo
from windlass.registry.backend import Backend
from windlass.registry.options import Target


async def _check(_backend: Backend, user: UserInfo, _target: Target, new: Obj, _old: Obj | None) -> None:
    if new.get("spec", {}).get("group") == MACHINES_GROUP and ADMIN_GROUP not in user.groups:
        raise ForbiddenError(f"only the group {ADMIN_GROUP} may define {MACHINES_GROUP}; choose another API group")


CHECKS = {"apiextensions.k8s.io": _check, "apiregistration.k8s.io": _check}
