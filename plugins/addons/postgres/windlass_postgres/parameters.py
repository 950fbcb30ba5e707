"""Lets PostgreSQL check `spec.parameters` before Patroni gets them.

A running server ignores an invalid setting, but does not start with one. So a typing error would stop the database at
its next restart, on all machines.
"""

from windlass import Obj, WindlassError
from windlass.aio import within
from windlass.client import Client, HttpTransport, exec_in_pod
from windlass.clock import Clock
from windlass_postgres.manifests import parameters_digest
from windlass_postgres.names import CONTAINER
from windlass_postgres.observing import Observed

TIMEOUT_SECONDS = 10
PRINT_SETTING = ("postgres", "-C", "work_mem", "-D", "/", "-c", "config_file=/dev/null")
"""It parses its options and exits, without any of the instance's files."""


async def check_parameters(client: Client, clock: Clock, observed: Observed) -> Obj:
    """Return the result as a patch of the status, which is {} if that is current."""
    spec = observed.database["spec"]
    checked = {"checkedParameters": parameters_digest(spec), "parameterError": None, "checkError": None}
    is_simulated = not isinstance(client.transport, HttpTransport)  # a test cluster's pods have no PostgreSQL
    if not spec.get("parameters") or is_simulated:
        return checked
    if observed.status.get("checkedParameters") == checked["checkedParameters"]:
        return {}
    failure = None
    for instance in sorted(observed.instances, key=lambda instance: not instance.is_up):
        if instance.pod and instance.pod["status"].get("phase") == "Running":
            try:
                error = await within(clock, TIMEOUT_SECONDS, _first_error(client, instance.pod, spec["parameters"]))
            except (WindlassError, TimeoutError) as cause:
                failure = f"pod {instance.name}: {cause}"
            else:
                return checked | {"parameterError": error}
    return {"checkError": failure}


async def _first_error(client: Client, pod: Obj, parameters: Obj) -> str | None:
    """Return PostgreSQL's message, or None if it accepts all. Raises WindlassError if it has not run."""
    command = [*PRINT_SETTING, *(word for name, value in parameters.items() for word in ("-c", f"{name}={value}"))]
    result, errors = await exec_in_pod(client, pod, CONTAINER, command)
    if result.get("status") == "Success":
        return None
    _, is_rejected, message = errors.partition("FATAL:")
    if not is_rejected:
        raise WindlassError(result.get("message", "the connection was closed"))
    return message.strip().partition("\n")[0]
