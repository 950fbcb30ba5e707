"""Step: pull a container's image according to its pull policy. Pods that need the same image share one pull."""

import asyncio
import re
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import partial

from windlass import ApiError, Clock, Obj, RuntimeDriverError
from windlass.aio import first
from windlass.backoff import Backoff
from windlass.logs import get_logger
from windlass.plugin.interfaces.pulls import ImageRequest, PullReporting, is_rate_limit
from windlass.plugin.interfaces.runtime import Image, RegistryAuth, RuntimeDriver, is_host_image
from windlass_hostagent.metrics import runtime_call
from windlass_hostagent.pods.config.pull_secrets import credentials
from windlass_hostagent.pods.context import AgentContext
from windlass_hostagent.pods.pull_records import PullRecords
from windlass_hostagent.pods.steps.image_pins import earlier_image
from windlass_oci import platforms

Wanted = tuple[str, tuple[RegistryAuth, ...]]
PARALLEL_PULLS = 4

# The interval doubles, so that progress does not use up the pod's allowance of Events.
FIRST_PROGRESS_SECONDS = 5.0
MAX_PROGRESS_SECONDS = 300.0

_LABEL = r"[a-zA-Z0-9]+(?:-+[a-zA-Z0-9]+)*"
_COMPONENT = r"[a-z0-9]+(?:(?:\.|__?|-+)[a-z0-9]+)*"
REFERENCE = re.compile(
    rf"(?:(?:{_LABEL}(?:\.{_LABEL})*|\[[0-9a-fA-F:]+\])(?::[0-9]+)?/)?"  # registry
    rf"{_COMPONENT}(?:/{_COMPONENT})*"  # repository
    r"(?::\w[\w.-]{0,127})?(?:@[a-zA-Z][\w+.-]*:[0-9a-fA-F]{32,})?",  # tag and digest
    re.ASCII,
)
RATE_LIMIT_ADVICE = "the registry limits pulls: use a pull secret, `docker login` on the node, or a mirror"
WITHHELD = "the node's copy was pulled with a Secret that this pod lacks"
DENIED = re.compile(
    r"(?<!permission )denied|unauthorized|authentication required|no basic auth|insufficient_scope|403 forbidden",
    re.IGNORECASE,
)
"""How the runtimes report that a registry has rejected the credentials."""
log = get_logger(__name__)


def _as_pull_error(error: Exception) -> RuntimeDriverError:
    if isinstance(error, RuntimeDriverError):
        if is_rate_limit(str(error)):
            return RuntimeDriverError(f"{error}; {RATE_LIMIT_ADVICE}", reason=error.reason)
        return error
    log.error("image_pull_crashed", exc_info=error)
    return RuntimeDriverError(f"{type(error).__name__}: {error}", reason="ErrImagePull")


class ImagePuller:
    """Deduplicates pulls. `run` owns them, so deleting a pod does not cancel a pull.

    Pods share a pull only if their credentials are equal, so that no pod gets an image with another pod's credentials.
    """

    def __init__(self, runtime: RuntimeDriver, clock: Clock, records: PullRecords) -> None:
        self.records = records
        self._runtime = runtime
        self._clock = clock
        self._pulls: dict[Wanted, asyncio.Future[float]] = {}
        self._queue: asyncio.Queue[Callable[[], Awaitable[None]]] = asyncio.Queue()
        self._extras: dict[str, ImagePuller] = {}
        self._unserved: asyncio.Queue[ImagePuller] = asyncio.Queue()

    def for_runtime(self, name: str, runtime: RuntimeDriver) -> ImagePuller:
        """Return the puller of an extra runtime. This one's `run` serves it too.

        It has its own queue, so that pulls that hang there delay no other runtime's.
        """
        if name not in self._extras:
            puller = ImagePuller(runtime, self._clock, self.records.for_runtime(name, runtime))
            self._unserved.put_nowait(puller)
            self._extras[name] = puller
        return self._extras[name]

    async def run(self) -> None:
        """Serve pulls until cancelled."""
        async with asyncio.TaskGroup() as group:
            for _ in range(PARALLEL_PULLS):
                group.create_task(self._serve())
            while True:
                extra = await self._unserved.get()
                group.create_task(extra.run())

    async def _serve(self) -> None:
        while True:
            job = await self._queue.get()
            await job()

    async def _complete(self, wanted: Wanted, future: asyncio.Future[float]) -> None:
        started = self._clock.monotonic()
        try:
            await self._pull(*wanted)
        except Exception as error:  # noqa: BLE001 - isolation: a driver's bug must not end the agent
            future.set_exception(_as_pull_error(error))
            future.exception()  # mark it as retrieved, in case no pod is waiting
        else:
            future.set_result(self._clock.monotonic() - started)
        finally:
            del self._pulls[wanted]
            if not future.done():
                future.cancel()

    async def _pull(self, image: str, auths: Sequence[RegistryAuth]) -> None:
        """Try each of the credentials, and last the node's own, as the kubelet does.

        Raises the first attempt's error.
        """
        problems: list[RuntimeDriverError] = []
        for auth in dict.fromkeys((*auths, None)):
            try:
                await runtime_call("pull_image", self.records.pull(image, auth))
            except RuntimeDriverError as error:
                problems.append(error)
            else:
                return
        raise problems[0]

    async def pull(self, image: str, auths: Sequence[RegistryAuth] = ()) -> float:
        """Pull an image, or join a pull in progress, and return the seconds it took. Raises RuntimeDriverError."""
        wanted = image, tuple(auths)
        future = self._pulls.get(wanted)
        if future is None:
            future = asyncio.get_running_loop().create_future()
            self._pulls[wanted] = future
            self._queue.put_nowait(partial(self._complete, wanted, future))
        return await asyncio.shield(future)

    async def status(self, image: str) -> Image | None:
        """Describe a local image; None if there is none."""
        return await self._runtime.image_status(image)


