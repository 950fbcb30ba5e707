"""How a joining machine learns the cluster's network driver and its settings, so that its pods reach other nodes.

`windlass token create` writes the driver's name into the ConfigMap `cluster-info`, which anyone can read. The driver's
section of the configuration may have credentials, so it is stored in a Secret that only the token can read.

The settings are those of the moment when the token was created. Deleting a token does not affect the nodes that joined.
"""

import asyncio
import base64
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from tempfile import TemporaryDirectory
from typing import Any

from windlass.apimachinery.types import Obj
from windlass.cli.local.datadir import DataDir
from windlass.cli.local.plugins import load_checked_plugins
from windlass.cli.local.recall import recall_plugins
from windlass.config.cluster_plugins import read_entries
from windlass.errors import ConfigError, PluginError
from windlass.logs import silenced
from windlass.plugin import hookspecs
from windlass.plugin.interfaces.runtime import HostChecking
from windlass.plugin.loading.manager import PluginManager
from windlass_auth.authenticators.bootstrap_tokens import NETWORK_PREFIX, companion_secret
from windlass_cluster.cluster import Cluster
from windlass_cluster.planning.drivers import Drivers

DRIVER = "network-driver"
SOURCE = "network-driver-source"
SECTION = "network-driver-section"
HAS_PLUGINS = "cluster-plugins"
"""Not empty if the cluster has plugins, to which a joining machine's configuration may refer."""
DEFAULT = "bridge"
NONE = "none"
Sections = dict[str, dict[str, Any]]


@dataclass(frozen=True, slots=True)
class ClusterNetwork:
    """`info` is public, and `sections` has the driver's section by its name, if there is one."""

    info: Mapping[str, str]
    sections: Sections = field(default_factory=dict)


def describe_network(cluster: Cluster, data_dir: DataDir, plugins: PluginManager | None = None) -> ClusterNetwork:
    """Return the cluster's driver, what to install to get it, and its settings."""
    source = ""
    sections = {}
    if cluster.network != NONE:
        plugins = plugins or load_checked_plugins(recall_plugins(data_dir))
        with silenced():
            owned = plugins.drivers(hookspecs.register_network_drivers).get(cluster.network)
        if owned is not None:
            source = plugins.records[owned.owner].title
            sections = _shared_sections(plugins, owned.owner)
    info = {DRIVER: cluster.network, SOURCE: source, SECTION: next(iter(sections), "")}
    if read_entries(data_dir.cluster_plugins):
        info[HAS_PLUGINS] = "true"
    return ClusterNetwork(info, sections)


def _shared_sections(plugins: PluginManager, plugin: str) -> Sections:
    """Return a plugin's section as it was written, after the `on_join` functions in its fields' metadata."""
    name = plugins.section_name(plugin)
    declared = plugins.section_fields(plugin)
    shared = {}
    for key, value in plugins.config.config.get(name, {}).items():
        convert = declared[key].metadata.get("on_join") if key in declared else None
        sent = convert(value) if convert else value
        if sent is not None:
            shared[key] = sent
    return {name: shared} if shared else {}


def settings_secret(sections: Sections, token_secret: Obj) -> Obj:
    """Return the Secret with the settings for a stored bootstrap token."""
    return companion_secret(NETWORK_PREFIX, token_secret, {"sections": json.dumps(sections, default=str).encode()})


def read_settings(secret: Obj) -> Sections:
    """Return the sections in a `settings_secret`. Raises ConfigError."""
    try:
        return {name: dict(values) for name, values in json.loads(base64.b64decode(secret["data"]["sections"])).items()}
    except (KeyError, TypeError, ValueError, AttributeError) as error:
        raise ConfigError("the network settings of this token are damaged; create another token") from error


def choose_network(info: Mapping[str, str], configured: str, plugins: PluginManager) -> str:
    """Return this machine's driver, given the data of `cluster-info` and the configuration file's choice, if any.

    Raises ConfigError if they disagree, and PluginError if the cluster's driver is not installed.
    """
    wanted = info.get(DRIVER, NONE)
    if NONE in (wanted, configured):  # such a machine has no pod network to be compatible with
        return configured or DEFAULT
    if configured and configured != wanted:
        raise ConfigError(
            f"the cluster uses the network driver {wanted}, but the configuration file selects {configured}; "
            "remove `network` from the file"
        )
    with silenced():
        installed = plugins.drivers(hookspecs.register_network_drivers)
    if wanted not in installed:
        source = info.get(SOURCE) or "the plugin that provides it"
        raise PluginError(f"the cluster uses the network driver {wanted}; install {source} on this machine first")
    return wanted


def check_network_host(cluster: Cluster, drivers: Drivers) -> None:
    """Raise ConfigError if the network driver reports that this machine lacks something."""
    if not cluster.has_pod_network:
        return
    drivers.require(f"network_drivers/{cluster.network}", cluster)
    if cluster.network == DEFAULT:
        return  # `bridge` has no `check_host`, and its imports are slow
    with silenced(), TemporaryDirectory() as state_dir:
        services = {"node_name": cluster.node_name, "state_dir": state_dir}
        driver = drivers.plugins.driver(hookspecs.register_network_drivers, cluster.network, services)
        problem = asyncio.run(driver.check_host()) if isinstance(driver, HostChecking) else ""
    if problem:
        raise ConfigError(f"network driver {cluster.network}: {problem}")
