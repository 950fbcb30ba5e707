"""The plugin `windlass-auth` of a core that is installed alone.

In the full distribution, `windlass_auth.plugin` takes its place.
"""

from collections.abc import Sequence

from windlass.plugin.hookspecs import hookimpl
from windlass.plugin.registration import DriverRegistration


@hookimpl
def register_authenticators() -> Sequence[DriverRegistration]:
    """Register the authenticators for client certificates and the token file."""
    from windlass.auth.registrations import CERTIFICATE, TOKEN_FILE  # noqa: PLC0415 - only the API server needs these

    return [CERTIFICATE, TOKEN_FILE]


@hookimpl
def register_authorizers() -> Sequence[DriverRegistration]:
    """Register the authorizers for administrators and health checks."""
    from windlass.auth.registrations import ADMIN, HEALTH  # noqa: PLC0415

    return [ADMIN, HEALTH]
