"""Step: create and start one container. Safe to repeat: the same attempt gives the same container."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace

from windlass import ApiError, Obj, RuntimeDriverError
from windlass.aio import shielded
from windlass.apimachinery.meta import annotations_of, is_sidecar
from windlass.apis.job_pods import is_job_pod
from windlass.plugin.interfaces.runtime import ContainerConfig, Mount
from windlass_hostagent.failpoints import fail_point
from windlass_hostagent.metrics import runtime_call
from windlass_hostagent.pods.config.docker_defaults import has_docker_defaults
from windlass_hostagent.pods.config.env import EnvContext, EnvError, build_env, expand_all, sources
from windlass_hostagent.pods.config.host_devices import host_devices
from windlass_hostagent.pods.config.resources import above_servers, container_resources
from windlass_hostagent.pods.config.security import SecurityError, container_security
from windlass_hostagent.pods.config.service_env import MASTER, service_env
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.observation import LABEL_CONTAINER, LABEL_GRACE, LABEL_HASH, LABEL_RECURSIVE
from windlass_hostagent.pods.plan import ContainerStart, definition_hash
from windlass_hostagent.pods.steps.devices import guarded_env, with_cdi_devices, without_cdi
from windlass_hostagent.pods.steps.enforcement import report_unenforced
from windlass_hostagent.pods.steps.env_files import read_env_files
from windlass_hostagent.pods.steps.image_volumes import ensure_image_volumes, image_mounts
from windlass_hostagent.pods.steps.images import ensure_image
from windlass_hostagent.pods.steps.node_files import node_files
from windlass_hostagent.pods.steps.own_runtime import with_own_runtime
from windlass_hostagent.pods.steps.sandbox import pod_labels, runtime_handler_of
from windlass_hostagent.pods.steps.selinux import report_ignored_options
from windlass_hostagent.pods.steps.start_checks import check_start
from windlass_hostagent.pods.steps.termination import pod_grace
from windlass_hostagent.pods.steps.termination_message import prepare_message_log
from windlass_hostagent.pods.steps.ulimits import with_ulimits
from windlass_hostagent.pods.steps.volumes import container_devices, container_mounts

CONFIG_ERROR = "CreateContainerConfigError"
SERVICES_SECONDS = 5.0
STOP_SIGNAL = "windlass.dev/stop-signal"
UNSET_ENV = "windlass.dev/unset-env"


async def resolve_env(context: AgentContext, pod: Obj, container: Obj, ips: Sequence[str]) -> dict[str, str]:
    """Fetch the referenced objects and build the environment. Raises RuntimeDriverError(CreateContainerConfigError)."""
    namespace = pod["metadata"]["namespace"]
    objects: dict[tuple[str, str], Obj | None] = {}
    try:
        for kind, name in sources(container):
            objects[kind, name] = await context.fetch(kind, namespace, name)
        services = await service_variables(context, pod)
        files = await read_env_files(context, pod, container)
        facts = EnvContext(pod, objects, ips, context.host_ips, context.allocatable, services, files)
        return build_env(container, facts)
    except (EnvError, ApiError) as error:
        raise RuntimeDriverError(str(error), reason=CONFIG_ERROR) from error


async def service_variables(context: AgentContext, pod: Obj) -> dict[str, str]:
    """Return the Services' variables. Raises RuntimeDriverError while the Services are not known."""
    informer = context.services
    if informer is None:
        return {}
    try:
        if not informer.has_settled:
            async with asyncio.timeout(SERVICES_SECONDS):
                await informer.wait_settled()
    except TimeoutError:
        message = "services have not yet been read at least once, cannot construct envs"
        raise RuntimeDriverError(message, reason=CONFIG_ERROR) from None
    namespace = pod["metadata"]["namespace"]
    master = informer.get(*MASTER)
    services = [] if master is None else [master]
    if pod["spec"].get("enableServiceLinks") is False:
        return service_env(services, namespace, links=False)
    return context.service_env.linked([*services, *informer.list(namespace)], namespace)


def container_config(
    context: AgentContext,
    pod: Obj,
    start: ContainerStart,
    env: dict[str, str],
    mounts: Sequence[Mount] = (),
    user: str = "",
) -> ContainerConfig:
    """Translate one container for the runtime; `user` is the image's. Pure. Raises RuntimeDriverError."""
    spec = start.spec
    try:
        security = container_security(pod, spec, user, context.options.security)
        command, args = (expand_all(spec.get(key) or (), env) or None for key in ("command", "args"))
    except (SecurityError, EnvError) as error:
        raise RuntimeDriverError(str(error), reason=CONFIG_ERROR) from error
    return ContainerConfig(
        name=spec["name"],
        attempt=start.attempt,
        image=spec["image"],
        command=command,
        args=args,
        working_dir=spec.get("workingDir") or "",
        env=env,
        unset_env=unset_variables(pod, spec["name"]),
        labels={
            **pod_labels(pod, context.node_name),
            LABEL_CONTAINER: spec["name"],
            LABEL_GRACE: f"{pod_grace(pod):g}",
            LABEL_HASH: definition_hash(spec),
        },
        mounts=tuple(mounts),
        resources=above_servers(
            container_resources(pod, spec, context.capacity.memory_bytes), context.options.agent_oom_score_adj
        ),
        stdin=bool(spec.get("stdin")),
        tty=bool(spec.get("tty")),
        stdin_once=bool(spec.get("stdinOnce")),
        **vars(security),
        annotations=without_cdi(annotations_of(pod)),
        stop_signal=_stop_signal(pod, spec["name"]),
        target_container_id=start.target_id,
        runs_to_completion=_runs_to_completion(pod, spec, complete_jobs=context.options.complete_jobs),
        oom_group=context.options.oom_group and not has_docker_defaults(pod),
        allows_readonly_submounts=has_docker_defaults(pod),
    )


