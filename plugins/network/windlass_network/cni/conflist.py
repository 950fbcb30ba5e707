"""Reads a CNI network configuration list, and completes it for a node and for a pod."""

import copy
import json
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from windlass import NetworkDriverError
from windlass.documents import EncodingError, decode_text
from windlass.objects import int_value
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.interfaces.network import NetworkPod

BUILT_IN = {
    "cniVersion": "0.4.0",
    "name": "windlass",
    "plugins": [{"type": "bridge", "bridge": "wl0", "ipam": {"type": "host-local"}}],
}
BIN_DIRS = ("/opt/cni/bin", "/usr/lib/cni", "/usr/libexec/cni")
EXTERNAL = "external"
"""The mode in which Windlass only runs the plugins."""
SUFFIXES = (".conflist", ".conf", ".json")
VERSIONS = ("0.3.0", "0.3.1", "0.4.0", "1.0.0", "1.1.0")
NAME = re.compile(r"[a-zA-Z0-9][\w.-]*", re.ASCII)
INTERFACE_NAME = re.compile(r"[a-zA-Z][\w-]{0,14}", re.ASCII)
PLUGIN_DEFAULT_BRIDGE = "cni0"
MIN_BITS_PER_SECOND = 10**3
MAX_BITS_PER_SECOND = 10**15
BURST_BITS = 2**31 - 1
"""The plugin `bandwidth` requires a burst size, and the annotations have none."""


@dataclass(frozen=True, slots=True)
class Conflist:
    """A validated configuration list.

    Each of `plugins` has the network's name and version. `source` is for messages.
    """

    source: str
    plugins: Sequence[Mapping[str, Any]]
    supports_check: bool

    @property
    def bridge(self) -> str:
        """The bridge that pods are attached to, or '' if the list does not use the plugin `bridge`."""
        return next(
            (plugin.get("bridge", PLUGIN_DEFAULT_BRIDGE) for plugin in self.plugins if plugin["type"] == "bridge"), ""
        )

    def on_bridge(self, name: str) -> Conflist:
        """Return the list with another name for its bridge."""
        return replace(
            self,
            plugins=[{**plugin, "bridge": name} if plugin["type"] == "bridge" else plugin for plugin in self.plugins],
        )

    def programs(self) -> Iterator[str]:
        """Yield the name of every program that the list needs."""
        for plugin in self.plugins:
            yield plugin["type"]
            if ipam := plugin.get("ipam", {}).get("type"):
                yield ipam


def read_text(setting: str) -> str:
    """Return the JSON text of the setting `conflist`, which is that text or a path. Raises NetworkDriverError."""
    if not setting.startswith("/"):
        return setting
    try:
        return decode_text(Path(setting).read_bytes())
    except (OSError, ValueError, EncodingError) as error:
        raise NetworkDriverError(f"CNI configuration {setting}: {getattr(error, 'strerror', error)}") from error


def load(setting: str) -> Conflist:
    """Return the list for the setting `conflist`; the built-in one for ''. Blocks. Raises NetworkDriverError."""
    source = f"CNI configuration {setting}" if setting.startswith("/") else "CNI configuration"
    try:
        return _parse(source, json.loads(read_text(setting)) if setting else BUILT_IN)
    except json.JSONDecodeError as error:
        raise NetworkDriverError(f"{source}: not valid JSON: {error}") from error
    except ValueError as error:
        raise NetworkDriverError(f"{source}: {error}") from error


def load_first(directory: str) -> Conflist:
    """Return the first configuration in a directory by name, as containerd does. Blocks. Raises NetworkDriverError."""
    try:
        paths = [path for path in Path(directory).iterdir() if path.suffix in SUFFIXES and not path.is_dir()]
    except FileNotFoundError:
        paths = []
    except OSError as error:
        raise NetworkDriverError(f"CNI configuration directory {directory}: {error.strerror}") from error
    if not paths:
        raise NetworkDriverError(f"{directory} has no CNI configuration; apply the manifest of a CNI plugin")
    return load(str(min(paths)))


def _is_name(value: Any, pattern: re.Pattern[str] = NAME) -> bool:
    return isinstance(value, str) and pattern.fullmatch(value) is not None


def _parse(source: str, found: Any) -> Conflist:
    if not isinstance(found, dict) or not _is_name(found.get("name")):
        raise ValueError('expected an object with a "name" of letters, digits, "_", "." and "-"')
    version = found.get("cniVersion")
    if version not in VERSIONS:
        raise ValueError(f'"cniVersion" is {json.dumps(version)}; use one of {", ".join(VERSIONS)}')
    plugins = found.get("plugins", [found] if "type" in found else None)
    if not isinstance(plugins, list) or not plugins:
        raise ValueError('"plugins" must be a list with at least one plugin')
    for index, plugin in enumerate(plugins):
        if problem := _plugin_problem(plugin):
            raise ValueError(f"plugins[{index}]: {problem}")
    named = [{**plugin, "name": found["name"], "cniVersion": version} for plugin in plugins]
    return Conflist(source, named, supports_check=not version.startswith("0.3") and not found.get("disableCheck"))


