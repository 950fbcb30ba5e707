"""Runs a step in a pod or in the local Docker. The container gets no credentials and no file outside its image."""

import asyncio
import json
import re
import secrets
import shutil
import tempfile
import textwrap
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import product
from pathlib import Path
from typing import IO

from windlass import ApiError, Obj
from windlass.apis.resources import PODS
from windlass.client import Client, can_open_channels, open_channels, receive_output
from windlass_images import local_docker
from windlass_images.building.errors import NoContainerError, Report
from windlass_images.building.layers import Generated, write_layer
from windlass_images.building.running import NAME, OWN_DIRECTORY, Outcome, Step
from windlass_images.building.stack import Stack
from windlass_images.image import PIECE_BYTES, LayerWriter
from windlass_images.pushing import ensure_namespace, push_image
from windlass_images.references import PushedReference
from windlass_images.remote import repository_path
from windlass_oci import platforms

PROGRAM = f"{OWN_DIRECTORY}/inside.py"
VARIABLES = {"PYTHONDONTWRITEBYTECODE": "1", "DEBIAN_FRONTEND": "noninteractive"}
STEP_SECONDS = 2 * 3600
"""The limit of a step in a pod. It also stops the pod of a build that was killed."""
SCHEDULE_SECONDS = 30
START_SECONDS = 1800
POLL_SECONDS = 0.2
UNPRIVILEGED_USER = 61000
RESTRICTED = {
    "runAsNonRoot": True,
    "runAsUser": UNPRIVILEGED_USER,
    "runAsGroup": UNPRIVILEGED_USER,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}
ROOT = {"runAsUser": 0, "runAsGroup": 0}
UNDER_QUOTA = {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"cpu": "1", "memory": "1Gi"}}
"""A quota rejects a pod that does not state its resources."""
MAX_REASON_CHARACTERS = 250
STDIN_CHANNEL = 0
CONTROLS = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f]")
ADVICE = "start Docker, or build in a namespace where you may run that pod"
PLACES = {"cluster": "in the cluster", "docker": "in Docker"}


class _Log:
    """Reports the commands' output as lines of plain text."""

    def __init__(self, report: Report) -> None:
        self._report = report
        self._rest = b""
        self.last_line = ""

    def write(self, data: bytes) -> None:
        *lines, self._rest = re.split(rb"[\r\n]", self._rest + data)
        for line in lines:
            text = CONTROLS.sub("", line.decode(errors="replace")).rstrip()
            if text:
                self.last_line = text
                self._report(f"  {text}")


@dataclass(frozen=True, slots=True)
class _Run:
    """One attempt at a step. `stack_for` returns the image whose /app belongs to a user."""

    step: Step
    stack_for: Callable[[int], Stack]
    scratch: Path
    output: IO[bytes]
    log: _Log
    name: str = field(default_factory=lambda: f"{NAME}-{secrets.token_hex(5)}")

    @property
    def request(self) -> bytes:
        variables = VARIABLES | dict(self.step.variables)
        step = {"commands": self.step.commands, "variables": variables, "collected": self.step.collected}
        return json.dumps(step).encode() + b"\n"

    async def stack(self, user: int) -> Stack:
        """Return the step's image. Its name makes it unique, so it can be deleted whatever other builds do."""
        program = Generated(Path(__file__).with_name("inside.py").read_bytes())
        own = write_layer({PROGRAM: program, f"{OWN_DIRECTORY}/{self.name}": Generated(b"")}, self.scratch)
        return (await asyncio.to_thread(self.stack_for, user)).with_layers(step=own).without_volumes()


def _command(stack: Stack) -> list[str]:
    return [stack.interpreter.path, "-I", "-S", PROGRAM]


