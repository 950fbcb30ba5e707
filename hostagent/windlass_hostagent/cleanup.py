"""`windlass hostagent --cleanup`: removes everything that this node's pods left on the host. Needs no API server.

Each finished step calls `beat`, and `windlass down` waits for as long as that goes on.
"""

import asyncio
import math
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import replace
from itertools import starmap
from pathlib import Path
from typing import Any

from windlass import NetworkInUseError, Obj, WindlassError
from windlass.aio import every
from windlass.aio.liveness import beat
from windlass.clock import SystemClock
from windlass.logs import get_logger
from windlass.plugin.hostfs import mounts
from windlass.plugin.hostfs.threads import in_own_thread
from windlass.plugin.interfaces.network import NetworkDriver, NodeNetworkConfig
from windlass.plugin.interfaces.policy import PolicyDriver
from windlass.plugin.interfaces.proxy import ProxyDriver
from windlass.plugin.interfaces.runtime import ContainerState, ContainerStatus, HostCleaning, RuntimeDriver
from windlass.plugin.interfaces.volume import NodeVolumeDriver, VolumeBroker, VolumeInterrupter
from windlass_hostagent.driver_calls import MOUNT_SECONDS, call_driver
from windlass_hostagent.extensions import Extension
from windlass_hostagent.pods.history import PodHistory, history_path
from windlass_hostagent.pods.log_files import PodLogFiles
from windlass_hostagent.pods.observation import LABEL_UID
from windlass_hostagent.pods.steps.own_runtime import as_router
from windlass_hostagent.pods.volumes import kubelet_paths
from windlass_hostagent.pods.volumes.records import SUBPATHS, VOLUMES
from windlass_hostagent.pods.volumes.uses import STAGING, VolumeUses
from windlass_hostagent.pods.watching.watchers import ContainerWatchers, RuntimeNode
from windlass_hostagent.policies.limit import LimitTable
from windlass_hostlib.leftovers import UNREMOVED
from windlass_kinds.rules.claimed_volumes import source_of

REMOVALS = 16
"""The number of pods that are removed at a time. With hundreds at once, the daemon's last responses would time out."""
ATTEMPTS = 3
"""The number of rounds of removals without any progress."""
SHOWN_ERRORS = 5
UNMOUNT_SECONDS = 60.0
"""Without any progress."""
MAY_RUN = (ContainerState.RUNNING, ContainerState.UNKNOWN)
EXTRA_RUNTIME_SECONDS = 30.0
log = get_logger(__name__)


async def record_exits(runtime: RuntimeDriver, data_dir: Path) -> None:
    """Add the containers that have exited to their pods' histories, in case no agent saw them exit.

    Call it before any container is stopped: one that exits with 0 on SIGTERM has not completed its work.
    """
    by_pod: dict[str, list[ContainerStatus]] = defaultdict(list)
    try:
        await runtime.start()
        ready = {sandbox.id for sandbox in await runtime.list_pod_sandboxes() if sandbox.ready}
        for container in await runtime.list_containers():
            if uid := container.labels.get(LABEL_UID):
                by_pod[uid].append(container)
        for uid, containers in by_pod.items():
            history = PodHistory(history_path(data_dir, uid))
            exited = [c for c in containers if c.state is ContainerState.EXITED]
            history.add(replace(c, sandbox_id="") for c in exited if not history.has_exited(c.id))
            for container in exited:
                if container.sandbox_id in ready:
                    history.add_own_exit(container)
            # If the cleanup is aborted, their sandboxes outlive them.
            history.interrupted.update(c.id for c in containers if c.state in MAY_RUN)
            history.save("Never")  # the pod's policy is not known here, and this one stores the most
    except Exception as error:  # noqa: BLE001 - isolation: `clean_up` reports a runtime that fails
        log.warning("exits_not_recorded", error=describe_error(error))


async def call_watchers(runtime: RuntimeDriver, workers: Sequence[Extension[Any]]) -> None:
    """Let the workers read the containers, whose pods start again with the node."""
    watchers = ContainerWatchers()
    watchers.add(workers, RuntimeNode(runtime, SystemClock()))
    try:
        await watchers.before_removal(await runtime.list_containers() if watchers else (), beat)
    except Exception as error:  # noqa: BLE001 - isolation: `clean_up` reports a runtime that fails
        log.warning("workers_not_called", error=describe_error(error))


async def interrupt_hung_volumes(data_dir: Path, drivers: Mapping[str, NodeVolumeDriver]) -> list[str]:
    """Abort the mounts of servers that hang, so that their containers can be stopped. Return warnings."""
    warnings: list[str] = []

    async def interrupt(name: str, volume: Obj) -> None:
        for driver in drivers.values():
            if isinstance(driver, VolumeInterrupter) and source_of(volume) in driver.sources:
                with _collecting_errors(warnings, f"volume {name} was not checked for a hung server"):
                    staging = str(data_dir / STAGING / name)
                    await call_driver(driver.node_interrupt_volume(volume, staging), UNMOUNT_SECONDS)

    volumes = await asyncio.to_thread(VolumeUses(data_dir, drivers).volumes)
    by_name = {volume["metadata"]["name"]: volume for volume in volumes}
    await every(*starmap(interrupt, by_name.items()))
    return warnings


