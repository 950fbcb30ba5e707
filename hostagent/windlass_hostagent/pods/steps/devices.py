"""Step: add what the device drivers have allocated to a container's configuration. Nothing in a pod names a device."""

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from windlass import Obj, RuntimeDriverError
from windlass.plugin.interfaces.devices import CdiResolving, DeviceAllocation, FallbackOffering, VariableGuarding
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass.plugin.interfaces.runtime_features import CdiChecking
from windlass_hostagent.devices.calls import call
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.sandbox import runtime_handler_of

CDI_KEY = re.compile(r"(^|\.)cdi\.k8s\.io/|nvidia-device-plugin_")
"""The values of such annotations are CDI names, separated by commas. A CRI runtime or NVIDIA's would inject them.
The prefix of NVIDIA's device plugin is configurable."""
CONFIG_ERROR = "CreateContainerConfigError"


def without_cdi(annotations: Mapping[str, str]) -> dict[str, str]:
    """Return the annotations that do not name CDI devices."""
    return {key: value for key, value in annotations.items() if not CDI_KEY.search(key)}


def cdi_names(given: DeviceAllocation) -> list[str]:
    """Return an allocation's CDI devices, including those in its annotations."""
    values = [value for key, value in given.annotations.items() if CDI_KEY.search(key)]
    annotated = [name.strip() for value in values for name in value.split(",") if name.strip()]
    return list(dict.fromkeys([*given.cdi_devices, *annotated]))


async def guarded_env(context: AgentContext, pod: Obj, container: Obj, given: DeviceAllocation) -> dict[str, str]:
    """Return the variables that grant devices, which override those of the container and its image.

    A container without devices keeps its own if it has access to the node: device plugins and monitoring agents use
    them to see all devices. A RuntimeClass is an administrator's consent too, until a device plugin or a DRA driver
    takes over.
    """
    has_devices = bool(cdi_names(given) or given.devices or given.env)
    has_host_path = any(volume.get("hostPath") for volume in pod["spec"].get("volumes") or ())
    if (container.get("securityContext") or {}).get("privileged") or (has_host_path and not has_devices):
        return {}
    has_consent = pod["spec"].get("runtimeClassName") and not has_devices
    guarded: dict[str, str] = {}
    for guard in _drivers(context, VariableGuarding):
        variables = partial(_guarded_variables, guard.driver, has_consent=bool(has_consent))
        guarded |= await call(guard, "guarded_variables", variables)
    return {name: given.env.get(name, value) for name, value in guarded.items()}


async def _guarded_variables(driver: VariableGuarding, *, has_consent: bool) -> dict[str, str]:
    if has_consent and isinstance(driver, FallbackOffering) and driver.is_fallback():
        return {}
    return dict(await driver.guarded_variables())


def _drivers(context: AgentContext, protocol: type) -> list[Extension[Any]]:
    return [extension for extension in context.devices.inventory.drivers if isinstance(extension.driver, protocol)]


async def with_cdi_devices(
    context: AgentContext, pod: Obj, config: ContainerConfig, given: DeviceAllocation, image_user: str
) -> ContainerConfig:
    """Add an allocation's annotations and CDI devices. Raises RuntimeDriverError if an edit would be lost."""
    if given.annotations:
        config = replace(config, device_annotations=without_cdi(given.annotations))
    if not (cdi_names(given) or given.cdi_fallbacks) or context.runtime_name == SIMULATED:
        return config
    handler = await runtime_handler_of(context, pod)
    oci_runtime = context.features.oci_runtimes().get(handler, handler)
    return await _apply(context, config, given, handler, [oci_runtime], config.user.partition(":")[0] or image_user)


async def why_unusable(context: AgentContext, given: DeviceAllocation) -> str:
    """Return why no container on this node could get an allocation, or ''."""
    if context.runtime_name == SIMULATED:
        return ""
    try:
        config = await _apply(context, ContainerConfig("", 0, ""), given, "", context.features.oci_runtimes().values())
        if isinstance(context.runtime, CdiChecking):
            await context.runtime.check_cdi(config)
    except RuntimeDriverError as error:
        return str(error)
    return ""


async def _apply(
    context: AgentContext,
    config: ContainerConfig,
    given: DeviceAllocation,
    handler: str,
    oci_runtimes: Collection[str],
    user: str = "",
) -> ContainerConfig:
    """Add the CDI devices, and the fallbacks for the vendors that have none of the `oci_runtimes`."""
    missing = {name: vendor for name, vendor in given.cdi_fallbacks.items() if vendor not in " ".join(oci_runtimes)}
    names = [*cdi_names(given), *missing]
    if not names:
        return config
    subject = f"the CDI devices {', '.join(names)}"
    resolver = next(iter(_drivers(context, CdiResolving)), None)
    if resolver is None:
        raise RuntimeDriverError(f"{subject} need the plugin windlass-devices-cdi on this node", reason=CONFIG_ERROR)
    try:
        add = partial(resolver.driver.add_cdi_devices, config, names, user)
        edited: ContainerConfig = await call(resolver, "add_cdi_devices", add, returns=ContainerConfig)
    except RuntimeDriverError as error:
        cause = error.__cause__ if isinstance(error.__cause__, RuntimeDriverError) else error
        premise = f"the OCI runtime {min(missing.values())} or a CDI specification is needed: " if missing else ""
        raise RuntimeDriverError(f"{premise}{cause}", reason=CONFIG_ERROR) from error
    features = context.features.of(handler)
    lacks_edits = edited.cdi and not (features.cdi_tmpfs if edited.cdi.tmpfs else features.cdi)
    is_recursive = any(mount.recursive_readonly for mount in edited.mounts)
    if lacks_edits or (is_recursive and not features.recursive_readonly_mounts):
        message = f"{subject} have hooks or mount options, which the runtime {context.runtime_name} cannot apply here"
        raise RuntimeDriverError(message, reason=CONFIG_ERROR)
    return edited
