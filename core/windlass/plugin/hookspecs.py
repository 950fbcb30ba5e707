"""Every hook of Windlass. Hooks register and notify; they are cheap and never in a hot path.

A `register_*` hook is called at start-up in the processes that its docstring names, and again to list the plugins. It
returns a sequence of registrations, or None. A plugin module implements any of them with `@windlass.hookimpl`.

A registration's `build` receives one argument, the context that the hook names. The plugin's settings are in its
`config`, and the services of the process are its other attributes. Only a scheduler plugin receives plain options.

docs/reference/plugin_hooks.md is generated from these docstrings.
"""

# mypy: disable-error-code="empty-body"

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

import pluggy

from windlass.apimachinery.scheme import KindDefinition
from windlass.plugin.apiserver import CommitWrapper, KindSource, ServerRegistration, Subresource, VirtualResource
from windlass.plugin.interfaces.controller import Controller, ControllerRegistration
from windlass.plugin.interfaces.restore import RestoreRules
from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
from windlass.plugin.registration import CommandRegistration, DriverRegistration

if TYPE_CHECKING:
    import click

    from windlass.client.client import Client

PROJECT = "windlass"
SPEC_VERSION = 1
"""Version of this set of hooks. A plugin states the ones it supports as `windlass_hookspec_versions = (1,)`."""

hookspec = pluggy.HookspecMarker(PROJECT)
hookimpl = pluggy.HookimplMarker(PROJECT)


@hookspec
def add_hooks(pluginmanager: pluggy.PluginManager) -> None:
    """Declare hooks for other plugins with `pluginmanager.add_hookspecs`. Runs first, in every process.

    Keep `pluginmanager.hook` to call them once every plugin is loaded. They are plain pluggy hooks: they have no
    deadline, and their exceptions reach the caller.

        class Hooks:
            @hookspec(firstresult=True)
            def price_of(self, node_name): ...

        @hookimpl
        def add_hooks(pluginmanager):
            pluginmanager.add_hookspecs(Hooks)
            Hooks.relay = pluginmanager.hook  # later: Hooks.relay.price_of(node_name="node1")

    Built-in: `windlass_dashboard.plugin`, for the pages in docs/start/dashboard.md. Example:
    `examples/plugins/require-labels`.
    """


@hookspec
def register_kinds() -> Sequence[KindDefinition]:
    """Return a `KindDefinition` for each kind to serve. Runs in the API server. See docs/extend/operators.md.

    Built-in: `windlass.registry.plugin`, `windlass_kinds.apps.plugin`. Example: `examples/plugins/websites`.
    """


@hookspec
def register_stores() -> Sequence[DriverRegistration]:
    """Return `Store` builders, each named after its URL scheme. Runs in the API server. See docs/extend/api_server.md.

    `build` receives a `StoreContext`.

    Built-in: `windlass.store.plugin` (`memory`, `sqlite`, `zookeeper`).
    """


@hookspec
def register_authenticators() -> Sequence[DriverRegistration]:
    """Return `Authenticator` builders. Runs in the API server. See docs/extend/api_server.md.

    They are called in order until one returns a user. `build` receives an `AuthenticatorContext`. It returns None if
    the authenticator is not configured.

    Built-in: `windlass_auth.plugin`, `windlass_oidc.plugin`.
    """


@hookspec
def register_authorizers() -> Sequence[DriverRegistration]:
    """Return `Authorizer` builders. Runs in the API server. See docs/extend/api_server.md.

    They are called in order until one has an opinion. If none has, the request is forbidden. `build` receives a
    `DriverContext`.

    Built-in: `windlass_auth.plugin` (administrators, health checks, nodes, joining machines, RBAC).
    """


@hookspec
def register_admission_plugins() -> Sequence[DriverRegistration]:
    """Return `AdmissionPlugin` builders. Runs in the API server.

    Every plugin's `admit` (mutation) runs before any `validate`. Both get an `AdmissionRequest`, and either may be
    `async def`. `build` receives a `DriverContext`.

    Built-in: `windlass_admission.plugin`. Example: `examples/plugins/require-labels`.
    """


@hookspec
def register_routes() -> Sequence[DriverRegistration]:
    """Return HTTP routes. Runs in the API server. See docs/extend/api_server.md.

    `build` receives an `HttpContext`. It returns a mapping of URI templates to Falcon resources, or None.

    For the resources:

    - `(resource, "item")` as a value selects suffixed responders such as `on_get_item`. A trailing slash is ignored.
    - GET and HEAD need the verb `get`, POST `create`, PUT `update`, PATCH `patch` and DELETE `delete`. Other methods
      get 405.
    - For static files, call a `falcon.routing.StaticRouteAsync` from `on_get`.

    Built-in: `windlass_api.request_metrics.plugin`. Example: `examples/plugins/one-file/pod_phases.py`.
    """