async def unpublish_brokered(data_dir: Path, drivers: Mapping[str, NodeVolumeDriver]) -> Sequence[str]:
    """Unpublish the volumes of a broker, after their pods have stopped and while its drivers' pods still run.

    Return warnings.

    A failure is only a warning. The driver may be down for good, and the broker's `teardown` removes the mounts.
    """
    targets = await asyncio.to_thread(_brokered_targets, data_dir, drivers)
    warnings: list[str] = []

    async def unpublish(target: Path, driver: NodeVolumeDriver) -> None:
        pod = target.parents[2]
        with _collecting_errors(warnings, f'volume "{target.name}" of pod {pod.name} is unmounted without its driver'):
            await _unmount_all(pod / SUBPATHS / target.name)
            await call_driver(driver.node_unpublish_volume(str(target)), MOUNT_SECONDS)

    await every(*starmap(unpublish, targets.items()))
    return warnings


async def _unmount_all(path: Path) -> None:
    """Unmount everything below a path.

    A file server that is down must not keep the rest of the cleanup from running.
    """
    left = len(mounts.mounts_at_or_below(str(path)))
    unmounting = asyncio.ensure_future(in_own_thread(mounts.unmount_all, str(path)))
    while True:
        await asyncio.wait([unmounting], timeout=UNMOUNT_SECONDS)
        if unmounting.done():
            unmounting.result()
            return
        before = left
        left = len(mounts.mounts_at_or_below(str(path)))
        if left >= before:
            unmounting.cancel()
            message = f"unmounting the volumes in {path} took over {UNMOUNT_SECONDS:g} s; check their file servers"
            raise WindlassError(message)
        beat()


async def _release_kubelet_directory(pod_dir: Path) -> None:
    try:
        async with asyncio.timeout(UNMOUNT_SECONDS):
            await in_own_thread(kubelet_paths.release, pod_dir)
    except TimeoutError:
        message = (
            f"unmounting the volumes of pod {pod_dir.name} took over {UNMOUNT_SECONDS:g} s; check their file servers"
        )
        raise WindlassError(message) from None


def brokered_pods(data_dir: Path, drivers: Mapping[str, NodeVolumeDriver]) -> set[str]:
    """Return the uids of the pods that have volumes of a broker. Blocks."""
    return {target.parents[2].name for target in _brokered_targets(data_dir, drivers)}


def _brokered_targets(data_dir: Path, drivers: Mapping[str, NodeVolumeDriver]) -> dict[Path, NodeVolumeDriver]:
    brokers = {name: driver for name, driver in drivers.items() if isinstance(driver, VolumeBroker)}
    return {target: brokers[name] for name in brokers for target in data_dir.glob(f"pods/*/{VOLUMES}/{name}/*")}


async def clean_up(
    runtime: RuntimeDriver | None,
    network: NetworkDriver | None,
    config: NodeNetworkConfig,
    data_dir: Path,
    rules: Sequence[ProxyDriver | PolicyDriver] = (),
) -> Sequence[str]:
    """Remove every sandbox, the mounts of pods' volumes, the rules for Services and policies, and the node's network.

    The files of disk-backed emptyDirs are kept, for pods that start again. Return a message for each failure.
    """
    problems: list[str] = []
    with suppress(OSError):  # an earlier cleanup's result cannot be confirmed if the runtime was uninstalled since
        (data_dir / UNREMOVED).unlink()
    if runtime is not None:
        with _collecting_errors(problems, "runtime"):
            await runtime.start()
            problems += await _remove_pods(runtime, data_dir)
            if isinstance(runtime, HostCleaning):
                await runtime.teardown()
        with _collecting_errors(problems, "runtime"):
            await runtime.close()
    with _collecting_errors(problems, "logs"):
        PodLogFiles(None, data_dir).teardown()
    for pod_dir in await asyncio.to_thread(kubelet_paths.recorded_pods, data_dir):
        with _collecting_errors(problems, "mounts"):
            await _release_kubelet_directory(pod_dir)
    for folder in ("pods", STAGING):
        with _collecting_errors(problems, "mounts"):
            await _unmount_all(data_dir / folder)
    for driver in rules:
        with _collecting_errors(problems, "rules"):
            await driver.teardown()
    with _collecting_errors(problems, "rules"):
        await asyncio.to_thread(LimitTable(data_dir).remove)
    if network is not None:
        with _collecting_errors(problems, "network"):
            await _remove_network(network, config)
    return problems