def _stop_signal(pod: Obj, container: str) -> str:
    """Return the annotation's `CONTAINER=SIGNAL` for a container, or else the signal that it has for all, or ''."""
    signals = dict(entry.rpartition("=")[::2] for entry in annotations_of(pod).get(STOP_SIGNAL, "").split())
    return signals.get(container) or signals.get("", "")


def unset_variables(pod: Obj, container: str) -> tuple[str, ...]:
    """Return the names in the annotation's entries `CONTAINER=NAME` for a container."""
    entries = (entry.split("=") for entry in annotations_of(pod).get(UNSET_ENV, "").split())
    return tuple(name for *owner, name in entries if owner == [container] and name)


def _runs_to_completion(pod: Obj, spec: Obj, *, complete_jobs: bool) -> bool:
    finite = [container for container in pod["spec"].get("initContainers") or () if not is_sidecar(container)]
    if complete_jobs and is_job_pod(pod):
        finite += pod["spec"]["containers"]
    return any(container["name"] == spec["name"] for container in finite)


async def _with_possible_recursion(
    context: AgentContext, pod: Obj, container: Obj, config: ContainerConfig
) -> ContainerConfig:
    """Resolve `recursiveReadOnly`, and label the container with the result. Raises RuntimeDriverError."""
    if context.features.of(await runtime_handler_of(context, pod)).recursive_readonly_mounts:
        return replace(config, labels={**config.labels, LABEL_RECURSIVE: "Enabled"})
    for mount in container.get("volumeMounts") or ():
        if mount.get("recursiveReadOnly") == "Enabled":
            raise RuntimeDriverError(
                f'volume "{mount["name"]}" has recursiveReadOnly: Enabled, but the runtime {context.runtime_name} does '
                "not support recursive read-only mounts on this node; use IfPossible, or another node",
                reason=CONFIG_ERROR,
            )
    mounts = [replace(mount, recursive_readonly=False) for mount in config.mounts]
    return replace(config, mounts=mounts, labels={**config.labels, LABEL_RECURSIVE: "Disabled"})


async def create_container(
    context: AgentContext, pod: Obj, start: ContainerStart, sandbox_id: str, ips: Sequence[str]
) -> str:
    """Create one container and return its id. Raises RuntimeDriverError whose reason is shown as waiting."""
    context = await with_own_runtime(context, sandbox_id)
    name = start.spec["name"]
    image_name, image = await ensure_image(context, pod, start.spec, is_restart=start.attempt > 0)
    image_directories = await ensure_image_volumes(context, pod, start.spec, sandbox_id)
    fail_point("agent.after_pull_image")
    if image and image.warning:
        context.event(pod, "Warning", "ImageWarning", f'Image "{start.spec["image"]}": {image.warning}', name)
    await context.starts.acquire(pod)
    await check_start(context, pod, start.spec)  # after the pull, which can take minutes
    try:
        env = await resolve_env(context, pod, start.spec, ips)
        mounts, own_devices = host_devices(pod, start.spec, await container_mounts(context, pod, start.spec, env))
        message_log = prepare_message_log(context, pod, start.spec, start.attempt)
        files = node_files(context, pod, start.spec, ips)
        given = await context.devices.allocate(pod, start.spec)
        mounts = [*files, *image_mounts(start.spec, image_directories, env), *mounts, *message_log]
        mounts += [mount for mount in given.mounts if all(mount.container_path != own.container_path for own in mounts)]
        env = {**given.env, **env, **await guarded_env(context, pod, start.spec, given)}
        image_user = image.user if image else ""
        config = container_config(context, pod, start, env, mounts, image_user)
        config = replace(config, image=image_name)
        if any(mount.recursive_readonly for mount in mounts):
            config = await _with_possible_recursion(context, pod, start.spec, config)
        if devices := [*container_devices(context, pod, start.spec), *own_devices, *given.devices]:
            config = replace(config, devices=devices)
        config = await with_cdi_devices(context, pod, config, given, image_user)
        config = await with_ulimits(context, pod, config)
        await report_ignored_options(context, pod, config)
        if log_path := context.log_files.prepare(pod, name, start.attempt):
            config = replace(config, log_path=log_path)
        creating = context.runtime.create_container(sandbox_id, config)
        container_id = await shielded(runtime_call("create_container", creating))
    except (RuntimeDriverError, OSError) as error:
        context.event(pod, "Warning", "Failed", f"Error: {error}", name)
        raise _as(error, "CreateContainerError") from error
    fail_point("agent.after_create_container")
    await report_unenforced(context, pod, start.spec, config)
    context.event(pod, "Normal", "Created", f"Created container: {name}", name)
    return container_id


async def start_container(context: AgentContext, pod: Obj, name: str, container_id: str) -> None:
    """Start a created container. Raises RuntimeDriverError whose reason is shown as waiting."""
    try:
        await runtime_call("start_container", context.runtime.start_container(container_id))
    except RuntimeDriverError as error:
        context.event(pod, "Warning", "Failed", f"Error: {error}", name)
        raise _as(error, "RunContainerError") from error
    fail_point("agent.after_start_container")
    context.event(pod, "Normal", "Started", f"Started container {name}", name)


def _as(error: RuntimeDriverError | OSError, reason: str) -> RuntimeDriverError:
    """Give an error without a specific reason the reason of the step that failed."""
    if isinstance(error, RuntimeDriverError) and error.reason != "RuntimeError":
        reason = error.reason
    return RuntimeDriverError(str(error), reason=reason)
