"""`windlass token env`: the URL, CA file and short-lived token that curl needs."""

import hashlib
import os
import shlex
import ssl
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import click

from windlass.cli.connection import Connection, Seconds
from windlass.cli.sudo import as_owner_of, home_directory, sudo_user
from windlass.errors import ConfigError
from windlass.files import write_atomically
from windlass_cluster.commands.options import connection_options

if TYPE_CHECKING:
    from windlass.client.client import Client
    from windlass.client.kubeconfig import Kubeconfig

MIN_SECONDS = 600
"""The shortest lifetime that a TokenRequest accepts."""
ADMIN_NAMESPACE = "kube-system"
ADMIN_NAME = "windlass-admin"
ADMIN_ACCOUNT = f"""\
apiVersion: v1
kind: ServiceAccount
metadata: {{name: {ADMIN_NAME}, namespace: {ADMIN_NAMESPACE}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{name: {ADMIN_NAME}}}
roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}}
subjects: [{{kind: ServiceAccount, name: {ADMIN_NAME}, namespace: {ADMIN_NAMESPACE}}}]
"""


@click.command()
@click.option("--ttl", type=Seconds(), default="1h", show_default=True, help="Lifetime of the token, at least 10m.")
@click.option(
    "--service-account",
    metavar="[NAMESPACE/]NAME",
    help=f"Issue the token for an existing ServiceAccount.  [default: {ADMIN_NAMESPACE}/{ADMIN_NAME}, "
    "a cluster administrator that is created on first use]",
)
@connection_options
def env(*, ttl: float, service_account: str | None, connection: Connection) -> None:
    """Print WINDLASS_URL, WINDLASS_CA and WINDLASS_TOKEN as shell exports.

    \b
    eval "$(windlass token env)"
    curl --cacert "$WINDLASS_CA" --oauth2-bearer "$WINDLASS_TOKEN" "$WINDLASS_URL/version"
    """  # noqa: D301 - click needs the real \b
    if ttl < MIN_SECONDS:
        raise click.BadParameter("must be at least 10m", param_hint="--ttl")
    kubeconfig = connection.kubeconfig
    namespace, _, name = (service_account or f"{ADMIN_NAMESPACE}/{ADMIN_NAME}").rpartition("/")
    namespace = namespace or kubeconfig.namespace or "default"
    authority = _save_authority(kubeconfig.authority) if kubeconfig.authority else _system_authorities()
    token = connection.run(lambda client: _issue(client, namespace, name, int(ttl), create=not service_account))
    for variable, value in (("URL", kubeconfig.server), ("CA", authority), ("TOKEN", token)):
        click.echo(f"export WINDLASS_{variable}={shlex.quote(value)}")
    options = _curl_options(kubeconfig)
    if options:
        click.echo(f"note: to reach this cluster, curl also needs {options}", err=True)


def _curl_options(kubeconfig: Kubeconfig) -> str:
    """Translate the kubeconfig's `proxy-url` and `tls-server-name`, which no variable can pass to curl alone."""
    needs = []
    url = urlsplit(kubeconfig.server)
    options = kubeconfig.options
    if options.proxy_url:
        needs.append("--proxy with the kubeconfig's proxy-url")
    if options.server_name:
        needs.append(f"--connect-to ::{url.netloc} with the URL https://{options.server_name}{url.path}")
    return ", and ".join(needs)


async def _issue(client: Client, namespace: str, name: str, seconds: int, *, create: bool) -> str:
    from windlass.apis.resources import SERVICEACCOUNTS  # noqa: PLC0415 - the other token commands start faster without
    from windlass.client.manifests import apply_manifests, raise_for_failures  # noqa: PLC0415

    if create:
        results = await apply_manifests(client, ADMIN_ACCOUNT)
        if any(result.error is not None and result.error.code == 403 for result in results):
            raise ConfigError("only a cluster administrator can issue an administrator's token; pass --service-account")
        raise_for_failures(results)
    request = {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {"expirationSeconds": seconds}}
    issued = await client.create(SERVICEACCOUNTS, request, namespace, name=name, subresource="token")
    return str(issued["status"]["token"])


def _save_authority(pem: str) -> str:
    """Write the CA to the user's cache and return the path. After sudo, the user cannot read the data directory."""
    configured = None if sudo_user() else os.environ.get("XDG_CACHE_HOME")
    cache = configured or home_directory() / ".cache"
    path = Path(cache, "windlass", f"ca-{hashlib.sha256(pem.encode()).hexdigest()[:16]}.crt").absolute()
    try:
        with as_owner_of(path):
            write_atomically(path, pem, mode=0o644, sync=True)
    except OSError as error:
        raise ConfigError(
            f"cannot write {path}: {error.strerror}; set XDG_CACHE_HOME to a writable directory"
        ) from error
    return str(path)


def _system_authorities() -> str:
    return ssl.get_default_verify_paths().cafile or ""