async def drop_failing_extras(runtime: RuntimeDriver) -> list[str]:
    """Take the extra runtimes that cannot be listed out of the router, so that the others' pods are still removed.

    Return a message for each.
    """
    router = as_router(runtime)
    if router is None:
        return []
    problems = []
    for name, extra in list(router.extras.items()):
        try:
            async with asyncio.timeout(EXTRA_RUNTIME_SECONDS):
                await extra.start()
                await extra.list_pod_sandboxes()
                await extra.list_containers()
        except Exception as error:  # noqa: BLE001 - isolation: a driver may raise anything
            problems.append(f"the containers of the extra runtime {name} were not removed: {describe_error(error)}")
            router.remove(name)
        beat()
    return problems


async def starts(runtime: RuntimeDriver) -> bool:
    """Return whether a runtime can be started. One that cannot is closed."""
    problems: list[str] = []
    with _collecting_errors(problems, "start"):
        await runtime.start()
        return True
    with _collecting_errors(problems, "close"):
        await runtime.close()
    log.warning("runtime_not_started", error="; ".join(problems))
    return False


@contextmanager
def _collecting_errors(problems: list[str], part: str) -> Iterator[None]:
    try:
        yield
        beat()
    except Exception as error:  # noqa: BLE001 - isolation: whatever one driver raises, the others clean up
        problems.append(f"{part}: {describe_error(error)}")


def describe_error(error: Exception) -> str:
    """Return an error's message, with its class if it is unexpected."""
    return str(error) if isinstance(error, WindlassError) else f"{type(error).__name__}: {error}"


async def _remove_pods(runtime: RuntimeDriver, data_dir: Path) -> Sequence[str]:
    """Remove sandboxes and containers until the runtime lists none, or their number no longer falls. Return the errors.

    On a busy machine a call may time out although it takes effect, and a start may outlast the agent that began it.
    """
    errors: list[str] = []
    fewest = math.inf
    attempts = 0
    while True:
        sandboxes = await runtime.list_pod_sandboxes()
        strays = () if sandboxes else await runtime.list_containers()
        left = len(sandboxes) + len(strays)
        if not left:
            (data_dir / UNREMOVED).unlink(missing_ok=True)
            return []
        with suppress(OSError):  # a full disk must not keep containers running
            (data_dir / UNREMOVED).touch()
        if left < fewest:
            fewest = left
            attempts = 0
        if attempts == ATTEMPTS:
            return [f"sandboxes or containers that remain: {left}", *list(dict.fromkeys(errors))[:SHOWN_ERRORS]]
        attempts += 1
        errors = await _remove_each(runtime.remove_container, [container.id for container in strays])
        for ready in (True, False):  # a stopped sandbox may share its cgroup with a running one
            errors += await _remove_each(runtime.remove_pod_sandbox, [s.id for s in sandboxes if s.ready is ready])
        log.info("sandboxes_removed", count=left - len(errors), errors=errors[:SHOWN_ERRORS])


async def _remove_each(remove: Callable[[str], Awaitable[None]], ids: Sequence[str]) -> list[str]:
    slots = asyncio.Semaphore(REMOVALS)
    errors: list[str] = []

    async def remove_one(identifier: str) -> None:
        async with slots:
            with _collecting_errors(errors, "runtime"):
                await remove(identifier)

    await every(*map(remove_one, ids))
    return errors


async def _remove_network(network: NetworkDriver, config: NodeNetworkConfig) -> None:
    try:
        if config.pod_cidrs and await _is_set_up(network, config):
            await network.gc([])
        await network.teardown()
    except NetworkInUseError as error:
        log.info("no_network_to_remove", reason=str(error))


async def _is_set_up(network: NetworkDriver, config: NodeNetworkConfig) -> bool:
    """Set the driver up, so that it knows what to remove. An error that stopped the node must not stop the cleanup."""
    try:
        await network.setup(config)
    except NetworkInUseError:
        raise
    except Exception as error:  # noqa: BLE001 - isolation: a driver may raise anything
        log.info("network_not_set_up", reason=describe_error(error))
        return False
    return True


async def release_volumes(data_dir: Path, drivers: Mapping[str, NodeVolumeDriver]) -> Sequence[str]:
    """Unstage the volumes of this node's pods, after their mounts were removed. Return the errors."""
    uses = VolumeUses(data_dir, drivers)
    problems: list[str] = []
    for uid in await asyncio.to_thread(uses.pods):
        with _collecting_errors(problems, "volumes"):
            await uses.end(uid)
    for broker in (driver for driver in drivers.values() if isinstance(driver, VolumeBroker)):
        with _collecting_errors(problems, "volumes"):
            await call_driver(broker.teardown(), MOUNT_SECONDS)
    return problems
