"""Step: add what the device drivers have allocated to a container's configuration. Nothing in a pod names a device."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from windlass import Obj, RuntimeDriverError
from windlass.plugin.interfaces.devices import CdiResolving, DeviceAllocation, VariableGuarding
from windlass.plugin.interfaces.runtime import ContainerConfig
from windlass_hostagent.devices.calls import call
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.steps.node_files import SIMULATED
from windlass_hostagent.pods.steps.sandbox import runtime_handler_of

CDI_PREFIX = "cdi.k8s.io/"
"""The values of such annotations are CDI names, separated by commas. A CRI runtime would inject them."""
CONFIG_ERROR = "CreateContainerConfigError"


def without_cdi(annotations: Mapping[str, str]) -> dict[str, str]:
    """Return the annotations that do not name CDI devices."""
    return {key: value for key, value in annotations.items() if not key.startswith(CDI_PREFIX)}


def cdi_names(given: DeviceAllocation) -> list[str]:
    """Return an allocation's CDI devices, including those in its annotations."""
    values = [value for key, value in given.annotations.items() if key.startswith(CDI_PREFIX)]
    annotated = [name.strip() for value in values for name in value.split(",") if name.strip()]
    return list(dict.fromkeys([*given.cdi_devices, *annotated]))


async def guarded_env(context: AgentContext, pod: Obj, container: Obj, given: DeviceAllocation) -> dict[str, str]:
    """Return the variables that grant devices, which override those of the container and its image.

    A pod with access to the node keeps its own: device plugins and monitoring agents use them to see all devices.
    So does a container without devices whose pod names a RuntimeClass, which is how an administrator offers that runtime.
    """
    is_privileged = (container.get("securityContext") or {}).get("privileged")
    if is_privileged or any(volume.get("hostPath") for volume in pod["spec"].get("volumes") or ()):
        return {}
    if pod["spec"].get("runtimeClassName") and not (given.devices or given.cdi_devices or given.env):
        return {}
    guarded: dict[str, str] = {}
    for guard in _drivers(context, VariableGuarding):
        guarded |= await call(guard, "guarded_variables", guard.driver.guarded_variables())
    return {name: given.env.get(name, value) for name, value in guarded.items()}


def _drivers(context: AgentContext, protocol: type) -> list[Extension[Any]]:
    return [extension for extension in context.devices.inventory.drivers if isinstance(extension.driver, protocol)]


async def with_cdi_devices(
    context: AgentContext, pod: Obj, config: ContainerConfig, given: DeviceAllocation, image_user: str
) -> ContainerConfig:
    """Add an allocation's annotations and CDI devices. Raises RuntimeDriverError if an edit would be lost."""
    if given.annotations:
        config = replace(config, device_annotations=without_cdi(given.annotations))
    names = cdi_names(given)
    if not names or context.runtime_name == SIMULATED:
        return config
    subject = f"the CDI devices {', '.join(names)}"
    resolver = next(iter(_drivers(context, CdiResolving)), None)
    if resolver is None:
        raise RuntimeDriverError(f"{subject} need the plugin windlass-devices-cdi on this node", reason=CONFIG_ERROR)
    user = config.user.partition(":")[0] or image_user
    try:
        edited: ContainerConfig = await call(
            resolver, "add_cdi_devices", resolver.driver.add_cdi_devices(config, names, user)
        )
    except RuntimeDriverError as error:
        raise RuntimeDriverError(str(error), reason=CONFIG_ERROR) from error
    if edited.cdi and not context.features.of(await runtime_handler_of(context, pod)).cdi:
        message = f"{subject} have hooks or mount options, which the runtime {context.runtime_name} cannot apply here"
        raise RuntimeDriverError(message, reason=CONFIG_ERROR)
    return edited
