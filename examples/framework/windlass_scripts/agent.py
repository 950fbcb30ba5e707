"""`windlass worker`: the agent that executes one Worker's Runs."""

import os
import signal
from asyncio import Task, TaskGroup, create_subprocess_shell
from contextlib import suppress
from subprocess import DEVNULL, PIPE, STDOUT

import click

from windlass import ApiError, Obj
from windlass.aio import first, stop_signal
from windlass.client import Client, InformerFactory, KeyedLoop, own_key
from windlass.clock import SystemClock, rfc3339
from windlass.commands import plugin_options
from windlass_scripts import HEARTBEAT_SECONDS, RUNS, WORKERS, is_finished, set_status

OUTPUT_BYTES = 16 * 1024


async def execute(command: str) -> Obj:
    """Run a command and return the Run's final status. A cancellation kills its process group."""
    pipes = {"stdin": DEVNULL, "stdout": PIPE, "stderr": STDOUT}
    try:
        shell = await create_subprocess_shell(command, start_new_session=True, **pipes)
    except (OSError, ValueError) as error:
        return {"phase": "Failed", "output": f"cannot start the command: {error}"}
    output = b""
    try:
        while chunk := await shell.stdout.read(OUTPUT_BYTES):
            output = (output + chunk)[-OUTPUT_BYTES:]
        code = await shell.wait()
    finally:
        with suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)
    return {"phase": "Failed" if code else "Succeeded", "exitCode": code, "output": output.decode(errors="replace")}


class Agent:
    """Marks a Run as Running before it starts the command, so that no restart or reassignment can repeat it."""

    def __init__(self, client: Client, name: str, slots: int) -> None:
        self.client = client
        self.clock = SystemClock()
        self.name = name
        self.slots = slots
        self.informers = InformerFactory(client, self.clock)
        self.runs = self.informers.informer(RUNS, field_selector=f"spec.worker={name}")
        self.loop = KeyedLoop("agent", self.clock)
        self.loop.feed(self.runs, own_key)
        self.tasks = TaskGroup()
        self.executions: dict[str, Task[Obj]] = {}

    async def run(self) -> None:
        async with self.tasks:
            self.tasks.create_task(self.informers.run())
            self.tasks.create_task(self.loop.run(self.reconcile))
            while True:
                with suppress(ApiError):  # commands outlast an outage, which the informer logs
                    await self.heartbeat()
                await self.clock.sleep(HEARTBEAT_SECONDS)

    async def heartbeat(self) -> None:
        spec = {"slots": self.slots, "heartbeatTime": rfc3339(self.clock.now())}
        worker = {"apiVersion": WORKERS.api_version, "kind": "Worker", "metadata": {"name": self.name}, "spec": spec}
        await self.client.apply(WORKERS, worker, field_manager="agent")

    async def reconcile(self, name: str) -> None:
        run = self.runs.get("", name)
        if run is None or is_finished(run):
            self.cancel(name)
        elif run["status"]["phase"] == "Pending":
            await set_status(self.client, RUNS, run, phase="Running")
            self.cancel(name)  # a deleted Run of the same name
            self.executions[name] = self.tasks.create_task(execute(run["spec"]["command"]))
            self.executions[name].add_done_callback(lambda _: self.loop.queue.add(name))
        elif name not in self.executions:  # an earlier agent started it
            await set_status(self.client, RUNS, run, phase="Lost")
        elif self.executions[name].done():
            await set_status(self.client, RUNS, run, **self.executions[name].result())

    def cancel(self, name: str) -> None:
        if execution := self.executions.pop(name, None):
            execution.cancel()


@click.command()
@click.argument("name")
@click.option("--slots", default=2, show_default=True, help="How many commands to run at a time.")
@plugin_options("scripts")
async def worker(client: Client, name: str, slots: int) -> None:
    """Run scripts as the Worker NAME, until SIGTERM or Ctrl-C."""
    agent = Agent(client, name, slots)
    await agent.heartbeat()  # fails at once if the name or the credentials are wrong
    await first(agent.run(), stop_signal().wait())
    await client.delete(WORKERS, name)