@hookspec
def register_middleware() -> Sequence[DriverRegistration]:
    """Return HTTP middleware. Runs in the API server. See docs/reference/api_server_plugins.md.

    `build` receives an `HttpContext`. It returns a Falcon middleware component, or None.

    - `process_resource` runs for routes only, because resource paths are served by a sink.
    - `process_startup` and `process_shutdown` run once per worker, before the store opens and after it closes.
    - For a stream, which includes a list of more than 1 MiB, `process_response` runs when it starts, and `resp.data` is
      None. A callback passed to `resp.schedule` runs after it ends.
    - A WebSocket handshake is a GET request with `req.is_websocket`, whose status is 101 if it is accepted. A SPDY
      upgrade also has `req.is_spdy`.
    - `await req.get_media()` does not take the body away from the responder. On resource paths it also decodes YAML,
      protobuf and patches.

    Built-in: `windlass_api.request_metrics.plugin`. Example: `examples/plugins/one-file/log_writes.py`.
    """


@hookspec
def register_api_resources() -> Sequence[ServerRegistration[Sequence[VirtualResource | Subresource]]]:
    """Return builders of resources and subresources. Runs in the API server. See docs/extend/api_server.md.

    Their handlers compute each response, and the server stores nothing for them. They appear in discovery, OpenAPI,
    authorization, admission and the audit log like any other resource. `build` receives a `ServerContext`.

    Built-in: `windlass_api.eviction.plugin`, `windlass_api.resource_metrics.plugin`.
    Examples: `examples/plugins/licence-seats`, `examples/framework`.
    """


@hookspec
def register_kind_sources() -> Sequence[ServerRegistration[KindSource]]:
    """Return `KindSource` builders, for kinds that come and go. Runs in the API server.

    `build` receives a `ServerContext`. See docs/extend/api_server.md.

    Built-in: `windlass_api.crds.plugin`, `windlass_api.aggregation.plugin`.
    """


@hookspec
def register_commit_wrappers() -> Sequence[ServerRegistration[CommitWrapper]]:
    """Return `CommitWrapper` builders. Runs in the API server. See docs/reference/api_server_plugins.md.

    A wrapper reserves something before a write is committed, and releases it if the commit fails. The first one is the
    outermost. `build` receives a `ServerContext`.

    Built-in: `windlass_api.quota.plugin`, `windlass_api.services.plugin`. Example: `examples/plugins/licence-seats`.
    """


@hookspec
def register_server_controllers() -> Sequence[ServerRegistration[Controller]]:
    """Return controllers that run inside the API server. See docs/reference/api_server_plugins.md.

    Each runs in every API server process, without leader election, once the cache is loaded. It is restarted if it
    raises. Work that needs a single leader belongs in `register_controllers`. `build` receives a `ServerContext`.

    Built-in: `windlass_api.services.plugin`. Example: `examples/plugins/licence-seats`.
    """


@hookspec
def register_manifest_formats() -> Sequence[DriverRegistration]:
    """Return `ManifestFormat` builders. Runs in the API server and the `windlass` command.

    A format converts another tool's files to objects, for `apply`, `diff`, `delete` and the manifests endpoint.
    `build` receives a `DriverContext`. See docs/reference/tool_plugins.md.

    Built-in: `windlass_compose.plugin`. Example: `examples/plugins/env_files.py`.
    """


@hookspec
def register_preparers() -> Sequence[DriverRegistration]:
    """Return `Preparer` builders. Runs in `windlass apply` and `windlass compose`.

    Each is named after a custom resource as `KIND.GROUP`, and is built only to apply an object of that kind. `build`
    receives a `DriverContext`. See docs/reference/tool_plugins.md.

    Example: `plugins/addons/postgres`.
    """


@hookspec
def register_trace_formats() -> Sequence[DriverRegistration]:
    """Return `TraceFormat` builders. Runs in `windlass replay`, which gives each file to the first that claims it.

    `build` receives a `DriverContext`.

    Built-in: `windlass_replay.traces.plugin`. Example: `examples/plugins/sacct_traces.py`.
    """


@hookspec
def register_schedulers() -> Sequence[DriverRegistration]:
    """Return schedulers. Runs in the manager, unless it has `--no-scheduler`.

    `build` receives a `SchedulerContext`. It returns a function that takes a `ControllerContext` and returns an object
    with `async run()`, once per leadership term.

    Built-in: `windlass_scheduler.framework.plugin`. Example: `examples/framework`.
    """


