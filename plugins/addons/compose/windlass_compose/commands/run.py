"""`compose run`: a pod of its own, which is translated as if the service were a task."""

import json
import os
import secrets
import sys
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any

import click

from windlass import ApiError, ConflictError, NotFoundError, Obj, WindlassError
from windlass.apis.resources import NETWORKPOLICIES, PERSISTENTVOLUMECLAIMS, PODS, SERVICES
from windlass.client import Client
from windlass.errors import BadRequestError
from windlass_cli.public import LogReader, run_in_container
from windlass_compose import project_files
from windlass_compose.commands import deployment, waiting
from windlass_compose.commands.docker_holds import until_released
from windlass_compose.commands.exec import (
    directory_option,
    environment_option,
    has_terminal,
    no_terminal_option,
    user_option,
    variables_of,
)
from windlass_compose.commands.lifecycle import delete_pods
from windlass_compose.commands.one_off import one_off_objects
from windlass_compose.commands.options import PASSES_ARGUMENTS, flag, ignored, pull_option, rejected, value
from windlass_compose.commands.selection import changed, claims_of, with_dependencies
from windlass_compose.commands.target import RUN_LABEL, Target
from windlass_compose.commands.up import Up
from windlass_compose.commands.volume_creation import create_unused_volumes
from windlass_compose.loading import Project
from windlass_compose.names import object_name

AWAITS_ATTACH = "windlass.dev/awaits-attach"
OWNED = {"NetworkPolicy": NETWORKPOLICIES, "Service": SERVICES, "PersistentVolumeClaim": PERSISTENTVOLUMECLAIMS}


@click.command("run", context_settings=PASSES_ARGUMENTS)
@flag("--rm", "Remove the container when it exits.")
@flag("-d --detach", "Run in the background, and print the pod's name.")
@no_terminal_option
@environment_option
@value("--env-from-file", "FILE", "Read variables from a file. Repeatable.", multiple=True)
@user_option
@directory_option
@value("-v --volume", "SOURCE:TARGET", "Add a mount. Repeatable.", multiple=True)
@value("--entrypoint", "COMMAND", "Replace the entrypoint.")
@value("-p --publish", "PORT:PORT", "Publish a port. Repeatable.", multiple=True)
@flag("-P --service-ports", "Publish the service's ports.")
@value("--cap-add", "NAME", "Add a capability. Repeatable.", multiple=True)
@value("--cap-drop", "NAME", "Drop a capability. Repeatable.", multiple=True)
@value("--name", "NAME", "The name of the pod.")
@flag("--no-deps", "Do not start dependencies.")
@flag("--build", "Build the image first.")
@pull_option
@ignored("-i --interactive -t --tty -q --quiet --quiet-pull --quiet-build --remove-orphans")
@ignored("-l --label", has_value=True)
@rejected("--use-aliases", "the service's names lead only to the containers of `windlass compose up`")
@click.argument("service")
@click.argument("command", nargs=-1)
@click.pass_obj
def run_command(target: Target, /, service: str, command: Sequence[str], **given: Any) -> None:
    """Run a command in a new container of a service, and exit with its exit code."""
    target.named = [service]
    if given["pull"] != "policy":
        target.options["pull"] = [given["pull"]]
    project = _overridden(target, service, command, given)
    if given["no_deps"]:
        create_unused_volumes(target, [service], [service])
    else:
        _start_dependencies(target, service, build=given["build"] or None)
    pod = target.scope.run_light(lambda client: _create(client, target, project, service, given))
    if given["detach"]:
        target.scope.run_light(lambda client: waiting.until_running(client, pod))
        click.echo(pod["metadata"]["name"])
        return
    is_removed = True  # also after an error or Ctrl-C, which must stop the container
    try:
        code = _attach_until_exit(target, pod, terminal=has_terminal(given))
        is_removed = given["rm"]
    finally:
        delete_pods(target, [pod] if is_removed else [], None)
    if is_removed and claims_of(pod):  # a script may go on with `docker volume rm`
        until_released(target, lambda held: held == pod["metadata"]["name"])
    sys.exit(code)


