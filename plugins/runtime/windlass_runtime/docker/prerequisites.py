"""What the docker runtime needs: the machine's daemon, or on a simulated host a daemon of its own."""

import json
import os
import shutil
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import cache, partial
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click

from windlass import PrerequisitesContext
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.hostfs.privileges import Ability, can, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Daemon, Finding, Level, Prerequisites
from windlass.tls import is_loopback
from windlass_oci.registries.checks import check_docker
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime.docker.cdi import check_cdi, files_with_hooks
from windlass_runtime.docker.daemon_fit import check_fit

CHECK = "docker"
VARIABLE = "DOCKER_HOST"
DEFAULT_ENDPOINT = "unix:///var/run/docker.sock"

# The second is below that of the process runtime, and above the hollow one's.
AUTO_PRIORITY = 30
PRIORITY_WHEN_LIMITED = 15

CONNECT_SECONDS = 1
INFO_SECONDS = 30
QUICK_INFO_SECONDS = 3
AS_ROOT = "run the command with sudo (the docker group is not enough), or use --runtime hollow to simulate containers"
MOUNT_OPTION_SYNTAX = frozenset(',"\\')
"""dockerd puts its data directory into overlayfs' options without escaping these."""


def build(context: PrerequisitesContext) -> Prerequisites:
    """Return the prerequisites of one node."""
    endpoint = os.environ.get(VARIABLE) or context.config.get("endpoint") or DEFAULT_ENDPOINT
    if context.simulated:
        daemon = _private_daemon(context.state_dir, context.run_dir)
        return Prerequisites(partial(_check_dockerd, context.state_dir), daemon=daemon)
    return Prerequisites(
        partial(_check_daemon, endpoint, context),
        systemd_units=("docker.service",),
        endpoint_variable=VARIABLE,
        auto_priority=partial(_priority, endpoint, context),
    )


def _priority(endpoint: str, context: PrerequisitesContext) -> int:
    if _connection_error(endpoint):
        return 0
    obstacle = _why_no_pod_network(endpoint) if context.has_pod_network else ""
    if obstacle:
        _warn_once(f"--runtime auto avoids Docker: {obstacle}")
        return 0
    try:
        info = _read_info(endpoint, QUICK_INFO_SECONDS)
    except OSError:  # the check or the agent reports it
        return AUTO_PRIORITY
    # `join` does not know yet whether its cluster has a pod network, so a warning counts too.
    for finding in check_fit(info, _listener(endpoint) or 0, context):
        if finding.level in (Level.WARNING, Level.FAILED):
            _warn_once(f"--runtime auto avoids Docker: {finding.detail}")
            return PRIORITY_WHEN_LIMITED
    if problem := next(check_cdi(info, files_with_hooks(context.cdi_directories)), None):
        click.echo(f"warning: --runtime auto avoids Docker: {problem.detail}", err=True)
        return PRIORITY_WHEN_LIMITED
    return AUTO_PRIORITY


@cache
def _warn_once(message: str) -> None:
    click.echo(f"warning: {message}", err=True)


def _why_no_pod_network(endpoint: str) -> str:
    """Return why this process could not enter the network namespaces of the daemon's containers, or ''."""
    missing = lacking(Ability.POD_NETWORK | Ability.TRACE)
    if missing:
        return f"without {missing}, its pods would have no network"
    if _listener(endpoint) == 0:
        return "the daemon runs outside this container, so its pods would have no network"
    return ""


def _listener(endpoint: str) -> int | None:
    """Return the ID of the process that listens: 0 if it is in another PID namespace, and None if it is unknown."""
    if not endpoint.startswith("unix://"):
        return None
    with suppress(OSError), socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(CONNECT_SECONDS)
        probe.connect(endpoint.removeprefix("unix://"))
        return probe.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED)  # the credentials start with the process ID
    return None


def _connection_error(endpoint: str) -> OSError | None:
    """Return why the socket accepts no connection, or None. A daemon at another kind of address is assumed to accept.

    This does not use the SDK, whose import alone would add about 80 ms of CPU time to every `windlass up`.
    """
    if not endpoint.startswith("unix://"):
        return None
    with socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(CONNECT_SECONDS)
        try:
            probe.connect(endpoint.removeprefix("unix://"))
        except OSError as error:
            return error
    return None


def _is_local(endpoint: str) -> bool:
    try:
        return endpoint.startswith("unix://") or is_loopback(urlsplit(endpoint).hostname or "")
    except ValueError:
        return False


