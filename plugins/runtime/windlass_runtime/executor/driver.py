"""The process runtime, with an executor's commands in place of its own last steps. `process/external.py` runs them."""

import asyncio
import os
import socket
import subprocess
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

from windlass import NodeContext, RuntimeDriverError
from windlass.logs import get_logger
from windlass.plugin.hostfs import trees
from windlass.plugin.hostfs.privileges import Ability, lacking, remedy
from windlass.plugin.interfaces.runtime import ContainerStatus, RuntimeDriver, RuntimeStatus
from windlass.plugin.interfaces.runtime_features import Restriction, RuntimeFeatures
from windlass_runtime import pod_cgroups
from windlass_runtime.executor.describe import container_of, process_of
from windlass_runtime.executor.interface import Executor, Launch, Process
from windlass_runtime.linux import cgroups, seccomp
from windlass_runtime.process import execs, shim
from windlass_runtime.process.commands import Commands
from windlass_runtime.process.driver import ProcessDriver, driver_options
from windlass_runtime.process.files import read_json
from windlass_runtime.process.images.store import LocalImage
from windlass_runtime.process.records import LOST_REASON
from windlass_runtime.process.translate import FAILED, Record

ALWAYS_ENFORCED = frozenset(
    {
        Restriction.CPU_LIMIT,
        Restriction.MEMORY_LIMIT,
        Restriction.PIDS_LIMIT,
        Restriction.READONLY_MOUNTS,
    }
)
SIGNAL_SECONDS = 10.0
log = get_logger(__name__)


def build_runtime(executor: Executor, context: NodeContext) -> RuntimeDriver:
    """Return a runtime that starts its containers with an executor. It needs the privileges of a node.

    It keeps its images and records in `context.state_dir`. If the plugin's section has settings of the runtime
    `process`, such as `log_max_bytes`, they apply.
    """
    return ExecutorDriver(executor, context)