@dataclass(frozen=True, slots=True)
class Containers:
    """The places where steps can run. Without a `namespace`, the cluster is not one of them."""

    client: Client | None
    namespace: str
    places: Sequence[str]
    report: Report
    create_namespace: bool = False

    async def run(self, step: Step, stack_for: Callable[[int], Stack], scratch: Path, directory: Path) -> Outcome:
        """Run a step in the first place that starts it, and write its layer to `directory`. Raises BuildError."""
        reasons = []
        for place in self.places:
            with tempfile.TemporaryFile(dir=scratch) as output:
                run = _Run(step, stack_for, scratch, output, _Log(self.report))
                try:
                    if place == "cluster":
                        await self._in_pod(run)
                    else:
                        await self._in_docker(run)
                    return await asyncio.to_thread(_outcome_of, run, directory)
                except NoContainerError as error:
                    reasons.append(f"{PLACES[place]}: {textwrap.shorten(str(error), MAX_REASON_CHARACTERS)}")
        raise NoContainerError(f"{step.title} needs a container, but that failed ({'; '.join(reasons)}); {ADVICE}")

    async def _in_docker(self, run: _Run) -> None:
        try:
            await asyncio.to_thread(local_docker.check_daemon)
            stack = await run.stack(0)
            self.report(f"{run.step.title}, in Docker")
            async with local_docker.loaded_image(stack.image(run.scratch), run.name) as image:
                options = [f"--platform={platforms.native(stack.interpreter.machine)}", "--user=0:0", "--entrypoint="]
                arguments = [*options, image, *_command(stack)]
                status = await local_docker.run_container(run.name, arguments, run.request, run.output, run.log.write)
        except local_docker.DockerError as error:
            raise NoContainerError(str(error)) from error
        if status:
            raise _interrupted(run, f"the container exited with {status}")

    async def _in_pod(self, run: _Run) -> None:
        client = self.client
        if client is None or not self.namespace or not can_open_channels(client):
            raise NoContainerError("this command does not change a cluster")
        digest = ""
        try:
            if self.create_namespace:
                await ensure_namespace(client, self.namespace)
            fields = await self._admitted_fields(client, run)
            user = fields["securityContext"]["runAsUser"]
            stack = await run.stack(user)
            image = stack.image(run.scratch)
            privileges = " without root" if user else ""
            self.report(f"{run.step.title}, in the pod {self.namespace}/{run.name}{privileges}")
            pushed = await push_image(client, self.namespace, NAME, image)
            digest = image.digest
            pod = _pod(run.name, fields | {"image": pushed.reference}, stack.interpreter.path)
            architecture = platforms.native(stack.interpreter.machine).split("/")[1]
            pod["spec"]["nodeSelector"] = {"kubernetes.io/arch": architecture}
            await client.create(PODS, pod, self.namespace)
            await _wait_until_running(client, self.namespace, run.name)
            await self._execute(client, run, _command(stack))
        except ApiError as error:
            raise NoContainerError(error.message) from error
        finally:
            if digest:
                with suppress(ApiError):
                    await client.delete(PODS, run.name, self.namespace, grace_period_seconds=0)
                with suppress(ApiError):  # or it is collected after a day
                    path = f"{repository_path(self.namespace, NAME)}/manifests/{digest}"
                    await client.raw("DELETE", path, params={"force": "true"})

    async def _admitted_fields(self, client: Client, run: _Run) -> Obj:
        """Return the least restricted fields with which the namespace admits the container. Raises ApiError."""
        image = str(PushedReference(self.namespace, NAME, digest=f"sha256:{'0' * 64}"))
        path = f"/api/v1/namespaces/{self.namespace}/pods"
        errors = []
        security_contexts = [ROOT] if run.step.needs_root else [ROOT, RESTRICTED]
        for security, resources in product(security_contexts, [{}, UNDER_QUOTA]):
            fields = {"image": image, "securityContext": security, "resources": resources}
            try:
                await client.raw("POST", path, params={"dryRun": "All"}, body=_pod(run.name, fields, "python"))
            except ApiError as error:
                errors.append(error)
            else:
                return fields
        raise errors[-1]

    async def _execute(self, client: Client, run: _Run, command: Sequence[str]) -> None:
        streams = [(name, "true") for name in ("stdin", "stdout", "stderr")]
        parameters = [("container", "step"), *streams, *(("command", word) for word in command)]
        path = f"/api/v1/namespaces/{self.namespace}/pods/{run.name}/exec"
        async with open_channels(client, path, parameters) as channels:
            await channels.send(STDIN_CHANNEL, run.request)
            result = await receive_output(channels, stdout=run.output.write, stderr=run.log.write)
        if result.get("status") != "Success":
            raise _interrupted(run, result.get("message", "the connection was lost"))


def _interrupted(run: _Run, reason: str) -> NoContainerError:
    run.log.write(b"\n")
    return NoContainerError(f"{reason}: {run.log.last_line}".removesuffix(": "))


def _pod(name: str, fields: Obj, python: str) -> Obj:
    """Return a pod that only waits. The step runs through `exec`, which keeps its layer out of the pod's log."""
    command = [python, "-I", "-S", "-c", f"import time; time.sleep({STEP_SECONDS})"]
    spec = {
        "containers": [{"name": "step", "command": command, **fields}],
        "restartPolicy": "Never",
        "terminationGracePeriodSeconds": 0,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
    }
    metadata = {"name": name, "labels": {"app.kubernetes.io/name": NAME}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


async def _wait_until_running(client: Client, namespace: str, name: str) -> None:
    started = time.monotonic()
    while True:
        status = (await client.get(PODS, name, namespace)).get("status") or {}
        containers = status.get("containerStatuses") or [{}]
        state = containers[0].get("state") or {}
        if "running" in state:
            return
        details = [state.get("waiting") or state.get("terminated") or {}, status, *status.get("conditions", ())]
        for found in details:
            if found.get("reason", "ContainerCreating") not in ("ContainerCreating", "ContainersNotReady"):
                raise NoContainerError(f"{found['reason']}: {found.get('message', 'the pod does not run')}")
        if time.monotonic() - started > (START_SECONDS if state else SCHEDULE_SECONDS):
            raise NoContainerError("no node has started the pod")
        await asyncio.sleep(POLL_SECONDS)


def _outcome_of(run: _Run, directory: Path) -> Outcome:
    run.log.write(b"\n")
    run.output.seek(0)
    try:
        facts = json.loads(run.output.readline())
    except ValueError:
        raise NoContainerError("the runtime does not run programs") from None
    if facts["status"]:
        return Outcome(**facts, last_line=run.log.last_line, layer=None)
    writer = LayerWriter(directory)
    with writer.opened() as tar:
        shutil.copyfileobj(run.output, tar, PIECE_BYTES)
    return Outcome(**facts, last_line=run.log.last_line, layer=writer.layer)