@hookspec
def register_scheduler_plugins() -> Sequence[SchedulerPluginRegistration]:
    """Return a `SchedulerPluginRegistration` for each scheduler plugin. Runs in the manager.

    A plugin implements one or more extension points of `windlass.plugin.interfaces.scheduler`, such as `FilterPlugin`
    and `ScorePlugin`. It gets a `PodInfo` and `NodeColumns`. One that depends on objects other than nodes and pods gets
    a client and informers in `start`, and names those objects in `events_to_register`.

    Built-in: `windlass_scheduler.plugin`. Examples: `examples/plugins/cost-aware`, `carbon-aware` and `gang-scheduler`.
    """


@hookspec
def register_controllers() -> Sequence[ControllerRegistration]:
    """Return a `ControllerRegistration` for each controller. Runs in the manager. See docs/extend/operators.md.

    `build` receives a `ControllerContext` and returns an object with `async run()`. The manager runs it under leader
    election, and restarts it with back-off if it raises.

    Built-in: `windlass_controllers.plugin`, `windlass.controllers.plugin`. Example: `examples/plugins/websites`.
    """


@hookspec
def register_metrics_sources() -> Sequence[DriverRegistration]:
    """Return `MetricsSource` builders: the metrics that a HorizontalPodAutoscaler may name. Runs in the manager.

    Sources are queried in order until one has the metric. `build` receives a `MetricsContext`.

    Built-in: `windlass_controllers.plugin` (Prometheus text from pods; last, the aggregated metrics APIs). Example:
    `examples/plugins/queue-length`.
    """


@hookspec
def register_challenge_solvers() -> Sequence[DriverRegistration]:
    """Return `ChallengeSolver` builders, which answer DNS-01 for the built-in ACME client. Runs in the manager.

    The first solver that accepts a host validates it. `build` receives a `SolverContext`.

    Example: `plugins/addons/dns`.
    """


@hookspec
def register_runtimes() -> Sequence[DriverRegistration]:
    """Return `RuntimeDriver` builders, with the operations of CRI. Runs in the host agent.

    The agent uses one as its default, and those that `extra_runtimes` names for RuntimeClasses.

    `build` receives a `NodeContext`. A runtime may also implement `CpuWeighting`, `EarlyAttaching` and
    `PullReporting`.

    Built-in: `windlass_runtime.{docker,cri,process,hollow}.plugin`. Example: `examples/plugins/oci-runtime`.
    """


@hookspec
def register_network_drivers() -> Sequence[DriverRegistration]:
    """Return `NetworkDriver` builders, with the operations of CNI. Runs in the host agent, which uses one.

    `build` receives a `NodeContext`. A driver may also implement:

    - `PodAttaching`, to get the pod's name, namespace, annotations and host ports.
    - `PeerRouting`, to route to the pods of other nodes.
    - `NodeAddressing` or `DnsAddressing`, to choose where the node's DNS is served.
    - `DamageWatching`, to be checked at once when another program changes its rules. So may proxy and policy drivers.
    - `HostChecking`, to let `windlass up` and `join` stop early and name what to install.

    A joining machine inherits the plugin's section. A field with `metadata={"on_join": function}` is sent as
    `function(value)`, such as a file's content instead of its path, or not at all if that is None.

    Built-in: `windlass_network.{bridge,cni}.plugin`. Example: `examples/plugins/macvlan-network`.
    """


@hookspec
def register_service_proxies() -> Sequence[DriverRegistration]:
    """Return `ProxyDriver` builders, which forward Service addresses and host ports. Runs in the host agent.

    With `AddressAnnouncing`, a driver also announces load balancer addresses on the node's link. With `AddressQuerying`
    as well, its node takes them over from an unreachable one. `build` receives a `NodeContext`.

    Built-in: `windlass_network.{nftables,userspace}.plugin`.
    """


@hookspec
def register_policy_drivers() -> Sequence[DriverRegistration]:
    """Return `PolicyDriver` builders, which enforce NetworkPolicies. Runs in the host agent.

    A driver gets addresses and ports; selectors are already resolved. `build` receives a `NodeContext`.

    Built-in: `windlass_network.policy.plugin`. Example: `examples/plugins/on-the-node/policy_file.py`.
    """


@hookspec
def register_volume_drivers() -> Sequence[DriverRegistration]:
    """Return `NodeVolumeDriver` builders, with the node operations of CSI. Runs in the host agent.

    A driver serves inline volumes by the key of their entry in the pod, and persistent volumes by the key of their
    source (`local`, `nfs`) or by CSI driver name. `build` receives a `NodeContext`. A driver
    may also implement `VolumeProvisioner`, `VolumeExpander`, `NodeVolumeExpander`, `VolumeSnapshotter`,
    `VolumeLimiter` and `VolumeBroker`.

    Built-in: `windlass_storage.plugin`. Examples: `examples/plugins/shared-folder` and `sqlite-volumes`.
    """


