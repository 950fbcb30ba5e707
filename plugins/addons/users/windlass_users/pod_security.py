"""Keeps a role in an existing namespace from making its user root on the nodes."""

import json
import re
from contextlib import AsyncExitStack

import click

from windlass import ApiError, Obj, WindlassError
from windlass.client import Client
from windlass.objects import labels_of
from windlass_users.access import READER, set_label
from windlass_users.namespaces import ENFORCE
from windlass_users.tokens import User

WARNING = re.compile(r'299 - ("(?:[^"\\]|\\.)*")')
PRIVILEGED_POD = {
    "metadata": {"generateName": "windlass-users-"},
    "spec": {"containers": [{"name": "test", "image": "none.invalid/holder", "securityContext": {"privileged": True}}]},
}


async def level_to_set(client: Client, namespace: Obj, user: User, options: Obj) -> str:
    """Return the level to give an existing namespace, or ''. Raise an error if it would be left without one."""
    named: str = options["pod_security"] or ""
    present = labels_of(namespace).get(ENFORCE)
    subject = f"namespace {user.namespace}"
    if present and named and named != present:
        raise WindlassError(f"{subject} has the level {present}; omit --pod-security, or change its label {ENFORCE}")
    if present == "privileged" and not named and user.role != READER:
        click.echo(f"warning: {subject} has the level privileged, so its users can become root on the nodes", err=True)
    if present:
        return ""
    if named or await _has_default_level(client, user.namespace):
        return named
    if options["isolate"]:  # a pod in its node's network would not be isolated
        return "baseline"
    if user.role == READER:
        return ""
    raise WindlassError(
        f"{subject} has no Pod Security level, so {user.name} could become root on the nodes; "
        "choose one with --pod-security. Most applications run unchanged with baseline"
    )


async def _has_default_level(client: Client, namespace: str) -> bool:
    """Return whether the API server's configuration sets a level. Only a dry run can show that."""
    try:
        await client.raw("POST", f"/api/v1/namespaces/{namespace}/pods", params={"dryRun": "All"}, body=PRIVILEGED_POD)
    except ApiError as error:
        return "violates PodSecurity" in str(error)
    return False


async def set_level(client: Client, namespace: str, level: str, undo: AsyncExitStack) -> str:
    """Give a level to a namespace that has none, name the pods that violate it, and return a line about it."""
    response = await set_label(client, namespace, ENFORCE, level)
    undo.push_async_callback(set_label, client, namespace, ENFORCE, None)
    violations = WARNING.findall(response.headers.get("warning", ""))
    for text in violations:
        click.echo(f"warning: {json.loads(text)}", err=True)
    if violations:
        click.echo("warning: running pods stay, but the level rejects their replacements", err=True)
    return f"namespace {namespace} now has the Pod Security level {level}"
