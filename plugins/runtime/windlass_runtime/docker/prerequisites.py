"""What the docker runtime needs: the machine's daemon, or on a simulated host a daemon of its own."""

import os
import shutil
import socket
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import cache, partial
from ipaddress import ip_address
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click

from windlass import PrerequisitesContext
from windlass.plugin.hostfs.packages import install_hint
from windlass.plugin.hostfs.privileges import Ability, can, lacking, remedy
from windlass.plugin.interfaces.prerequisites import Daemon, Finding, Level, Prerequisites
from windlass_oci.registries.checks import check_docker
from windlass_oci.registries.settings import RegistrySettings
from windlass_runtime.docker.cdi import check_cdi, files_with_hooks

CHECK = "docker"
VARIABLE = "DOCKER_HOST"
DEFAULT_ENDPOINT = "unix:///var/run/docker.sock"
ANY_API_VERSION = "1.41"

# The second is below that of the process runtime, and above the hollow one's.
AUTO_PRIORITY = 30
PRIORITY_WITHOUT_GPUS = 15

CONNECT_SECONDS = 1
INFO_SECONDS = 30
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
    if files := files_with_hooks(context.cdi_directories):
        with suppress(OSError):  # the check reports it
            if problem := next(check_cdi(_read_info(endpoint), files), None):
                click.echo(f"warning: --runtime auto avoids Docker: {problem.detail}", err=True)
                return PRIORITY_WITHOUT_GPUS
    return AUTO_PRIORITY


@cache
def _warn_once(message: str) -> None:
    click.echo(f"warning: {message}", err=True)


def _why_no_pod_network(endpoint: str) -> str:
    """Return why this process could not enter the network namespaces of the daemon's containers, or ''."""
    missing = lacking(Ability.POD_NETWORK | Ability.TRACE)
    if missing:
        return f"without {missing}, its pods would have no network"
    if _is_in_other_pid_namespace(endpoint):
        return "the daemon runs outside this container, so its pods would have no network"
    return ""


def _is_in_other_pid_namespace(endpoint: str) -> bool:
    if not endpoint.startswith("unix://"):
        return False
    with suppress(OSError), socket.socket(socket.AF_UNIX) as probe:
        probe.settimeout(CONNECT_SECONDS)
        probe.connect(endpoint.removeprefix("unix://"))
        # The credentials start with the process ID, which is 0 for a process that is not visible from here.
        return probe.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED) == 0
    return False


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
        host = urlsplit(endpoint).hostname or ""
        return endpoint.startswith("unix://") or host == "localhost" or ip_address(host).is_loopback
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
        files = files_with_hooks(context.cdi_directories)
        if files or context.thorough or context.image_registries:
            # The shell's proxy is no reason to expect one in the daemon.
            yield from _inspect(endpoint, RegistrySettings.from_config(context, {}), files)


def _read_info(endpoint: str) -> dict[str, Any]:
    """Return the daemon's `GET /info`. Raises OSError."""
    from docker import APIClient  # noqa: PLC0415 - see `_connection_error`
    from docker.errors import DockerException  # noqa: PLC0415

    try:
        # Left to find the version itself, the client would send a request through the shell's proxy, if there is one.
        with closing(APIClient(endpoint, ANY_API_VERSION, INFO_SECONDS)) as first:
            first.trust_env = False
            version = first.version(api_version=False)["ApiVersion"]
        with closing(APIClient(endpoint, version, INFO_SECONDS)) as client:
            client.trust_env = False
            return dict(client.info())
    except (DockerException, KeyError) as error:
        raise OSError(error) from error


def _inspect(endpoint: str, registries: RegistrySettings, cdi_files: list[Path]) -> list[Finding]:
    try:
        info = _read_info(endpoint)
    except OSError as error:
        return [Finding(Level.FAILED, CHECK, f"{endpoint}: {error}", "check the daemon with `docker info`")]
    if "name=rootless" in (info.get("SecurityOptions") or ()):
        fix = f"use the system's daemon (unset {VARIABLE}), or use --runtime process"
        detail = "the daemon is rootless, so its containers cannot join the pod network"
        return [Finding(Level.FAILED, CHECK, detail, fix)]
    detail = f"Docker {info.get('ServerVersion')}, cgroup driver {info.get('CgroupDriver')}"
    return [Finding(Level.OK, CHECK, detail), *check_docker(registries, info), *check_cdi(info, cdi_files)]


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
