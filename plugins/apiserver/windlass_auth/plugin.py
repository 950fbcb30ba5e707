"""The plugin `windlass-auth` of the full distribution.

It has the core's authenticators and authorizers, and those of Kubernetes.

It takes the place of `windlass.auth.essential`, so that one name blocks all of them.
"""

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING

from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.registration import DriverRegistration
from windlass_auth.rbac import plugin as rbac

if TYPE_CHECKING:
    from windlass.registry.backend import WriterCheck


def writer_checks() -> Mapping[str, WriterCheck]:
    """Return the checks of groups whose objects are trusted even if a CRD or a third party serves them."""
    from windlass_auth.authorizers.machines_group import CHECKS  # noqa: PLC0415 - only the API server needs these

    return {**rbac.writer_checks(), **CHECKS}


@hookimpl
def register_authenticators() -> Sequence[DriverRegistration]:
    """Register the authenticators. `token-file` is built only if it is configured."""
    from windlass_auth.registrations import AUTHENTICATORS  # noqa: PLC0415 - only the API server needs these

    return AUTHENTICATORS


@hookimpl
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the authorizers for administrators, health checks, nodes, joining machines and RBAC."""
    from windlass_auth.registrations import AUTHORIZERS  # noqa: PLC0415

    return AUTHORIZERS
