"""Windlass: a container orchestrator that speaks the Kubernetes API and is extended with plugins.

This module has the names that most plugins need. docs/reference/extension_points.md lists the other public modules.
"""

import sys
from typing import TYPE_CHECKING

# Installers check this too, but `git pull` changes an editable installation without them. The imports below would fail.
if sys.version_info < (3, 14):  # noqa: UP036
    sys.exit(
        f"windlass: this release needs Python 3.14, but {sys.executable} is {sys.version.split()[0]}; "
        'follow "Move to a newer Python" in the manual'
    )

from windlass import lazy_names
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView
from windlass.clock import Clock
from windlass.errors import (
    AlreadyExistsError,
    ApiError,
    CompactedError,
    ConfigError,
    ConflictError,
    ForbiddenError,
    GuardError,
    InvalidError,
    KeyExistsError,
    MethodNotAllowedError,
    NetworkDriverError,
    NetworkInUseError,
    NotFoundError,
    PluginError,
    RequestTimeoutError,
    RevisionMismatchError,
    RuntimeDriverError,
    StoreUnavailableError,
    TooLargeError,
    UnauthorizedError,
    UnavailableError,
    UnknownOutcomeError,
    VolumeDriverError,
    WindlassError,
)
from windlass.plugin.registration import CommandRegistration, DriverRegistration
from windlass.version import __version__

if TYPE_CHECKING:
    from windlass.apimachinery.scheme import Column, KindDefinition, Strategy
    from windlass.plugin.contexts import (
        AuthenticatorContext,
        DriverContext,
        HttpContext,
        MetricsContext,
        NodeContext,
        PrerequisitesContext,
        SchedulerContext,
        StoreContext,
    )
    from windlass.plugin.hookspecs import hookimpl, hookspec
    from windlass.plugin.interfaces.admission import AdmissionPlugin, AdmissionRequest
    from windlass.plugin.interfaces.authn import (
        Attributes,
        Authenticator,
        Authorizer,
        Credentials,
        Decision,
        ObjectReader,
        UserInfo,
    )
    from windlass.plugin.interfaces.controller import ControllerContext, ControllerRegistration
    from windlass.plugin.interfaces.metrics import MetricQuery, MetricsSource
    from windlass.plugin.interfaces.network import Attachment, NetworkDriver, NodeNetworkConfig
    from windlass.plugin.interfaces.runtime import RuntimeDriver
    from windlass.plugin.interfaces.scheduler import SchedulerPluginRegistration
    from windlass.plugin.interfaces.volume import NodeVolumeDriver, Published, PublishRequest, VolumeAccess, VolumeUsage
    from windlass.store.interface import MAX_VALUE_BYTES, Change, ChangeType, Guard, Page, Progress, Store, Stored

__all__ = [
    "MAX_VALUE_BYTES",
    "AdmissionPlugin",
    "AdmissionRequest",
    "AlreadyExistsError",
    "ApiError",
    "Attachment",
    "Attributes",
    "Authenticator",
    "AuthenticatorContext",
    "Authorizer",
    "Change",
    "ChangeType",
    "Clock",
    "Column",
    "CommandRegistration",
    "CompactedError",
    "ConfigError",
    "ConflictError",
    "ControllerContext",
    "ControllerRegistration",
    "Credentials",
    "Decision",
    "DriverContext",
    "DriverRegistration",
    "ForbiddenError",
    "Guard",
    "GuardError",
    "HttpContext",
    "InvalidError",
    "KeyExistsError",
    "KindDefinition",
    "MethodNotAllowedError",
    "MetricQuery",
    "MetricsContext",
    "MetricsSource",
    "NetworkDriver",
    "NetworkDriverError",
    "NetworkInUseError",
    "NodeContext",
    "NodeNetworkConfig",
    "NodeVolumeDriver",
    "NotFoundError",
    "Obj",
    "ObjView",
    "ObjectReader",
    "Page",
    "PluginError",
    "PrerequisitesContext",
    "Progress",
    "PublishRequest",
    "Published",
    "RequestTimeoutError",
    "Resource",
    "RevisionMismatchError",
    "RuntimeDriver",
    "RuntimeDriverError",
    "SchedulerContext",
    "SchedulerPluginRegistration",
    "Store",
    "StoreContext",
    "StoreUnavailableError",
    "Stored",
    "Strategy",
    "TooLargeError",
    "UnauthorizedError",
    "UnavailableError",
    "UnknownOutcomeError",
    "UserInfo",
    "VolumeAccess",
    "VolumeDriverError",
    "VolumeUsage",
    "WindlassError",
    "__version__",
    "hookimpl",
    "hookspec",
]
# Every command imports this module, and few need a kind's definition, a hook or an interface.
_MODULES = {
    "apimachinery.scheme": "Column KindDefinition Strategy",
    "plugin.contexts": "AuthenticatorContext DriverContext HttpContext MetricsContext NodeContext PrerequisitesContext "
    "SchedulerContext StoreContext",
    "plugin.hookspecs": "hookimpl hookspec",
    "plugin.interfaces.admission": "AdmissionPlugin AdmissionRequest",
    "plugin.interfaces.authn": "Attributes Authenticator Authorizer Credentials Decision ObjectReader UserInfo",
    "plugin.interfaces.controller": "ControllerContext ControllerRegistration",
    "plugin.interfaces.metrics": "MetricQuery MetricsSource",
    "plugin.interfaces.network": "Attachment NetworkDriver NodeNetworkConfig",
    "plugin.interfaces.runtime": "RuntimeDriver",
    "plugin.interfaces.scheduler": "SchedulerPluginRegistration",
    "plugin.interfaces.volume": "NodeVolumeDriver Published PublishRequest VolumeAccess VolumeUsage",
    "store.interface": "MAX_VALUE_BYTES Change ChangeType Guard Page Progress Store Stored",
}

if not TYPE_CHECKING:  # mypy would accept any name
    __getattr__, __dir__ = lazy_names.module_hooks(globals(), _MODULES)
