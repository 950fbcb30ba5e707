"""What `run` and `runs attach` do with a submitted run: show its output, fetch its files, and return its exit code."""

import asyncio
import json
import sys
from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from windlass import ApiError, Obj, WindlassError
from windlass.apis.resources import JOBS, PODS
from windlass.client import Client
from windlass.commands import Scope, echo_styled, is_interactive
from windlass.objects import annotations_of, is_being_deleted
from windlass_cli.public import LogReader, run_in_container
from windlass_run import names, output, results, retention, states
from windlass_run.arrays import trial_number
from windlass_run.extraction import Extraction
from windlass_run.programs import Report
from windlass_run.submission import cancel
from windlass_run.watching import Watcher
from windlass_run.workdir.places import counted_files, shown

LISTED_FILES = 20
SHELL_EXIT_SECONDS = 10
"""A shell that still runs this long after its terminal has closed was only disconnected."""


def report(message: str) -> None:
    """Print Windlass's own lines. Standard output has only the program's."""
    for line in message.splitlines():
        label, colon, rest = line.partition(":")
        if label in ("warning", "hint"):
            echo_styled((label + colon, "yellow"), rest, err=True)
        else:
            echo_styled((line, "dim"), err=True)


def report_problems(message: str) -> None:
    """Print only warnings and hints."""
    if message.startswith(("warning:", "hint:")):
        report(message)