@hookspec
def register_dns_drivers() -> Sequence[DriverRegistration]:
    """Return `DnsDriver` builders. Runs in the host agent, which uses the first. See docs/reference/node_plugins.md.

    `build` receives a `NodeContext`.

    Built-in: `windlass_hostagent.plugin` (`builtin`). Example: `examples/plugins/on-the-node/hosts_dns.py`.
    """


@hookspec
def register_device_drivers() -> Sequence[DriverRegistration]:
    """Return `DeviceDriver` builders. Runs in the host agent. See docs/extend/drivers.md.

    `build` receives a `NodeContext`. It returns None if the node has no such devices.
    A driver may also implement:

    - `DeviceWatching`, to report changes at once instead of being polled.
    - `DevicePreferring`, to choose among the free devices.
    - `DevicePreStarting`, to allocate once per container, and prepare each start.
    - `NodeLabeling`, to label the Node.
    - `VariableGuarding`, to override variables with which a pod could get devices.

    Built-in: `windlass_hostagent.plugin` (`files`), `windlass_devices.cdi.plugin`.
    """


@hookspec
def register_container_listeners() -> Sequence[DriverRegistration]:
    """Return `ContainerListener` builders. Runs in the host agent. See docs/reference/node_plugins.md.

    `build` receives a `NodeContext`. It may return None.

    Example: `examples/plugins/one-file/container_log.py`.
    """


@hookspec
def register_image_providers() -> Sequence[DriverRegistration]:
    """Return `ImageProvider` builders. Runs in the host agent.

    `build` receives a `NodeContext`. It may return None.

    Built-in: `windlass_images.plugin`. Example: `examples/plugins/on-the-node/image_archives.py`.
    """


@hookspec
def register_node_workers() -> Sequence[DriverRegistration]:
    """Return `NodeWorker` builders, for work on pods' volumes and containers. Runs in the host agent.

    `build` receives a `NodeContext`. It may return None. See docs/reference/node_plugins.md.

    Built-in: `windlass_backups.plugin`. Example: `examples/plugins/on-the-node/periodic_command.py`.
    """


@hookspec
def register_prerequisites() -> Sequence[DriverRegistration]:
    """Return builders of `Prerequisites`: what this plugin's drivers need from a machine.

    Runs in the `windlass` command.

    Each is named after its driver: `runtimes/NAME`, `network_drivers/NAME`, `stores/SCHEME` or, for `doctor` only,
    `volume_drivers/NAME` and `device_drivers/NAME`. `build` receives a `PrerequisitesContext`.

    Built-in: `windlass_runtime.docker.plugin`, `windlass.store.plugin`.
    """


@hookspec
def register_restore_rules() -> Sequence[RestoreRules]:
    """Return `RestoreRules`. Runs wherever a backup is written or restored. See docs/extend/restores.md.

    They declare what a backup must save, what must not go back in time, what belongs to a machine, and what a drill
    must silence. A drill's plan names each third-party plugin that has none.

    Built-in: `windlass_auth.rbac.plugin`, `windlass_backups.plugin`. Example: `examples/plugins/one-file/invoices.py`.
    """


@hookspec
def register_commands() -> Sequence[click.Command | CommandRegistration]:
    """Return commands for `windlass`. See docs/extend/developing.md.

    Built-in: `windlass_cluster.plugin`, `windlass_hostagent.plugin`.
    """


@hookspec
def register_config_schema() -> Mapping[str, Any]:
    """Return `{"section": NAME, "schema": SchemaClass}`. Runs in every process.

    That marshmallow schema validates `[plugins.config.NAME]`. An unknown key is an error that names the plugin.

    Example: `examples/plugins/require-labels`.
    """


@hookspec
def on_startup(process: str, client: Client | None = None, config: Mapping[str, Any] | None = None) -> None:
    """Notify that a process (`apiserver`, `manager`, `hostagent`) has started.

    `config` is the plugin's section. `client` has the process's permissions: an administrator's, or a node's in the
    agent. To use it, write the hook as `async def`. It then runs as a task until it returns or the process stops:

        @hookimpl
        async def on_startup(process, client, config):
            if process == "manager":
                await client.apply(CONFIGMAPS, DEFAULTS, field_manager="defaults")

    The task also runs in standby managers, and is not restarted. If it raises, the plugin becomes `failed`. Work that
    needs retries or a single leader belongs in a controller.

    Example: `examples/plugins/require-labels`.
    """


@hookspec
def on_shutdown(process: str) -> None:
    """Notify that a process is about to exit.

    Example: `examples/plugins/require-labels`.
    """
