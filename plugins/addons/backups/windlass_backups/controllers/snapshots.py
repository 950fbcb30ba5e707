"""Takes the VolumeSnapshot of a backup, between the commands of the claim's pods."""

import asyncio
from collections.abc import Sequence

from windlass import ApiError, Obj
from windlass.aio import every, within
from windlass.apis.resources import VOLUMESNAPSHOTS
from windlass.client import HttpTransport, exec_in_pod
from windlass.logs import get_logger
from windlass_backups.controllers import temporaries
from windlass_backups.controllers.cluster import Cluster, status_of
from windlass_backups.controllers.obstacles import FailedError
from windlass_backups.names import temporary_name
from windlass_backups.pod_commands import TIMEOUT_SECONDS, PodCommands, commands_of, hidden_output

CUT_SECONDS = 60.0
"""How long an application waits for the snapshot between its two commands."""
log = get_logger(__name__)

Commands = Sequence[tuple[Obj, PodCommands]]


def commands_among(pods: Sequence[Obj], claim_name: str) -> Commands:
    """Return the pods that have commands, with those. Raises FailedError."""
    found = []
    for pod in pods:
        try:
            commands = commands_of(pod, claim_name)
        except ValueError as error:
            raise FailedError("CommandFailed", str(error)) from error
        if commands:
            found.append((pod, commands))
    return found


async def take(cluster: Cluster, backup: Obj, class_name: str, commands: Commands) -> str:
    """Create the snapshot, and return a time before it. Raises FailedError."""
    spec = {"volumeSnapshotClassName": class_name, "source": {"persistentVolumeClaimName": backup["spec"]["claimName"]}}
    try:
        await every(*(_run(cluster, pod, found.container, found.before) for pod, found in commands))
        point_in_time = cluster.now()
        await temporaries.create(cluster, backup, VOLUMESNAPSHOTS, {"spec": spec})
        if commands:
            await within(cluster.clock, CUT_SECONDS, _wait_until_cut(cluster, backup))
    except TimeoutError as error:
        raise FailedError("SnapshotFailed", f"the driver took no snapshot within {CUT_SECONDS:.0f} s") from error
    finally:
        await run_after(cluster, commands)
    return point_in_time


async def run_after(cluster: Cluster, commands: Commands) -> None:
    """Run the second command of every pod, even if one fails. Raises FailedError."""
    await every(*(_run(cluster, pod, found.container, found.after) for pod, found in commands))


async def _wait_until_cut(cluster: Cluster, backup: Obj) -> None:
    """Wait for the snapshot's point in time. A driver may need much longer to make it ready."""
    is_cut = asyncio.Event()

    def check(*_: object) -> None:
        snapshot = cluster.snapshots.get(backup["metadata"]["namespace"], temporary_name(backup))
        status = status_of(snapshot or {})
        if status.get("creationTime") or status.get("readyToUse"):
            is_cut.set()

    stop = cluster.snapshots.on_event(check)
    try:
        check()
        await is_cut.wait()
    finally:
        stop()


async def _run(cluster: Cluster, pod: Obj, container: str, command: Sequence[str]) -> None:
    if not command:
        return
    try:
        problem = await within(cluster.clock, TIMEOUT_SECONDS, execute(cluster, pod, container, command))
    except (ApiError, TimeoutError) as error:
        problem = str(error)
    if problem:
        raise FailedError("CommandFailed", f"a backup command of pod {pod['metadata']['name']} failed: {problem}")


async def execute(cluster: Cluster, pod: Obj, container: str, command: Sequence[str]) -> str:
    """Run a command in a container, and return why it failed, or ''. Raises ApiError."""
    if not isinstance(cluster.client.transport, HttpTransport):
        return "this manager cannot open a WebSocket"
    result, errors = await exec_in_pod(cluster.client, pod, container, command)
    if not result:
        return "the connection closed before the command had finished"
    if result.get("status") == "Success":
        return ""
    name = f"{pod['metadata']['namespace']}/{pod['metadata']['name']}"
    log.warning("backup_command_failed", pod=name, output=repr(errors))
    return f"{result.get('message')}. {hidden_output('the manager')}"
