"""`windlass images login`."""

import base64
import json
import os
import shlex
import subprocess
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import urlsplit

import click

from windlass import AlreadyExistsError, ConfigError, ForbiddenError, NotFoundError, Resource
from windlass.apis.resources import SERVICEACCOUNTS
from windlass.client import Client, HttpRequest
from windlass.commands import Connection, Seconds, plugin_options
from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass_images.local_docker import DockerError, find_docker
from windlass_images.options import namespace_option, reference_for
from windlass_images.references import CONTENT, PUSHED_IMAGES, REGISTRY
from windlass_images.remote import STALL_SECONDS, repository_path, send

ACCOUNT = "windlass-image-pusher"
RULES = [
    {"apiGroups": [PUSHED_IMAGES.group], "resources": [f"pushedimages/{CONTENT}"], "verbs": ["create", "get"]},
    {"apiGroups": [PUSHED_IMAGES.group], "resources": ["pushedimages"], "verbs": ["list"]},
]
BINDING = {"roleRef": {"kind": "Role", "name": ACCOUNT}, "subjects": [{"kind": "ServiceAccount", "name": ACCOUNT}]}
SYSTEM_CERTIFICATES = Path("/etc/docker/certs.d")
MARK = "# Written by `windlass images login`.\n"


def _docker(*arguments: str, stdin: str = "", advice: str = "") -> str:
    try:
        return subprocess.check_output(  # noqa: S603 - no shell
            [find_docker(), *arguments], input=stdin, stderr=subprocess.PIPE, text=True, timeout=STALL_SECONDS
        )
    except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
        raise DockerError(
            f"`docker {arguments[0]}` failed: {str(error.stderr or error).strip()}\n{advice}".strip()
        ) from None


def _install_authority(host: str, authority: str) -> str:
    """Put the CA where the daemon reads it. If that fails, return what the user must do."""
    daemon = _docker("info", "--format", "{{.OperatingSystem}} {{.SecurityOptions}}")
    root = SYSTEM_CERTIFICATES
    is_desktop = "Docker Desktop" in daemon
    if is_desktop:
        root = Path.home() / ".docker/certs.d"
    elif "name=rootless" in daemon:
        root = Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config", "docker/certs.d")
    path = root / host / "windlass-ca.crt"
    content = f"{MARK}{authority.strip()}\n"
    if read_or_empty(path) == content:
        return ""
    if os.path.lexists(path) and not read_or_empty(path).startswith(MARK):
        return f"Windlass did not create {path}, so it did not write the CA there. Rename it, and log in again"
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, content, mode=0o644)
    except OSError as error:
        command = f"sudo install -D -m 644 /dev/stdin {shlex.quote(str(path))} <<'EOF'\n{content}EOF"
        return f"Cannot write the CA to {path}: {error.strerror}. Run this, and log in again:\n{command}"
    click.echo(f"wrote the cluster's CA to {path}{'; Docker Desktop reads it when it restarts' if is_desktop else ''}")
    return ""


async def _issue_token(client: Client, namespace: str, seconds: int) -> str:
    """Return a token that can only push and pull in a namespace, or '' if the user may not issue one."""
    with suppress(NotFoundError):  # this upload does not exist, but a user who may not push gets 403
        await send(client.transport, HttpRequest("GET", f"{repository_path(namespace, 'any')}/blobs/uploads/{0:032}"))
    roles = Resource("rbac.authorization.k8s.io", "v1", "roles")
    bindings = Resource("rbac.authorization.k8s.io", "v1", "rolebindings")
    with suppress(ForbiddenError):  # the account comes last, so that it exists only with its permissions
        for resource, fields in ((roles, {"rules": RULES}), (bindings, BINDING), (SERVICEACCOUNTS, {})):
            with suppress(AlreadyExistsError):
                await client.create(resource, {"metadata": {"name": ACCOUNT}, **fields}, namespace)
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": seconds}}
    with suppress(ForbiddenError, NotFoundError):
        issued = await client.create(SERVICEACCOUNTS, request, namespace, name=ACCOUNT, subresource="token")
        return str(issued["status"]["token"])
    return ""


def _expiry(token: str) -> str:
    """Describe when a token expires. Only a JWT states that."""
    with suppress(ValueError, LookupError, TypeError):
        seconds = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"]
        return f"expires at {datetime.fromtimestamp(seconds, UTC):%Y-%m-%d %H:%M} UTC"
    return "does not state when it expires"


@click.command()
@click.option("--ttl", type=Seconds(), default="12h", show_default=True, help="Lifetime of the token, at least 10m.")
@namespace_option
@plugin_options("windlass-images")
def login(connection: Connection, ttl: float, namespace: str) -> None:
    """Log the local Docker in to the cluster's registry, and make it trust the cluster's CA.

    Docker gets a token that can only push and pull in one namespace. If you may not issue one, it gets your own.
    """
    kubeconfig = connection.kubeconfig
    namespace = reference_for("any", namespace, connection).namespace
    host = urlsplit(kubeconfig.server).netloc
    plugin = kubeconfig.options.plugin
    issued = connection.run_light(lambda client: _issue_token(client, namespace, int(ttl)))
    token = issued or (plugin.credential().token if plugin else kubeconfig.token)
    advice = f"an administrator of the namespace must run `windlass images login -n {namespace}` once"
    if not token:
        raise ConfigError(f"the kubeconfig has no token, and you cannot issue one for {ACCOUNT}; {advice}")
    # Docker may trust the server without this file, as it does on a loopback address.
    manual_step = _install_authority(host, kubeconfig.authority) if kubeconfig.authority else ""
    _docker("login", "--username", "windlass", "--password-stdin", host, stdin=token, advice=manual_step)
    if not issued:
        warning = f"Docker has stored your own token, with all your permissions. For one that only pushes, {advice}"
        click.echo(f"warning: {warning}", err=True)
    click.echo(f"logged in to {host}; the token {_expiry(token)}")
    click.echo(f"push to {host}/{namespace}/NAME:TAG, and run it as {REGISTRY}/{namespace}/NAME:TAG")
