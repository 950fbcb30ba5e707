"""Runs the tasks that the manager has assigned to this node.

The worker has no watch. The manager annotates a task's pod after it has assigned the task, and the worker then lists
its tasks. It learns that a task was cancelled when the task's status is rejected.
"""

import asyncio
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from windlass import ApiError, Obj, WindlassError
from windlass.aio import first
from windlass.logs import get_logger
from windlass.objects import annotations_of
from windlass.plugin.node_workers import WorkerNode
from windlass_backups.names import BACKUPS, ON_NODE, RESTORES, TASK, Phase, phase_of
from windlass_backups.node.backup import Backups
from windlass_backups.node.commands import Commands
from windlass_backups.node.restore import restore
from windlass_backups.node.task import RETRY_SECONDS, Task, TaskError, WithdrawnError
from windlass_backups.restic.errors import ResticError
from windlass_backups.restic.locations import PASSWORD
from windlass_hostlib.copying.mirror import remove_mirrors

# Of each kind, so that no restore waits for backups.
MAX_CONCURRENT = 2
INTERRUPTED = "the host agent stopped before this had finished. Its log may say why"
log = get_logger(__name__)


class Worker:
    """One period of work, from the first task until none is left.

    `key_hints` outlasts it, and has the ID of the nodes' key by a repository's URL and password.
    """

    def __init__(self, node: WorkerNode, state_dir: Path, key_hints: dict[tuple[str, str], str]) -> None:
        self._node = node
        self._key_hints = key_hints
        self._cache = state_dir / "cache"
        self._mirrors = state_dir / "mirrors"
        self._commands = Commands(node, state_dir / "commands")
        self._backups = Backups(self._commands, self._mirrors, state_dir / "baselines")
        self._slots = {resource: asyncio.Semaphore(MAX_CONCURRENT) for resource in (BACKUPS, RESTORES)}
        self._seen: set[str] = set()
        self._running: set[Task] = set()
        self._is_idle = asyncio.Event()

    async def run(self) -> None:
        """Clean up after an earlier agent, then run tasks until there are none."""
        await self._commands.run_owed()
        await remove_mirrors(self._mirrors)
        async with asyncio.TaskGroup() as group:
            announced = None
            while True:
                for task in self._running:
                    task.notify_pods_changed()
                if announced != self._announcements():
                    announced = self._announcements()
                    for task in await self._new_tasks():
                        self._is_idle.clear()
                        self._running.add(task)
                        group.create_task(self._run_task(task))
                elif self._running:
                    await first(self._node.pods_changed(), self._is_idle.wait())
                else:
                    return

    def _announcements(self) -> set[tuple[str, str]]:
        """Return the UIDs of each annotated pod and of its task. A change means that there may be a new task."""
        pods = (pod for pod in self._node.pods() if TASK in annotations_of(pod))
        return {(pod["metadata"]["uid"], annotations_of(pod)[TASK]) for pod in pods}

    async def _new_tasks(self) -> list[Task]:
        while True:
            try:
                tasks = await self._list_tasks()
            except ApiError as error:  # raising would cancel the tasks that run
                log.warning("volume_tasks_not_listed", error=str(error))
                await self._node.clock.sleep(RETRY_SECONDS)
            else:
                new = [task for task in tasks if task.uid not in self._seen]
                self._seen = {task.uid for task in (*tasks, *self._running)}
                return new

    async def _list_tasks(self) -> list[Task]:
        tasks: list[Task] = []
        for resource in (RESTORES, BACKUPS):
            listed = await self._node.client.list(resource, field_selector=f"status.node={self._node.name}")
            tasks.extend(Task(self._node, resource, obj) for obj in listed["items"] if phase_of(obj) in ON_NODE)
        return tasks

    async def _run_task(self, task: Task) -> None:
        try:
            # Only a worker sets this phase, so an earlier one has started the task and left it unfinished.
            if phase_of(task.obj) == Phase.RUNNING:
                await task.fail("AgentRestarted", INTERRUPTED)
                return
            work = asyncio.ensure_future(self._work(task))
            await first(work, task.watch_pod(), task.keep_reporting())
            await task.finish(Phase.SUCCEEDED, work.result())
        except WithdrawnError as error:
            log.info("volume_task_withdrawn", task=task.name, cause=str(error))
        except (TaskError, ResticError) as error:
            await task.fail(error.reason, str(error))
        except (WindlassError, OSError) as error:
            await task.fail("CopyFailed", str(error))
        except Exception as error:  # it must not cancel the other tasks
            log.exception("volume_task_crashed", task=task.name)
            await task.fail("InternalError", repr(error))
        finally:
            self._running.remove(task)
            if not self._running:
                self._is_idle.set()

    async def _work(self, task: Task) -> Obj:
        slots = self._slots[task.resource]
        if slots.locked():
            await task.report({"reason": "Queued", "message": f"node {self._node.name} runs {MAX_CONCURRENT} others"})
        async with slots:
            await task.report({"phase": Phase.RUNNING, "reason": None, "message": None})
            repository = await task.open_repository(self._cache)
            login = (repository.url, repository.secret.get(PASSWORD, ""))
            repository = replace(repository, key_hint=self._key_hints.get(login, ""))
            if task.resource == RESTORES:
                return await restore(task, repository, self._mirrors)
            result = await self._backups.back_up(task, repository)
            if not repository.key_hint:  # listing the keys takes a lock, which a restore must not need
                with suppress(ResticError):  # the backup is stored, and the next one only takes longer
                    self._key_hints[login] = await repository.current_key()
            return result
