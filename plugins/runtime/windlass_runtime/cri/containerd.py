"""The configuration of a node's own containerd.

It has its own socket, images and state, and reads none of the machine's configuration, so that Docker's or a kubelet's
containerd is not affected. Version 2 of the format is the only one that containerd 1.6, 1.7 and 2.x all read.
"""

import json
import re
import shutil
import stat
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import tomli_w

from windlass.plugin.hostfs.files import read_or_empty, write_atomically
from windlass.plugin.interfaces.prerequisites import Daemon
from windlass_hostlib.hostnet.tools import find_tool
from windlass_oci.registries.settings import Endpoint, RegistrySettings
from windlass_runtime import pause
from windlass_runtime.cri import cni
from windlass_runtime.oom import LOWEST, lowest_oom_score_adj

SANDBOX_IMAGE = f"localhost/{pause.IMAGE}"
"""If it is missing, containerd tries to pull it. This name keeps it from asking Docker Hub."""
CONFIG_FILE = "containerd.toml"
REGISTRIES = "certs.d"
"""The directory beside the socket that has a `hosts.toml` for each registry. containerd reads it at each pull."""
LAUNCHER = (sys.executable, "-P", "-m", "windlass_runtime.cri.launcher")
FIRST_WITH_BIN_DIRS = (2, 1)
VERSION_SECONDS = 30
RUNC_SHIM = "io.containerd.runc.v2"
HANDLERS = {
    "runc": "runc",
    "crun": "crun",
    "nvidia": "nvidia-container-runtime",
    "runsc": "io.containerd.runsc.v1",
    "kata": "io.containerd.kata.v2",
}
"""containerd looks a program up for each sandbox, so a handler works as soon as its program is installed."""
DISABLED_PLUGINS = (
    "io.containerd.internal.v1.opt",  # creates /opt/containerd
    "io.containerd.nri.v1.nri",  # listens at /run/nri/nri.sock
    "io.containerd.snapshotter.v1.aufs",  # loads a kernel module
)


def is_shim(handler: str) -> bool:
    """Return whether a handler is a shim's type, such as `io.containerd.kata.v2`, and not an OCI runtime's program."""
    return handler.startswith("io.containerd.")


def program_of(handler: str) -> str:
    """Return the program that a handler needs."""
    return "-".join(["containerd-shim", *handler.split(".")[-2:]]) if is_shim(handler) else handler


def daemon(
    state_dir: Path, run_dir: Path, handlers: Mapping[str, str], registries: RegistrySettings, *, selinux: bool = False
) -> Daemon:
    """Return a node's containerd. `handlers` are in addition to HANDLERS."""
    socket = run_dir / "containerd.sock"
    config_file = run_dir / CONFIG_FILE
    # /run is often mounted noexec
    bin_dir = state_dir / "cni" / "bin"
    conf_dir = state_dir / "cni" / "net.d"
    runtimes = {
        name: _runtime(handler, run_dir / "handlers" / name) for name, handler in (HANDLERS | dict(handlers)).items()
    }
    cri = {
        "sandbox_image": SANDBOX_IMAGE,
        "restrict_oom_score_adj": lowest_oom_score_adj() != LOWEST,
        "netns_mounts_under_state_dir": True,
        "enable_unprivileged_ports": True,  # these two are the defaults since 2.0
        "enable_unprivileged_icmp": True,
        "cni": {**_plugin_directory(bin_dir), "conf_dir": str(conf_dir)},
        "registry": {"config_path": str(run_dir / REGISTRIES)},
        "containerd": {"default_runtime_name": "runc", "runtimes": runtimes},
    }
    if selinux:
        cri["enable_selinux"] = True
    config = {
        "version": 2,
        "root": str(state_dir / "root"),
        "state": str(run_dir / "state"),
        "disabled_plugins": DISABLED_PLUGINS,
        "grpc": {"address": str(socket)},
        "debug": {"level": "warn"},  # at `info` it logs every call
        "plugins": {"io.containerd.grpc.v1.cri": cri},
    }
    files = {config_file: tomli_w.dumps(config), **cni.files(bin_dir, conf_dir)}
    command = [*LAUNCHER, "containerd", f"--config={config_file}"]
    return Daemon("containerd", command, f"unix://{socket}", files, registries.proxy_environment())