def pull_policy(container: Obj) -> str:
    """Return the pull policy, with the API's default for objects that were never defaulted."""
    policy = container.get("imagePullPolicy")
    if policy:
        return str(policy)
    tag = container["image"].rpartition("/")[2].partition("@")[0].partition(":")[2]
    pinned = "@" in container["image"] or tag not in ("", "latest")
    return "IfNotPresent" if pinned else "Always"


async def pull_credentials(context: AgentContext, pod: Obj, image: str) -> list[RegistryAuth]:
    """Return the pod's credentials for an image.

    A missing or invalid Secret causes an Event, and does not stop the pull.
    """
    namespace = pod["metadata"]["namespace"]
    secrets: list[Obj] = []
    missing: list[str] = []
    for reference in pod["spec"].get("imagePullSecrets") or ():
        name = reference.get("name") or ""
        try:
            secret = await context.fetch("Secret", namespace, name) if name else None
        except ApiError:
            secret = None
        if secret is None:
            missing.append(name)
        else:
            secrets.append(secret)
    if missing:
        message = (
            f"Unable to retrieve some image pull secrets ({', '.join(missing)}); "
            "attempting to pull the image may not succeed."
        )
        context.event(pod, "Warning", "FailedToRetrieveImagePullSecret", message)
    found = credentials(image, secrets)
    for name, problem in found.problems.items():
        advice = "Create it with `kubectl create secret docker-registry`."
        message = f'Unable to use the image pull secret "{name}": {problem}. {advice}'
        context.event(pod, "Warning", "InvalidImagePullSecret", message)
    return found.logins


async def ensure_image(
    context: AgentContext, pod: Obj, container: Obj, *, is_restart: bool
) -> tuple[str, Image | None]:
    """Pull the image if needed. Return its name in the runtime, and its description.

    Raises RuntimeDriverError: ErrImageNeverPull, ErrImagePull, InvalidImageName.
    """
    name = container["image"]
    try:
        if context.image_providers.handles(name):
            return await _ensure_provided(context, pod, container)
        earlier = await earlier_image(context, pod, container) if pull_policy(container) != "Always" else None
        if earlier is not None and await _may_use(context, pod, name, earlier):
            return earlier.id, earlier
        found = await _ensure_imported_or_pulled(context, pod, container, is_restart=is_restart)
        if found is not None:
            context.image_providers.check_not_provided(name, found)
    except RuntimeDriverError as error:
        context.event(pod, "Warning", "Failed", f"Error: {error.reason}", container["name"])
        raise
    return name, found


async def _ensure_imported_or_pulled(
    context: AgentContext, pod: Obj, container: Obj, *, is_restart: bool
) -> Image | None:
    """Get the cluster's copy of an imported image first. The pull policy then applies as to any local image."""
    image = container["image"]
    imported = context.imported_images
    if imported is None or is_host_image(image) or not REFERENCE.fullmatch(image):
        return await _ensure_image(context, pod, container, is_restart=is_restart)
    offered = None
    if await imported.needs_cluster(image, context.runtime, is_restart=is_restart):
        with context.starts.aside(pod):
            offered = await imported.prepare(image, context.runtime)
    try:
        return await _ensure_image(context, pod, container, is_restart=is_restart)
    except RuntimeDriverError as error:
        if offered and offered.platforms and (offered.is_deleted or not offered.version):
            others = ", ".join(offered.platforms)
            message = f"{error}; the image was imported only for {others}, and this node is {platforms.native()}"
            raise RuntimeDriverError(message, reason=error.reason) from error
        # With `Always`, a registry that responds still decides which pods may run its image.
        if DENIED.search(str(error).replace(image, "")):
            raise
        found = await imported.original(image, context.runtime)
        if found is None or not await _may_use(context, pod, image, found):
            raise
    context.event(pod, "Normal", "Pulled", f'Using the imported image "{image}" instead', container["name"])
    return found