def _plugin_problem(plugin: Any) -> str:
    if not isinstance(plugin, dict) or not _is_name(plugin.get("type")):
        return '"type" must be the name of a program, without a directory'
    for key in ("ipam", "capabilities", "runtimeConfig"):
        if not isinstance(plugin.get(key, {}), dict):
            return f'"{key}" must be an object'
    if "type" in plugin.get("ipam", {}) and not _is_name(plugin["ipam"]["type"]):
        return '"ipam.type" must be the name of a program, without a directory'
    if plugin["type"] == "bridge" and not _is_name(plugin.get("bridge", PLUGIN_DEFAULT_BRIDGE), INTERFACE_NAME):
        return '"bridge" must be an interface name of at most 15 characters'
    return ""


def find_program(name: str, directories: Sequence[str]) -> str:
    """Return the path of a plugin. Raises NetworkDriverError that names the package to install."""
    for path in (Path(directory, name) for directory in directories):
        if path.is_file() and os.access(path, os.X_OK):
            return str(path)
    raise NetworkDriverError(
        f"the CNI plugin {name} is not in {', '.join(directories)}; install it (for the standard plugins, "
        f"{install_hint('containernetworking-plugins')}), or set bin_dirs in [plugins.config.windlass-network-cni]"
    )


def for_node(conflist: Conflist, pod_cidrs: Sequence[str], ipam_dir: Path, mtu: int) -> list[dict[str, Any]]:
    """Return each plugin's configuration with the node's defaults.

    `mtu` is 0 if Windlass does not connect the nodes.
    """
    plugins = [copy.deepcopy(dict(plugin)) for plugin in conflist.plugins]
    for plugin in plugins:
        ipam = plugin.get("ipam", {})
        if ipam.get("type") == "host-local":
            ipam.setdefault("dataDir", str(ipam_dir))
            if not {"subnet", "ranges"} & ipam.keys():
                plugin.setdefault("capabilities", {}).setdefault("ipRanges", True)
        if mtu and plugin["type"] in ("bridge", "ptp"):
            plugin.setdefault("mtu", mtu)
            if ipam:
                ipam.setdefault("routes", [{"dst": "::/0" if ":" in cidr else "0.0.0.0/0"} for cidr in pod_cidrs])
        if mtu and plugin["type"] == "bridge":
            plugin.setdefault("isGateway", True)
            plugin.setdefault("hairpinMode", not plugin.get("promiscMode"))  # a pod may call its own Service
        _offer(plugin, "ipRanges", [[{"subnet": cidr}] for cidr in pod_cidrs])
    return plugins


def lease_pool(plugins: Sequence[Mapping[str, Any]]) -> str:
    """Return the name under which `host-local` records its leases of the node's range; '' if it has none."""
    users = (plugin for plugin in plugins if plugin.get("ipam", {}).get("type") == "host-local")
    return next((plugin["name"] for plugin in users if "ipRanges" in plugin.get("runtimeConfig", {})), "")


def add_pod(plugins: Sequence[dict[str, Any]], pod: NetworkPod) -> None:
    """Add what each plugin's capabilities request of a pod. Raises NetworkDriverError for an invalid annotation."""
    ports = [
        {"hostPort": port.host_port, "containerPort": port.container_port, "protocol": port.protocol.lower()}
        | ({"hostIP": port.host_ip} if port.host_ip else {})
        for port in pod.port_mappings
    ]
    for plugin in plugins:
        _offer(plugin, "portMappings", ports)
        _offer(plugin, "io.kubernetes.cri.pod-annotations", dict(pod.annotations))
        if plugin.get("capabilities", {}).get("bandwidth"):
            _offer(plugin, "bandwidth", _bandwidth(pod.annotations))


def _offer(plugin: dict[str, Any], capability: str, value: Any) -> None:
    if value and plugin.get("capabilities", {}).get(capability):
        plugin.setdefault("runtimeConfig", {})[capability] = value


def _bandwidth(annotations: Mapping[str, str]) -> dict[str, int]:
    limits: dict[str, int] = {}
    for direction in ("ingress", "egress"):
        key = f"kubernetes.io/{direction}-bandwidth"
        text = annotations.get(key)
        if text is None:
            continue
        try:
            rate = int_value(text)
        except ValueError:
            rate = 0
        if not MIN_BITS_PER_SECOND <= rate <= MAX_BITS_PER_SECOND:
            raise NetworkDriverError(f"annotation {key}: {text!r} must be bits per second from 1k to 1P, such as 10M")
        limits |= {f"{direction}Rate": rate, f"{direction}Burst": BURST_BITS}
    return limits
