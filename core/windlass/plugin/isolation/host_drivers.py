"""The guards of the host agent's runtimes, and of its network, proxy, policy and volume drivers.

The agent's loops catch only the driver's own error type, and any other exception would end the agent. So a method may
raise other types only if its caller handles them all.
"""

from collections.abc import Mapping
from typing import Any

from windlass.boundary.calls import Boundary, Errors
from windlass.errors import ConfigError, RuntimeDriverError, WindlassError
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.degradation import DegradationReporting
from windlass.plugin.interfaces.volume import VolumeBroker
from windlass.plugin.isolation.contracts import KINDS
from windlass.plugin.isolation.guarded_driver import guard_driver
from windlass.plugin.isolation.volume_errors import UnknownOutcomeError

DECLINING = (WindlassError, NotImplementedError)
FOR_ONE_REQUEST = (
    "attach",
    "attach_before_start",
    "container_logs",
    "exec",
    "exec_as",
    "import_images",
    "read_archive",
    "run_attached_pod_sandbox",
)
"""The methods of a runtime whose exceptions reach only one client or pod."""
_RUNTIME_ERRORS: Mapping[str, Errors] = {
    **dict.fromkeys(FOR_ONE_REQUEST, Errors(expected=DECLINING, unchanged=(OSError,), raised=RuntimeDriverError)),
    "start": Errors(expected=(RuntimeDriverError, ConfigError), raised=RuntimeDriverError),
}


def guard_host_driver(hook: str, driver: Any, boundary: Boundary, name: str) -> Any:
    """Return the proxy of a driver. `name` is its full name, such as `runtimes/mine`."""
    kind = KINDS[hook]
    if hook == hookspecs.register_volume_drivers.__name__:
        errors = Errors(expected=DECLINING, unchanged=(OSError,), raised=UnknownOutcomeError)
        protocols = [*kind.protocols, VolumeBroker, DegradationReporting]
        return guard_driver(driver, boundary, errors, protocols, f"{name} ")
    errors = Errors(expected=(kind.error,), raised=kind.error)
    by_method = _RUNTIME_ERRORS if hook == hookspecs.register_runtimes.__name__ else None
    return guard_driver(driver, boundary, errors, kind.protocols, f"{name} ", by_method=by_method)