def installed_version() -> tuple[int, ...]:
    """Return the version of the machine's containerd, or () if it is unknown. Blocks."""
    command = [find_tool("containerd") or "containerd", "--version"]
    try:
        printed = subprocess.run(  # noqa: S603
            command, capture_output=True, text=True, timeout=VERSION_SECONDS, check=False
        ).stdout
    except OSError, subprocess.TimeoutExpired:
        return ()
    found = re.search(r"(\d+)\.(\d+)\.(\d+)", printed)
    return tuple(map(int, found.groups())) if found else ()


def _plugin_directory(bin_dir: Path) -> dict[str, Any]:
    """Return the setting for the CNI plugins' directory. containerd plans to remove `bin_dir`."""
    if installed_version() >= FIRST_WITH_BIN_DIRS:
        return {"bin_dirs": [str(bin_dir)]}
    return {"bin_dir": str(bin_dir)}


def _runtime(handler: str, state_dir: Path) -> dict[str, Any]:
    if is_shim(handler):
        # In a virtual machine, a privileged container must not get the node's devices.
        return {"runtime_type": handler, "privileged_without_host_devices": True}
    return {"runtime_type": RUNC_SHIM, "options": {"BinaryName": handler, "Root": str(state_dir)}}


def oci_runtimes(info: Mapping[str, str]) -> dict[str, str]:
    """Return the installed program of each handler in a verbose status, or {} if that is not containerd's."""
    try:
        config = json.loads(info["config"])["containerd"]
        found = {name: (own.get("options") or {}).get("BinaryName") or name for name, own in config["runtimes"].items()}
        installed = {name: program for name, program in found.items() if find_tool(program)}
        return {**installed, "": found[config["defaultRuntimeName"]]}
    except KeyError, ValueError, TypeError, AttributeError:
        return {}


def is_own(socket: Path) -> bool:
    """Return whether the containerd at a socket has a configuration that `daemon` wrote."""
    return SANDBOX_IMAGE.rpartition(":")[0] in read_or_empty(socket.with_name(CONFIG_FILE))


def allow_traversal(socket: Path) -> None:
    """Let every user pass through the two directories that Windlass created above a socket. Raises OSError.

    In a user namespace, runc reaches a container's root file system as an unprivileged user. All that is in these
    directories has a mode of its own.
    """
    for directory in socket.parents[:2]:
        mode = directory.stat().st_mode
        if not mode & stat.S_IXOTH:
            directory.chmod(mode | stat.S_IXGRP | stat.S_IXOTH)


def write_registries(socket: Path, settings: RegistrySettings) -> None:
    """Replace the registries' configuration of the containerd at a socket. Raises OSError."""
    directory = socket.with_name(REGISTRIES)
    shutil.rmtree(directory, ignore_errors=True)
    for registry in settings.registries:
        write_atomically(directory / registry / "hosts.toml", hosts_file(settings, registry))


def hosts_file(settings: RegistrySettings, registry: str) -> str:
    """Return a registry's `hosts.toml`. Pure."""

    def host(endpoint: Endpoint) -> dict[str, Any]:
        trust = {"ca": endpoint.ca_file} if endpoint.ca_file else {}
        return {"capabilities": ["pull", "resolve"], "override_path": True, **trust}

    *mirrors, own = settings.endpoints(registry)
    # containerd 1.6 ignores a file without a `host` table.
    return tomli_w.dumps(
        {"server": own.api_url, **host(own), "host": {mirror.api_url: host(mirror) for mirror in mirrors}}
    )
