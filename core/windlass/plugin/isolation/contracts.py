"""The Protocols of each kind of driver. Isolation relies only on their signatures."""

import inspect
import types
from collections.abc import AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Union, get_args, get_origin, get_type_hints

from windlass.errors import NetworkDriverError, RuntimeDriverError, VolumeDriverError, WindlassError
from windlass.plugin.interfaces.degradation import DegradationReporting
from windlass.plugin.interfaces.devices import (
    CdiResolving,
    DeviceDriver,
    DevicePreferring,
    DevicePreStarting,
    DeviceWatching,
    FallbackOffering,
    NodeLabeling,
    VariableGuarding,
)
from windlass.plugin.interfaces.exec_extras import ArchiveReading, UserSwitching
from windlass.plugin.interfaces.named_volumes import VolumeNaming
from windlass.plugin.interfaces.network import (
    DamageWatching,
    DnsAddressing,
    NetworkDriver,
    NodeAddressing,
    PeerRouting,
    PodAttaching,
)
from windlass.plugin.interfaces.policy import PolicyDriver
from windlass.plugin.interfaces.proxy import AddressAnnouncing, AddressQuerying, ProxyDriver
from windlass.plugin.interfaces.pulls import ImageInspecting, PullReporting
from windlass.plugin.interfaces.runtime import (
    ConnectionSimulating,
    ContainerStream,
    CpuWeighting,
    HostChecking,
    HostCleaning,
    RuntimeDriver,
)
from windlass.plugin.interfaces.runtime_features import (
    CdiChecking,
    FeatureReporting,
    ImageUnpacking,
    LayerKeeping,
    Resizing,
)
from windlass.plugin.interfaces.unsent_writes import VolumeUploader
from windlass.plugin.interfaces.volume import (
    NodeVolumeDriver,
    NodeVolumeExpander,
    VolumeExpander,
    VolumeFencer,
    VolumeInterrupter,
    VolumeLimiter,
    VolumeMonitor,
    VolumeProvisioner,
    VolumeSnapshotter,
)
from windlass.plugin.introspection import methods_of


@dataclass(frozen=True, slots=True)
class DriverKind:
    """A driver's Protocols, the error that its callers expect, and the calls that are replayed after a restart."""

    protocols: Sequence[type]
    error: type[WindlassError]
    replayed: Sequence[str] = ()

    def methods(self) -> dict[str, Any]:
        """Return all declared methods by name."""
        return methods_of(*self.protocols)

    def attributes(self) -> list[str]:
        """Return the names of all declared attributes."""
        return [name for protocol in self.protocols for name in protocol.__annotations__]


KINDS: Mapping[str, DriverKind] = {
    "register_runtimes": DriverKind(
        (
            RuntimeDriver,
            HostChecking,
            HostCleaning,
            CpuWeighting,
            ConnectionSimulating,
            PullReporting,
            ImageInspecting,
            FeatureReporting,
            CdiChecking,
            ImageUnpacking,
            LayerKeeping,
            Resizing,
            VolumeNaming,
            UserSwitching,
            ArchiveReading,
            DegradationReporting,
        ),
        RuntimeDriverError,
        ("start",),
    ),
    "register_network_drivers": DriverKind(
        (
            NetworkDriver,
            PodAttaching,
            PeerRouting,
            NodeAddressing,
            DnsAddressing,
            HostChecking,
            DamageWatching,
            DegradationReporting,
        ),
        NetworkDriverError,
        ("setup", "set_peers"),
    ),
    "register_service_proxies": DriverKind(
        (ProxyDriver, AddressAnnouncing, AddressQuerying, PeerRouting, DamageWatching, DegradationReporting),
        NetworkDriverError,
        ("setup", "set_peers"),
    ),
    "register_policy_drivers": DriverKind(
        (PolicyDriver, DamageWatching, DegradationReporting), NetworkDriverError, ("setup",)
    ),
    "register_device_drivers": DriverKind(
        (
            DeviceDriver,
            DeviceWatching,
            DevicePreferring,
            DevicePreStarting,
            NodeLabeling,
            FallbackOffering,
            CdiResolving,
            VariableGuarding,
        ),
        RuntimeDriverError,
    ),
    "register_volume_drivers": DriverKind(
        (
            NodeVolumeDriver,
            VolumeProvisioner,
            VolumeLimiter,
            VolumeExpander,
            NodeVolumeExpander,
            VolumeSnapshotter,
            VolumeMonitor,
            VolumeFencer,
            VolumeInterrupter,
            VolumeUploader,
        ),
        VolumeDriverError,
    ),
}
"""The drivers that can be isolated, by the hook that registers them."""


def _returned(method: Any) -> Any:
    return get_type_hints(method).get("return")


def is_plain(method: Any) -> bool:
    """Return whether a method is synchronous: neither a coroutine nor a stream."""
    return not inspect.iscoroutinefunction(method) and get_origin(_returned(method)) is not AsyncIterator


STREAMING = frozenset(
    name
    for kind in (*KINDS.values(), DriverKind((ContainerStream,), RuntimeDriverError))
    for name, method in kind.methods().items()
    if get_origin(_returned(method)) is AsyncIterator
)
"""Names of the methods that return streams."""


def conforms(value: Any, hint: Any) -> bool:
    """Return whether a value matches a type annotation."""
    origin = get_origin(hint)
    arguments = get_args(hint)
    if hint is Any or getattr(hint, "_is_protocol", False):
        return True
    if hint is None:
        return value is None
    if origin in (Union, types.UnionType):
        return any(conforms(value, argument) for argument in arguments)
    if origin is tuple:
        return isinstance(value, tuple)
    if origin is not None and issubclass(origin, Sequence):
        return isinstance(value, list | tuple) and all(conforms(item, arguments[0]) for item in value)
    if origin is not None:
        return isinstance(value, origin)
    return isinstance(value, int | float if hint is float else hint)


def describe_mismatch(method: Any, value: Any) -> str:
    """Return why a result does not match its method's signature, or '' if it does."""
    hint = _returned(method)
    return "" if conforms(value, hint) else f"returned {type(value).__name__}, not {inspect.formatannotation(hint)}"