async def _may_use(context: AgentContext, pod: Obj, name: str, image: Image) -> bool:
    """Return whether a pod may use a local image without proving by a pull that it has access."""
    records = context.images.records
    uid = pod["metadata"]["uid"]
    if await records.allows(name, image, uid):
        return True
    if not await records.allows(name, image, uid, await pull_credentials(context, pod, name)):
        return False
    await records.grant(name, image, uid)
    return True


async def _ensure_provided(context: AgentContext, pod: Obj, container: Obj) -> tuple[str, Image | None]:
    image = container["image"]
    name = container["name"]
    uid = pod["metadata"]["uid"]
    local_name = context.image_providers.remembered(uid, image) if pull_policy(container) != "Always" else ""
    if local_name:
        found = await context.images.status(local_name)
        if found:
            context.event(pod, "Normal", "Pulled", f'Container image "{image}" already present on machine', name)
            return local_name, found
    context.event(pod, "Normal", "Pulling", f'Pulling image "{image}"', name)
    started = context.clock.monotonic()
    request = ImageRequest(image, pod["metadata"]["namespace"], context.client, context.runtime)
    try:
        with context.starts.aside(pod):
            local_name = await context.image_providers.provide(uid, request)
    except RuntimeDriverError as error:
        context.event(pod, "Warning", "Failed", f'Failed to pull image "{image}": {error}', name)
        raise
    found = await context.images.status(local_name)
    context.event(pod, "Normal", "Pulled", _pulled_message(image, context.clock.monotonic() - started, found), name)
    return local_name, found


def _pulled_message(image: str, seconds: float, found: Image | None) -> str:
    size = found.size_bytes if found else 0
    return f'Successfully pulled image "{image}" in {seconds:.3f}s. Image size: {size} bytes.'


async def _ensure_other_form(context: AgentContext, pod: Obj, container: Obj) -> Image | None:
    """Ensure an image whose name is no OCI reference.

    A plugin's runtime may accept other forms, such as paths or URLs.
    """
    image = container["image"]
    policy = pull_policy(container)
    with suppress(RuntimeDriverError):
        found = await context.images.status(image) if policy != "Always" else None
        if found is not None and await _may_use(context, pod, image, found):
            return found
        if policy != "Never":
            with context.starts.aside(pod):
                await context.images.pull(image, await pull_credentials(context, pod, image))
            return await context.images.status(image)
    message = f'Failed to parse image name "{image}": invalid reference format'
    context.event(pod, "Warning", "InspectFailed", message, container["name"])
    raise RuntimeDriverError(message, reason="InvalidImageName")


async def _report_progress(context: AgentContext, pod: Obj, container: Obj) -> None:
    """Record the progress of a pull until cancelled."""
    runtime = context.runtime
    image = container["image"]
    pauses = Backoff(FIRST_PROGRESS_SECONDS, MAX_PROGRESS_SECONDS)
    while isinstance(runtime, PullReporting):
        await context.clock.sleep(pauses.next_seconds())
        with suppress(RuntimeDriverError):
            if done := await runtime.pull_progress(image):
                message = (
                    f'Pulling image "{image}": {done.downloaded_bytes / 1e6:.1f} of {done.total_bytes / 1e6:.1f} MB '
                    f"downloaded, {done.unpacked_layers} of {done.total_layers} layers unpacked"
                )
                context.event(pod, "Normal", "Pulling", message, container["name"])
    await asyncio.Future()


async def _ensure_image(context: AgentContext, pod: Obj, container: Obj, *, is_restart: bool) -> Image | None:
    image = container["image"]
    name = container["name"]
    if not REFERENCE.fullmatch(image):
        return await _ensure_other_form(context, pod, container)
    policy = pull_policy(container)
    note = ""
    if policy != "Always":
        found = await context.images.status(image)
        if found is not None and await _may_use(context, pod, image, found):
            if not is_restart:  # a restart must not wait for the API server
                await pull_credentials(context, pod, image)  # report a missing Secret before another node needs it
            message = f'Container image "{image}" already present on machine'
            context.event(pod, "Normal", "Pulled", message, name)
            return found
        if found is not None:
            note = f"; {WITHHELD}"
        if policy == "Never":
            message = f'Container image "{image}" is not present with pull policy of Never{note}'
            context.event(pod, "Warning", "ErrImageNeverPull", message, name)
            raise RuntimeDriverError(message, reason="ErrImageNeverPull")
    context.event(pod, "Normal", "Pulling", f'Pulling image "{image}"', name)
    try:
        pull = asyncio.ensure_future(context.images.pull(image, await pull_credentials(context, pod, image)))
        with context.starts.aside(pod):
            await first(pull, _report_progress(context, pod, container))
    except RuntimeDriverError as error:
        context.event(pod, "Warning", "Failed", f'Failed to pull image "{image}": {error}{note}', name)
        if note:
            raise RuntimeDriverError(f"{error}{note}", reason=error.reason) from error
        raise
    found = await context.images.status(image)
    if found is not None:
        await context.images.records.grant(image, found, pod["metadata"]["uid"])
    context.event(pod, "Normal", "Pulled", _pulled_message(image, pull.result(), found), name)
    return found
