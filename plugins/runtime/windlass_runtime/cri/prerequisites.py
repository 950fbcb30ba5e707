"""What the runtimes `containerd` and `cri` need from a machine."""

import asyncio
import os
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any

from windlass import PrerequisitesContext, RuntimeDriverError
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.hostfs.privileges import Ability, can, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Finding, Level, Prerequisites
from windlass_hostlib.hostnet.tools import find_tool
from windlass_oci.registries.checks import check_settings
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime.cri import cni, containerd
from windlass_runtime.machine_faults import check_executable

VARIABLE = "CONTAINER_RUNTIME_ENDPOINT"
"""The variable that crictl reads too."""
NO_ENDPOINT = "the runtime needs the path of a CRI socket"
OLDEST_CONTAINERD = (1, 6)
"""The first with version 1 of CRI."""
VERSION_SECONDS = 5
MOUNT_OPTION_SYNTAX = frozenset(',:"\\')
"""containerd puts its data directory into overlayfs' options without escaping these."""
OR_SIMULATE = "or use --runtime hollow to simulate containers"


def endpoint_of(settings: Mapping[str, Any]) -> str:
    """Return the socket that the user has named, or ''."""
    return str(os.environ.get(VARIABLE) or settings.get("endpoint", ""))


def of_containerd(context: PrerequisitesContext) -> Prerequisites:
    """Return the prerequisites of a node with its own containerd."""
    registries = RegistrySettings.from_config(context.image_registries, os.environ)
    daemon = containerd.daemon(
        context.state_dir,
        context.run_dir,
        context.config.get("handlers", {}),
        registries,
        selinux=context.config.get("selinux", False),
    )
    return Prerequisites(partial(_check_containerd, context, registries), daemon=daemon)


def _check_containerd(context: PrerequisitesContext, registries: RegistrySettings) -> Iterator[Finding]:
    failure = partial(Finding, Level.FAILED, "containerd")
    handlers = containerd.HANDLERS | context.config.get("handlers", {})
    programs = ["containerd", "ctr", *map(containerd.program_of, (containerd.RUNC_SHIM, handlers["runc"]))]
    if missing := [name for name in programs if not find_tool(name)]:
        fix = f"{install_hint('containerd', 'runc')}, or use --runtime process"
        yield failure(f"--runtime containerd needs {', '.join(missing)}", fix)
        return
    if not can(Ability.CONTAINERS):
        yield failure(f"containerd needs {lacking(Ability.CONTAINERS)}", f"{remedy()}, {OR_SIMULATE}")
    if found := sorted(MOUNT_OPTION_SYNTAX.intersection(str(context.state_dir))):
        yield failure(f"containerd cannot keep images in a path with {found[0]!r}", "use another --data-dir")
    yield from check_executable(context, "containerd")
    for name, handler in context.config.get("handlers", {}).items():
        program = containerd.program_of(handler)
        if not find_tool(program):
            detail = f"pods with the handler {name} will not start, because {program} is not installed"
            yield Finding(Level.WARNING, "containerd", detail, "install it, or correct `handlers`")
    installed = containerd.installed_version()
    version = ".".join(map(str, installed))
    if installed and installed < OLDEST_CONTAINERD:
        yield failure(f"containerd {version} is too old", "install 1.6 or later")
    else:
        usable = [name for name, handler in handlers.items() if find_tool(containerd.program_of(handler))]
        yield Finding(
            Level.OK, "containerd", f"containerd {version or '(unknown version)'}, handlers {', '.join(usable)}"
        )
    yield from check_settings(registries)


def of_socket(context: PrerequisitesContext) -> Prerequisites:
    """Return the prerequisites of a node on a runtime that the user runs."""
    return Prerequisites(partial(_check_socket, context), endpoint_variable=VARIABLE)


def _check_socket(context: PrerequisitesContext) -> Iterator[Finding]:
    failure = partial(Finding, Level.FAILED, "cri")
    endpoint = endpoint_of(context.config)
    if not endpoint and context.thorough:
        yield Finding(Level.SKIPPED, "cri", f"{VARIABLE} is not set")
    elif not endpoint.startswith("unix:///"):
        yield failure(NO_ENDPOINT, f"set {VARIABLE}=unix://PATH, or use --runtime containerd")
    elif context.simulated:
        yield failure("the hosts of --nodes cannot share one CRI socket", "use --runtime containerd")
    elif not can(Ability.MOUNT):
        yield failure(f"a CRI runtime needs {lacking(Ability.MOUNT)}", f"{remedy()}, {OR_SIMULATE}")
    else:
        yield from asyncio.run(_inspect(endpoint, context))
        if context.image_registries:
            detail = "the setting `registries` does not apply to a runtime that Windlass does not start"
            yield Finding(Level.WARNING, "cri", detail, "configure that runtime, or use --runtime containerd")


async def _inspect(endpoint: str, context: PrerequisitesContext) -> list[Finding]:
    from windlass_runtime.cri.client import UNAVAILABLE, CriClient  # noqa: PLC0415 - only this runtime needs gRPC

    client = CriClient(endpoint)
    try:
        version = await client.call("Version", VERSION_SECONDS)
        status = await client.call("Status", VERSION_SECONDS)
    except RuntimeDriverError as error:
        if error.reason == UNAVAILABLE:
            return [Finding(Level.FAILED, "cri", str(error), "start the runtime, or use --runtime containerd")]
        fix = "enable its CRI plugin, which Docker's package of containerd disables, or use --runtime containerd"
        return [Finding(Level.FAILED, "cri", f"{endpoint} does not serve CRI v1: {error}", fix)]
    finally:
        client.close()
    findings = [Finding(Level.OK, "cri", f"{version.runtime_name} {version.runtime_version} at {endpoint}")]
    for condition in status.status.conditions:
        if condition.type == "NetworkReady" and not condition.status and not cni.directories(context.config):
            fix = "set `cni_conf_dir` of the plugin windlass-runtime-cri, so that pods use Windlass's network"
            findings.append(Finding(Level.WARNING, "cri", f"the runtime has no pod network: {condition.message}", fix))
    return findings