class Session:
    """One user's view of a run. `directory` overrides the output directory that was recorded at its submission."""

    def __init__(self, scope: Scope, job: Obj, directory: Path | None = None, reporter: Report = report) -> None:
        self._report = reporter
        self._was_seen_running = False
        self._scope = scope
        self._job = job
        self._directory = directory
        self._name: str = job["metadata"]["name"]
        self._pods: dict[str, Obj] = {}

    @property
    def is_shell(self) -> bool:
        """Whether the run has a terminal."""
        return bool(self._job["spec"]["template"]["spec"]["containers"][0].get("tty"))

    def command(self, verb: str) -> str:
        """Return the command line that applies a subcommand of `windlass runs` to this run."""
        is_default = self._scope.namespace == (self._scope.connection.kubeconfig.namespace or "default")
        return f"windlass runs {verb} {self._name}" + ("" if is_default else f" -n {self._scope.namespace}")

    @cached_property
    def _logs(self) -> LogReader:
        has_prefix = states.is_array(self._job) or states.size_of(self._job) > 1

        def prefixes(pod: Obj) -> dict[str, str]:
            return {names.CONTAINER: f"[{trial_number(self._job, states.index_of(pod))}] " if has_prefix else ""}

        return LogReader(self._scope, f"{names.LABEL}={self._name}", prefixes, {}, redraws=True)

    def print_earlier_output(self) -> None:
        """Print what the run has written so far, also in pods that were deleted."""
        self._find_pods()
        if not self.is_shell:
            self._logs.print(list(self._pods.values()))

    def _find_pods(self) -> None:
        pods = {pod["metadata"]["uid"]: pod for pod in reversed(self._logs.recorded())}
        for pod in self._scope.items(PODS, f"{names.LABEL}={self._name}"):
            pods[pod["metadata"]["uid"]] = pods.get(pod["metadata"]["uid"], {}) | pod
        self._pods = pods

    async def follow(self, client: Client, *, cancels: bool) -> None:
        """Print the output until the run has finished or its shell is ready. With `cancels`, Ctrl-C cancels it."""
        watcher = Watcher(client, self._job, self._report)
        async with asyncio.TaskGroup() as tasks:
            following = tasks.create_task(self._follow(client, watcher, cancels=cancels))
            try:
                await asyncio.shield(following)
            except asyncio.CancelledError:
                if not cancels or following.done():
                    raise
                task = asyncio.current_task()
                if task:
                    task.uncancel()
                report(f"cancelling {self._name}; press Ctrl-C again not to wait for it")
                await cancel(client, self._job)
        self._job = watcher.job
        self._pods = _in_order(self._pods, watcher.pods)
        self._was_seen_running = watcher.may_have_run

    async def _follow(self, client: Client, watcher: Watcher, *, cancels: bool) -> None:  # noqa: ARG002 - overridden
        if self.is_shell:
            await watcher.until(lambda: any(map(_is_attachable, watcher.pods.values())))
        elif states.is_finished(self._job) and self._pods:  # all lines are printed, and a node may be off
            await watcher.until()
        else:
            await self._logs.follow(client, (), watcher.until)

    def finish(self) -> int:
        """Use the shell if there is one, report the result, fetch the output, and return the exit code."""
        if self.is_shell and states.is_finished(self._job):  # it has ended before it could be attached to
            self._logs.print(list(self._pods.values()))
        while not states.is_finished(self._job):
            self._use_shell()
        result = results.result_of(self._job, list(self._pods.values()))
        return self._conclude(result)

    def _conclude(self, result: results.Result) -> int:
        self._report_result(result)
        if names.OUTPUT in annotations_of(self._job):
            self.fetch()
        return result.code

    def _report_result(self, result: results.Result) -> None:
        """Report it in spite of `--quiet`, unless the exit code says everything."""
        is_obvious = not result.code or result.summary.startswith(f"exited with {result.code}")
        text = "\n".join([f"{self._name} {result.summary}", *(f"  {line}" for line in result.details)])
        if is_obvious:
            self._report(text)
        else:
            report(text)

    def _use_shell(self) -> None:
        pod = next(filter(_is_attachable, self._pods.values()))
        if not is_interactive():
            raise WindlassError(f"{self._name} is a shell, which needs a terminal")
        report("if no prompt appears, press Enter")
        with suppress(WindlassError):  # the pod shows whether the shell has ended
            run_in_container(self._scope, pod, names.CONTAINER, (), stdin=sys.stdin.fileno(), terminal=True)

        async def await_end(client: Client) -> None:
            watcher = Watcher(client, self._job, lambda _: None)
            try:
                await asyncio.wait_for(watcher.until(), SHELL_EXIT_SECONDS)
            except TimeoutError:
                ways = f"`{self.command('attach')}` returns to it, and `{self.command('cancel')}` ends it"
                raise WindlassError(f"the connection to the shell was lost; {ways}") from None
            self._job = watcher.job
            self._pods = _in_order(self._pods, watcher.pods)

        self._scope.run_light(await_end)

    def fetch(self) -> None:
        """Copy the output to this machine. Raises WindlassError."""
        remembered = output.remembered_directory(self._job)
        directory = self._directory or remembered or Path(Path(self._name).name)
        files = Extraction(directory, Path(Path(self._name).name))
        try:
            output.fetch(self._scope, self._job, files, self._report)
        except WindlassError as error:
            raise self._explained(error) from error
        finally:
            if files.moved:
                report(f"warning: the files that were replaced are now {shown(*files.moved)}")
        for text in dict.fromkeys(files.skipped):
            report(f"warning: left out of the output: {text}")
        total = sum(files.sizes.values())
        size = f" ({total / 1e6:.0f} MB)" if total > 1e6 else ""
        if files.sizes:
            self._report(f"fetched {counted_files(len(files.sizes))} into {shown(directory)}{size}")
        else:
            report(f"warning: the run has written no files to {shown(directory)}")
        if remembered and states.is_finished(self._job) and not files.skipped:
            self._mark_fetched([directory / name for name in files.sizes])

    def _explained(self, error: WindlassError) -> WindlassError:
        expiry = retention.expiry_of(self._job)
        until = f" until {expiry:%Y-%m-%d %H:%M}" if expiry else ""
        return WindlassError(f"{error}. The files stay in the cluster{until}; try `{self.command('fetch')}`")

    def _mark_fetched(self, paths: Sequence[Path]) -> None:
        fetched = {"count": len(paths), "names": [shown(path) for path in paths[:LISTED_FILES]]}
        patch: Obj = {"metadata": {"annotations": {}}}
        if retention.has_default_period(self._job):
            patch = retention.expiring_patch()
        patch["metadata"]["annotations"][names.FETCHED] = json.dumps(fetched)
        with suppress(ApiError):
            self._scope.run_light(lambda client: client.patch(JOBS, self._name, patch, self._scope.namespace))


def _is_attachable(pod: Obj) -> bool:
    return states.is_running(pod) and not is_being_deleted(pod)


def _in_order(earlier: dict[str, Obj], later: dict[str, Obj]) -> dict[str, Obj]:
    return {uid: pod for uid, pod in earlier.items() if uid not in later} | later
