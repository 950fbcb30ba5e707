"""The pods of the workers. Each has its own Job: a shared one would double its delay after every killed pod."""

import asyncio
import logging
import sys
import time
from collections.abc import AsyncIterator, Callable
from concurrent.futures import Executor
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import click

from windlass import ApiError, NotFoundError, Obj, Resource, WindlassError
from windlass.apis.resources import EVENTS, JOBS, PODS
from windlass.client import Client
from windlass.commands import connection_of
from windlass.objects import get_condition, is_being_deleted, is_terminal
from windlass_cli.public import Channels, open_channels
from windlass_images.public import Program
from windlass_run import manifests, names, states
from windlass_run.executor.link import BOOTSTRAP, KEEPER, PYTHON, Link, WorkerLostError, worker_source
from windlass_run.options import Options
from windlass_run.programs import APP, package
from windlass_run.submission import submit

FATAL_WAITING_REASONS = ("ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "CreateContainerConfigError")
EXPLANATION_SECONDS = 3
HEARTBEAT_FILE = "/dev/shm/.windlass-heartbeat"  # noqa: S108 - the pod's own
report = logging.getLogger("windlass_run").warning


@dataclass(eq=False)
class Host:
    """The place of one worker: a Job, which is replaced when its pod has ended."""

    client: Client
    namespace: str
    new_job: Callable[[], Obj]
    source: bytes
    start_seconds: float
    grace_seconds: float
    reported: set[str]  # shared, so that an Executor reports only once that it waits
    name: str = ""
    has_job: bool = False

    @asynccontextmanager
    async def connect(self, printer: Executor) -> AsyncIterator[Link]:
        """Start a worker. Raises WorkerLostError if its pod has ended, and WindlassError if it cannot start."""
        began = admitted = time.monotonic()
        async with AsyncExitStack() as stack:
            while True:
                try:
                    if not self.has_job:
                        self.name = (await submit(self.client, [self.new_job()]))["metadata"]["name"]
                        self.has_job = True
                    job, pod = await self._read()
                    if states.is_running(pod):
                        channels = await stack.enter_async_context(self._exec_bootstrap(pod))
                        break
                    if _waits_in_queue(job):  # that time does not count against `start_timeout`
                        admitted = time.monotonic()
                    reason = states.waiting_reason(job, [pod] if pod else [])
                    warnings = f"involvedObject.uid={(pod or job)['metadata']['uid']},type=Warning"
                    reason = reason or (await self._last(EVENTS, field_selector=warnings)).get("message", "")
                except ApiError as error:
                    # Retrying cannot fix missing permissions, or a Job that the API server rejects.
                    if error.code in (401, 403) or (error.code < 429 and not self.has_job):
                        raise
                    reason = str(error)
                if reason.startswith(FATAL_WAITING_REASONS) or time.monotonic() - admitted > self.start_seconds:
                    raise WindlassError(reason or f"the pod of {self.name} did not start within `start_timeout`")
                if reason and time.monotonic() - began > 1 and not self.reported:
                    self.reported.add(reason)
                    report(f"a worker is waiting: {reason}")
                await asyncio.sleep(min(0.05 + (time.monotonic() - began) / 10, 5))
            await channels.send(0, self.source)
            yield Link(channels, printer, self.grace_seconds)

    def _exec_bootstrap(self, pod: Obj) -> AbstractAsyncContextManager[Channels]:
        python = pod["spec"]["containers"][0]["command"][0]
        params = [("container", names.CONTAINER)]
        params += [("command", word) for word in (python, "-c", BOOTSTRAP)]
        params += [(stream, "true") for stream in ("stdin", "stdout", "stderr")]
        path = f"/api/v1/namespaces/{self.namespace}/pods/{pod['metadata']['name']}/exec"
        return open_channels(self.client, path, params)

    async def explain(self, reason: str) -> str:
        """Return why a worker was lost. Its pod may report a better reason than its stream did, a moment later."""
        try:
            with suppress(ApiError, TimeoutError):
                async with asyncio.timeout(EXPLANATION_SECONDS):
                    while self.has_job and "exited with" not in reason and await self._read():  # noqa: ASYNC110
                        await asyncio.sleep(0.2)
        except WorkerLostError as error:
            return str(error)
        return reason

    async def release(self) -> None:
        """Delete the Job. If that fails, its pod ends after the grace period."""
        try:
            if self.has_job:
                deletion = self.client.delete(JOBS, self.name, self.namespace, propagation_policy="Background")
                await asyncio.wait_for(deletion, 10)
        except (ApiError, TimeoutError) as error:
            if not isinstance(error, NotFoundError):
                report(
                    f"cannot delete the Job {self.name}, which ends after `grace_period`: {str(error) or 'timed out'}"
                )
        self.has_job = False

    async def _read(self) -> tuple[Obj, Obj]:
        """Return the Job and its pod, or {} before it has one. Raises WorkerLostError if either has ended."""
        job = await self._last(JOBS, label_selector=f"{names.LABEL}={self.name}")
        pod = await self._last(PODS, label_selector=f"{names.LABEL}={self.name}")
        reason = "its Job was cancelled"
        if pod and (is_terminal(pod) or is_being_deleted(pod)):
            outcome = states.outcome(pod)
            reason = f"its pod {outcome}" if outcome.code or outcome.reason else "this client was silent for too long"
        elif job and not states.is_finished(job):
            return job, pod
        await self.release()
        raise WorkerLostError(reason)

    async def _last(self, resource: Resource, **selectors: Any) -> Obj:
        items: list[Obj] = (await self.client.list(resource, self.namespace, **selectors))["items"]
        return items[-1] if items else {}


def _waits_in_queue(job: Obj) -> bool:
    condition = get_condition(job, "Admitted") or {}
    reason: str = condition.get("reason", "")
    return reason.startswith("WaitingFor")


def _find_program(*, has_image: bool) -> tuple[Program, list[str]]:
    """Return the project, or else the main script, and the places in its image that correspond to `sys.path`."""
    main = sys.modules["__main__"]
    is_script = getattr(main, "__file__", "").endswith(".py") and not main.__spec__ and not has_image
    found = Program.of_command(Path.cwd(), [str(main.__file__)]) if is_script else Program.of_project(Path.cwd())
    resolved = (Path(entry).resolve() for entry in sys.path)
    paths = (path for path in resolved if path.is_relative_to(found.home))
    return found, [*(f"{APP}/{path.relative_to(found.home)}" for path in paths), "."]


@asynccontextmanager
async def opened_hosts(count: int, settings: dict[str, Any]) -> AsyncIterator[list[Host]]:
    """Build the image, and yield the hosts. Afterwards, delete their Jobs."""
    context = click.Context(click.Command("executor"))
    file = settings.pop("kubeconfig", None)
    context.params = {"kubeconfig": file and Path(file), "context": settings.pop("context", "")}
    connection = connection_of(context)
    namespace = settings.pop("namespace", "") or connection.kubeconfig.namespace or "default"
    start = settings.pop("start_timeout", 600)
    grace = max(settings.pop("grace_period", 120), 1)
    options = replace(Options.read(Path.cwd(), settings, connection), output="", notify="never")
    program, paths = _find_program(has_image=bool(options.image))
    source = worker_source(HEARTBEAT_FILE, grace, paths)
    reported = set[str]()
    async with AsyncExitStack() as stack:
        client = Client(connection.kubeconfig.transport())
        stack.push_async_callback(client.close)
        built = await package(client, namespace, program, options, report, PYTHON)
        command = ["python" if built.directory else "python3", "-c", KEEPER, HEARTBEAT_FILE, str(grace)]

        def new_job() -> Obj:
            job = manifests.job(manifests.new_name(f"{program.home.name}-worker"), namespace, built, command, options)
            job["metadata"]["annotations"][names.COMMAND] = "a worker of an Executor"
            return job

        hosts = [Host(client, namespace, new_job, source, start, grace, reported) for _ in range(count)]
        stack.push_async_callback(lambda: asyncio.gather(*(host.release() for host in hosts)))
        yield hosts