def _overridden(target: Target, service: str, command: Sequence[str], given: dict[str, Any]) -> Project:
    """Load the project with the options as one more file, so that they have the syntax and the errors of its keys."""
    deploy = target.project.model["services"][service].get("deploy", {})
    keys = {
        "environment": variables_of(given["env"]),
        "env_file": list(map(os.path.abspath, given["env_from_file"])),
        "volumes": list(map(_from_working_directory, given["volume"])),
        "working_dir": given["workdir"],
        **{key: given[key] for key in ("user", "cap_add", "cap_drop")},
    }
    keys = {key: setting for key, setting in keys.items() if setting}
    if given["entrypoint"] is not None:
        keys |= {"entrypoint": given["entrypoint"], "command": []}
    if command:
        keys["command"] = command
    override = {"services": {service: keys | {"ports": given["publish"]}}}
    text = json.dumps(override, ensure_ascii=False)
    text = text.replace("$", "$$")  # the command line is not interpolated
    text = text.replace('"ports": ["', '"ports": !override ["')  # -p replaces the service's ports
    request = replace(target.request, files={**target.request.files, "<options>": os.fsencode(text)})
    task = {
        "deploy": deploy | {"mode": "replicated-job", "replicas": 1},
        "healthcheck": {"disable": True},
        "tty": has_terminal(given),
        "stdin_open": not given["detach"],
        **dict.fromkeys(("scale", "restart")),
    }
    return changed(project_files.load(request, [service]), {service: task})


def _from_working_directory(mount: str) -> str:
    """Resolve a relative `-v`, which would otherwise start at the project's directory."""
    if mount.startswith("."):
        return os.path.join(os.getcwd(), mount)  # noqa: PTH109, PTH118 - pathlib would also normalize the target
    return mount


def _start_dependencies(target: Target, service: str, *, build: bool | None) -> None:
    model = target.project.model
    names = with_dependencies(model, [service])[1:]
    if names:
        Up(target, target.project, names, build).apply()
        started = target.scope.run_light(lambda client: waiting.until_started(client, target, names))
        uses = model["services"][service]["depends_on"]
        awaited = {object_name(name) for name, use in uses.items() if use["condition"] != "service_started"}
        pending = [dependency.name for dependency in started if dependency.key in awaited and not dependency.is_healthy]
        if pending:
            target.scope.run_light(lambda client: waiting.until_healthy(client, target, pending, 0))


async def _create(client: Client, target: Target, project: Project, service: str, given: dict[str, Any]) -> Obj:
    converted = await deployment.convert(client, target, project, [service], build=given["build"] or None)
    name = object_name(given["name"]) if given["name"] else f"{object_name(service)}-run-{secrets.token_hex(4)}"
    objects = deployment.select_objects(converted.objects, [service])
    shared, pod, owned = one_off_objects(
        objects, service, name, publishes=given["service_ports"] or bool(given["publish"])
    )
    if not given["detach"]:
        pod["metadata"]["annotations"][AWAITS_ATTACH] = "true"
        pod["spec"]["containers"][0]["stdinOnce"] = True
    await deployment.apply(client, target, converted, shared)
    pod = await client.create(PODS, pod)
    owner = {"apiVersion": "v1", "kind": "Pod", "name": name, "uid": pod["metadata"]["uid"]}
    try:
        for obj in owned:
            await client.create(OWNED[obj["kind"]], obj | {"metadata": obj["metadata"] | {"ownerReferences": [owner]}})
    except ApiError:
        await client.delete(PODS, name, converted.namespace)
        raise
    return pod


def _attach_until_exit(target: Target, pod: Obj, *, terminal: bool) -> int:
    """Connect to the container from its start, and return its exit code."""
    name = pod["metadata"]["name"]
    container = pod["spec"]["containers"][0]["name"]
    attach = partial(run_in_container, target.scope, pod, container, (), stdin=0, terminal=terminal)
    startup = _in_background(partial(target.scope.run, lambda client: waiting.until_running(client, pod)))
    is_attached = False
    # The node holds the container until this succeeds. ConflictError means that its runtime can attach only later.
    with suppress(ConflictError):
        while not (is_attached or startup.done()):
            try:
                attach()
                is_attached = True
            except BadRequestError, NotFoundError:
                time.sleep(waiting.POLL_SECONDS)
    if not is_attached:
        startup.result()
        reader = LogReader(target.scope, f"{RUN_LABEL}={name}", lambda _: {container: ""}, {})
        if terminal:
            reader.print([target.scope.get(PODS, name)])
            with suppress(BadRequestError):  # it has exited
                attach()
        else:
            _in_background(partial(attach, has_output=False))
            target.scope.run_light(lambda client: reader.follow(client, [], lambda: waiting.until_exited(client, pod)))
    return target.scope.run_light(lambda client: waiting.until_exited(client, pod))


def _in_background(work: partial[Any]) -> Future[Any]:
    """Run a function in a thread that does not delay the exit, unlike an executor's."""
    future: Future[Any] = Future()

    def run() -> None:
        try:
            future.set_result(work())
        except WindlassError as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future
