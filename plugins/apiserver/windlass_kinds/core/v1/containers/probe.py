"""Actions that the agent takes on a container: probes and lifecycle hooks."""

from windlass.apimachinery.schema import Int, IntOrString, ListOf, Nested, ObjectSchema, Str
from windlass_kinds.core.v1.gated_fields import GATED


class ExecAction(ObjectSchema):
    """Runs a command in the container. Exit code 0 means success."""

    command = ListOf("Command and arguments. They are not run in a shell.", Str("One entry."))


class HTTPHeader(ObjectSchema):
    """A header sent with an HTTP request."""

    name = Str("Name of the header.", required=True)
    value = Str("Value of the header.", required=True, default="")


class HTTPGetAction(ObjectSchema):
    """Sends an HTTP GET request. Status codes from 200 to 399 mean success."""

    host = Str("Host to connect to. Defaults to the pod's IP address.")
    http_headers = ListOf("Additional request headers.", HTTPHeader)
    path = Str("URL path to request.", default="/")
    port = IntOrString("Number or name of the port to connect to.", required=True)
    scheme = Str("URL scheme: HTTP or HTTPS.", default="HTTP", enum=("HTTP", "HTTPS"))


class TCPSocketAction(ObjectSchema):
    """Opens a TCP connection. An accepted connection means success."""

    host = Str("Host to connect to. Defaults to the pod's IP address.")
    port = IntOrString("Number or name of the port to connect to.", required=True)


class GRPCAction(ObjectSchema):
    """Calls the gRPC health checking service. The status SERVING means success."""

    port = Int("Number of the port to connect to.", required=True)
    service = Str("Service name to send in the health check request.", default="")


class SleepAction(ObjectSchema):
    """Pauses for a fixed time."""

    seconds = Int("Duration of the pause, in seconds. Zero does nothing.", required=True, bits=64, default=0)


class Probe(ObjectSchema):
    """A periodic health check of a container. Set exactly one of `exec`, `httpGet`, `tcpSocket` and `grpc`."""

    exec = Nested("Probe by running a command in the container.", ExecAction)
    failure_threshold = Int("Number of consecutive failures after which the probe fails.", default=3, minimum=0)
    grpc = Nested("Probe with a gRPC health check.", GRPCAction)
    http_get = Nested("Probe with an HTTP GET request.", HTTPGetAction)
    initial_delay_seconds = Int("Seconds to wait after the container starts before the first check.", minimum=0)
    period_seconds = Int("Seconds between checks.", default=10, minimum=0)
    success_threshold = Int(
        "Number of consecutive successes after which a failed probe passes again.", default=1, minimum=0
    )
    tcp_socket = Nested("Probe by opening a TCP connection.", TCPSocketAction)
    termination_grace_period_seconds = Int(
        "Grace period in seconds when this probe's failure terminates the container. Overrides the pod's value.",
        bits=64,
    )
    timeout_seconds = Int("Timeout of each check, in seconds.", default=1, minimum=0)


class LifecycleHandler(ObjectSchema):
    """The action of a lifecycle hook. Set exactly one field."""

    exec = Nested("Runs a command in the container.", ExecAction)
    http_get = Nested("Sends an HTTP GET request.", HTTPGetAction)
    sleep = Nested("Pauses for a fixed time.", SleepAction)
    tcp_socket = Nested("Deprecated. Accepted for compatibility, but not supported in hooks.", TCPSocketAction)


class Lifecycle(ObjectSchema):
    """Lifecycle hooks of a container."""

    post_start = Nested(
        "Hook that runs right after the container starts. If it fails, the container is terminated.", LifecycleHandler
    )
    pre_stop = Nested(
        "Hook that runs before the container receives its stop signal. Its run time counts toward the grace period.",
        LifecycleHandler,
    )
    stop_signal = Str(f"Signal that stops the container, instead of the image's. {GATED}")
