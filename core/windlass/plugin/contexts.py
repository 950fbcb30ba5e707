"""What the `build` of a `DriverRegistration` receives: the plugin's settings, and the services of its process.

    def build(context: NodeContext) -> Archives:
        return Archives(context.config["directory"], context.state_dir)

The settings are always in `config`, and each service is an attribute. A hook's docstring names its context.
"""

import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import MISSING, dataclass, field, fields
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self

from windlass.clock import Clock

if TYPE_CHECKING:
    from prometheus_client import CollectorRegistry

    from windlass.client.client import Client
    from windlass.plugin.interfaces.authn import ObjectReader
    from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration


@dataclass(kw_only=True, eq=False, repr=False)
class DriverContext:
    """The context of a hook without services, and the base of the others."""

    config: Mapping[str, Any] = field(default_factory=dict)
    """The plugin's validated configuration section."""

    @classmethod
    def of(cls, values: Mapping[str, Any] | Self) -> Self:
        """Return a context with these services, and other values in `config`. A missing required service is None."""
        if not isinstance(values, Mapping):
            return values
        config = dict(values)
        services = {}
        for service in fields(cls)[1:]:
            if service.name in config or service.default is service.default_factory is MISSING:
                value = config.pop(service.name, None)
                is_path = service.type in (Path, Path | None) and isinstance(value, str | os.PathLike)
                services[service.name] = (Path(value) if value else None) if is_path else value
        return cls(config=config, **services)


@dataclass(kw_only=True, eq=False, repr=False)
class StoreContext(DriverContext):
    """The context of `register_stores`."""

    url: str
    """The store's URL, whose scheme is the registration's name."""
    data_dir: Path
    """The API server's data directory."""
    workers: int = 1
    """The number of processes on this machine that open the store."""


@dataclass(kw_only=True, eq=False, repr=False)
class AuthenticatorContext(DriverContext):
    """The context of `register_authenticators`."""

    reader: ObjectReader
    """Reads the server's cache without waiting."""
    clock: Clock
    pki_dir: Path
    """The directory of the cluster's certificates and keys."""
    token_file: Path | None = None
    """The server's `--token-file`."""
    lookup: Any = None
    """Not public. The built-in authenticator of certificates reads the cache with it."""


@dataclass(kw_only=True, eq=False, repr=False)
class HttpContext(DriverContext):
    """The context of `register_routes` and `register_middleware`."""

    clock: Clock
    metrics: CollectorRegistry
    """The `prometheus_client` registry behind `/metrics`."""
    resources: frozenset[tuple[str, str, str]] = frozenset()
    """The `(group, version, plural)` of every served kind except custom resources, to keep labels finite."""
    report: Callable[[str], None] | None = None
    """Set when `windlass plugins check` builds a route. Call it with each mistake."""


@dataclass(kw_only=True, eq=False, repr=False)
class SchedulerContext(DriverContext):
    """The context of `register_schedulers`."""

    scheduler_plugins: Sequence[SchedulerPluginRegistration] = ()
    """The results of `register_scheduler_plugins`."""
    report: Callable[[str], None] | None = None
    """Set under `windlass plugins check`. Call it with each mistake in the scheduler's configuration."""


@dataclass(kw_only=True, eq=False, repr=False)
class MetricsContext(DriverContext):
    """The context of `register_metrics_sources`."""

    client: Client
    """An API client with the manager's permissions."""
    clock: Clock


@dataclass(kw_only=True, eq=False, repr=False)
class SolverContext(DriverContext):
    """The context of `register_challenge_solvers`."""

    client: Client
    """An API client with the manager's permissions."""
    clock: Clock


@dataclass(kw_only=True, eq=False, repr=False)
class NodeContext(DriverContext):
    """The context of every hook that runs in the host agent."""

    node_name: str = ""
    state_dir: Path
    """A directory of the driver's own, which outlives restarts.

    Create it before you write to it, but not in `build`.
    """
    image_registries: Mapping[str, Any] = field(default_factory=dict)
    """For a runtime and for prerequisites: the agent's setting `registries`."""


@dataclass(kw_only=True, eq=False, repr=False)
class PrerequisitesContext(NodeContext):
    """The context of `register_prerequisites`. `state_dir` is for a daemon's data, and exists once it starts."""

    run_dir: Path
    """The directory for a daemon's sockets."""
    data_dir: Path
    """The cluster's data directory."""
    url: str = ""
    """The URL of the cluster's store."""
    simulated: bool = False
    """Whether the node is a host of `up --nodes`, in a network namespace of its own."""
    has_pod_network: bool = True
    """False with `--network none`."""
    thorough: bool = False
    """True in `windlass doctor`. Leave slow checks out otherwise, because every `up` waits for them."""
    cdi_directories: Sequence[str] = ("/etc/cdi", "/var/run/cdi")
    """The directories from which the node reads CDI specifications."""