class ExecutorDriver(ProcessDriver):
    """Overrides the steps in which an executor takes part."""

    def __init__(self, executor: Executor, context: NodeContext) -> None:
        # runc rejects a root file system whose path is relative or has a symlink.
        super().__init__(context.state_dir.resolve(), **driver_options(context, isolated=True))
        self._executor = executor
        self._commands = Commands(self._launcher, self._records, self._clock, self._exec_launch)

    async def start(self) -> None:
        """Check the privileges, and adopt what an earlier agent left running."""
        if missing := lacking(Ability.CONTAINERS):
            raise RuntimeDriverError(f"the runtime {self._executor.name} needs {missing}: {remedy()}")
        await super().start()

    async def status(self) -> RuntimeStatus:
        """Return the status, with the executor's name and the result of its check."""
        status = replace(await super().status(), name=self._executor.name, version=self._executor.version)
        try:
            await asyncio.to_thread(self._executor.check)
        except Exception as error:  # noqa: BLE001 - isolation: an executor may raise anything
            return replace(status, ready=False, message=str(self._failure(error, FAILED)))
        return status

    def check_programs(self) -> None:
        """Run the executor's check, for `windlass plugins check`. The driver need not be started."""
        self._executor.check()

    async def runtime_features(self) -> Mapping[str, RuntimeFeatures]:
        """Return the features that do not depend on how a process is started, and what the executor enforces."""
        features = replace(
            (await super().runtime_features())[""],
            user_namespaces=False,
            cdi=False,
            cdi_tmpfs=False,
            ulimits=False,
            kept_layers=False,  # an executor may put its own layer on top, as gVisor does
            strict_groups=Restriction.USER in self._executor.enforces,
            enforces=ALWAYS_ENFORCED.union(self._executor.enforces),
        )
        return {"": features}

    async def _store_container(self, directory: Path, record: Record, image: LocalImage, /) -> None:
        """Add the start command to the record."""
        try:
            record = await asyncio.to_thread(self._with_launch, directory, record, image)
        except Exception as error:
            await asyncio.to_thread(trees.remove, str(directory))  # without a record, nothing else would remove it
            raise self._failure(error, FAILED) from error
        await super()._store_container(directory, record, image)

    def _with_launch(self, directory: Path, record: Record, image: LocalImage) -> Record:
        sandbox = shim.load(self._records.sandbox_dir(record["sandbox_id"]))
        own_hostname = "" if sandbox["host_network"] else sandbox["hostname"]
        profile = seccomp.UNCONFINED if record["privileged"] else record["seccomp_profile"]
        record = {
            **record,
            "hostname": own_hostname or socket.gethostname(),
            "oci_seccomp": seccomp.oci_profile(profile, frozenset(record["capabilities"])),
            "user_layers": [str(self._images.layer_with(image, name) or "") for name in ("passwd", "group")],
        }
        container = container_of(record, directory)
        directory.mkdir(mode=0o700, exist_ok=True)
        container.directory.mkdir(exist_ok=True)
        process = process_of(record, record["argv"], _process_directory(directory), terminal=record["tty"])
        self._check_user(process)
        return {**record, "launch": _launch_record(self._executor.start(container, process), process)}

    def _exec_launch(self, found: ContainerStatus, command: Sequence[str], user: str, *, tty: bool) -> Record:
        """Return the executor's command for an exec. Blocking. Raises RuntimeDriverError."""
        directory = self._records.container_dir(found.id)
        scratch = None
        try:
            scratch = _process_directory(directory)
            record = execs.for_user(shim.load(directory), user)
            process = process_of(record, command, scratch, terminal=tty)
            self._check_user(process)
            return _launch_record(self._executor.exec(container_of(record, directory, found.pid), process), process)
        except Exception as error:
            if scratch is not None:
                trees.remove(str(scratch))
            raise self._failure(error, "ExecFailed") from error

    def _check_user(self, process: Process) -> None:
        """Raise RuntimeDriverError if another user's process would run as root, as the executor's commands do."""
        if process.uid != 0 and Restriction.USER not in self._executor.enforces:
            raise RuntimeDriverError(
                f"the runtime {self._executor.name} cannot change the user, and would run this process as root "
                f"instead of user {process.uid}; use another runtime"
            )

    def _failure(self, error: Exception, reason: str) -> RuntimeDriverError:
        """Return the error for users. A bug in the executor is also logged with its traceback."""
        if isinstance(error, RuntimeDriverError | OSError):
            return RuntimeDriverError(str(error), reason=reason)
        log.error("executor_crashed", runtime=self._executor.name, exc_info=error)
        message = f"the runtime {self._executor.name} raised {type(error).__name__}: {error}"
        return RuntimeDriverError(message, reason=reason)

    async def _send_stop_signal(self, found: ContainerStatus, number: int) -> None:
        """Signal through the executor. If that fails, the container must still get its chance to stop gracefully."""
        try:
            if await asyncio.to_thread(self._run_signal_command, found, number):
                return
        except Exception as error:  # noqa: BLE001 - isolation: an executor may raise anything
            log.warning("stop_signal_failed", container=found.id, error=str(error), effect="it is sent directly")
        await super()._send_stop_signal(found, number)

    def _run_signal_command(self, found: ContainerStatus, number: int) -> bool:
        """Run the executor's command, and return whether it has one."""
        directory = self._records.container_dir(found.id)
        command = self._executor.signal(container_of(shim.load(directory), directory, found.pid), number)
        if command is None:
            return False
        done = subprocess.run(command, capture_output=True, timeout=SIGNAL_SECONDS, check=False)  # noqa: S603
        if done.returncode:
            raise OSError(f"{command[0]} exited with {done.returncode}: {done.stderr.decode(errors='replace')}")
        return True

    async def container_status(self, container_id: str) -> ContainerStatus | None:
        """Describe the container."""
        found = await super().container_status(container_id)
        await self._kill_lost([found] if found else [])
        return found

    async def list_containers(self, sandbox_id: str = "") -> Sequence[ContainerStatus]:
        """List containers."""
        containers = await super().list_containers(sandbox_id)
        await self._kill_lost(containers)
        return containers

    async def _kill_lost(self, containers: Sequence[ContainerStatus]) -> None:
        """Kill the containers whose shim has died. They count as exited, and would run beside their replacements."""
        for container in containers:
            record = self._records.summary(container.id) if container.reason == LOST_REASON else None
            if record is not None:
                await asyncio.to_thread(shim.kill_leftovers, record)

    async def remove_container(self, container_id: str) -> None:
        """Remove a container, also from the cgroup hierarchies that only an OCI runtime uses."""
        record = read_json(self._records.container_dir(container_id) / "config.json")
        await super().remove_container(container_id)
        if record is not None:
            await asyncio.to_thread(_remove_cgroup, record["cgroup"])


def _remove_cgroup(group: str) -> None:
    pod_cgroups.remove(group)
    if group.rpartition("/")[0] == cgroups.PARENT:  # a pod's cgroup must stay, with its limits
        cgroups.prune(group)


def _process_directory(container_directory: Path) -> Path:
    return Path(tempfile.mkdtemp(prefix="process-", dir=container_directory))


def _launch_record(launch: Launch, process: Process) -> dict[str, Any]:
    """Check a launch, and return it for `process/external.py`. Raises RuntimeDriverError."""
    if isinstance(launch.command, str) or not launch.command:
        raise RuntimeDriverError("the executor's Launch needs a command, as a list of arguments")
    if launch.pid_file and process.terminal and not launch.console_socket:
        raise RuntimeDriverError("this runtime has no terminals: the executor's Launch has no console_socket")
    command = [os.fspath(argument) for argument in launch.command]
    return {**asdict(launch), "command": command, "directory": str(process.directory), "uid": process.uid}