def _check_daemon(endpoint: str, context: PrerequisitesContext) -> Iterator[Finding]:
    if not _is_local(endpoint):
        detail = f"the Docker daemon at {endpoint} is on another machine, and a node needs a local one"
        yield Finding(Level.FAILED, CHECK, detail, f"unset {VARIABLE}, or use --runtime process")
        return
    error = _connection_error(endpoint)
    if isinstance(error, PermissionError):
        fix = AS_ROOT if os.geteuid() else "check the socket's permissions and security policy"
        yield Finding(Level.FAILED, CHECK, f"permission denied on Docker's socket {endpoint}", fix)
    elif error:
        fix = "start it (`systemctl start docker`), or use --runtime process"
        yield Finding(Level.FAILED, CHECK, f"no Docker daemon responds at {endpoint}", fix)
    elif context.has_pod_network and not can(Ability.POD_NETWORK):
        # The agent could not attach pods, and would send their probes to this machine's own ports.
        detail = f"without {lacking(Ability.POD_NETWORK)}, pods on Docker would have no network"
        fix = AS_ROOT if os.geteuid() else f"{remedy()}, or use --runtime hollow to simulate containers"
        yield Finding(Level.FAILED, CHECK, detail, fix)
    else:
        yield from _inspect(endpoint, context)


def _inspect(endpoint: str, context: PrerequisitesContext) -> Iterator[Finding]:
    cdi_files = files_with_hooks(context.cdi_directories)
    needs_settings = bool(cdi_files or context.thorough or context.image_registries)
    try:
        info = _read_info(endpoint, INFO_SECONDS if needs_settings else QUICK_INFO_SECONDS)
    except OSError as error:
        if needs_settings:  # otherwise the agent waits for a daemon that is still starting
            yield Finding(Level.FAILED, CHECK, f"{endpoint}: {error}", "check the daemon with `docker info`")
        return
    findings = list(check_fit(info, _listener(endpoint) or 0, context))
    yield from findings
    if needs_settings and all(finding.level is not Level.FAILED for finding in findings):
        yield Finding(Level.OK, CHECK, f"Docker {info.get('ServerVersion')}, cgroup driver {info.get('CgroupDriver')}")
        # The shell's proxy is no reason to expect one in the daemon.
        yield from check_docker(RegistrySettings.from_config(context.image_registries, {}), info)
        yield from check_cdi(info, cdi_files)


def _read_info(endpoint: str, timeout_seconds: float) -> dict[str, Any]:
    """Return the daemon's `GET /info`, without the SDK; see `_connection_error`. Raises OSError."""
    try:
        with closing(_connect(endpoint, timeout_seconds)) as connection:
            connection.request("GET", "/info")  # without a version, the daemon uses its newest
            response = connection.getresponse()
            body = response.read()
        if response.status != HTTPStatus.OK:
            raise OSError(f"status {response.status}: {body.decode(errors='replace').strip()}")
        return dict(json.loads(body))
    except (HTTPException, TypeError, ValueError) as error:
        raise OSError(f"invalid response: {error}") from error


def _connect(endpoint: str, timeout_seconds: float) -> HTTPConnection:
    if not endpoint.startswith("unix://"):
        address = urlsplit(endpoint)
        kind = HTTPSConnection if address.scheme == "https" else HTTPConnection
        return kind(address.netloc, timeout=timeout_seconds)
    connection = HTTPConnection("localhost", timeout=timeout_seconds)
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.settimeout(timeout_seconds)
    try:
        connection.sock.connect(endpoint.removeprefix("unix://"))
    except OSError:
        connection.close()
        raise
    return connection


def _check_dockerd(state_dir: Path) -> Iterator[Finding]:
    if found := sorted(MOUNT_OPTION_SYNTAX.intersection(str(state_dir))):
        detail = f"dockerd cannot keep images in a path with {found[0]!r}"
        yield Finding(Level.FAILED, CHECK, detail, "use another --data-dir")
    if shutil.which("dockerd") is None:
        detail = "--runtime docker with --nodes starts a dockerd for each host, but dockerd is not installed"
        yield Finding(Level.FAILED, CHECK, detail, f"{install_hint('docker.io')}, or use --runtime process")


def _private_daemon(state_dir: Path, run_dir: Path) -> Daemon:
    config = run_dir / "daemon.json"
    endpoint = f"unix://{run_dir / 'docker.sock'}"
    namespace = f"{run_dir.parent.name}-{run_dir.name}"  # the daemons may share the machine's containerd
    command = [
        "dockerd",
        f"--config-file={config}",
        f"--data-root={state_dir}",
        f"--exec-root={run_dir / 'exec'}",
        f"--pidfile={run_dir / 'docker.pid'}",
        f"--host={endpoint}",
        f"--containerd-namespace={namespace}",
        f"--containerd-plugins-namespace={namespace}-plugins",
        "--bridge=none",
        # Pods do not use Docker's networks. With the defaults, the daemon would find the machine's firewalld on the
        # system bus and rewrite the rules of the machine's own Docker.
        "--iptables=false",
        "--ip6tables=false",
        "--ip-forward=false",
    ]
    return Daemon("dockerd", command, endpoint, {config: "{}"})  # empty, to ignore the machine's own configuration
