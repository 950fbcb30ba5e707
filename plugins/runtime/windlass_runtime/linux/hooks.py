"""Runs the OCI hooks of a container's CDI devices where and when runc does. Standard library only.

| stages | process | namespaces |
|---|---|---|
| prestart, createRuntime | the shim, while the container waits before its `pivot_root` | the host's |
| createContainer | the container, before its `pivot_root` | the container's, with the host's programs |
| startContainer | the container, with its final user and privileges | the container's |
| poststart, poststop | the shim | the host's |

A hook reads the container's state on stdin, and finds the root file system in the `config.json` of the state's bundle.
It gets only its own variables: with the container's, an image could set LD_PRELOAD for a program of the host's root.
"""

import contextlib
import json
import os
import signal
import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Any, BinaryIO

from windlass_runtime.linux import defaults
from windlass_runtime.linux import syscalls as sys_

OCI_VERSION = "1.0.2"
DEFAULT_TIMEOUT_SECONDS = 120
"""For a hook without a timeout. The kubelet waits as long for a container's start."""
REPORTED_BYTES = 1000
HOST_NAMESPACES = ("net", "ipc", "uts", "pid")


class Hooks:
    """The hooks of one container. Create it in the shim, before that leaves the host's namespaces."""

    def __init__(self, directory: Path, config: Mapping[str, Any]) -> None:
        self._config = config
        self._hooks = config["cdi"]["hooks"]
        self._root = directory.absolute() / "root"
        self._bundle = directory.absolute() / "bundle"
        self._pid = 0
        self._host = [os.open(f"/proc/self/ns/{name}", os.O_RDONLY) for name in HOST_NAMESPACES]
        self._shim_end, self._container_end = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)

    def attend(self, pid: int) -> None:
        """In the shim, after the fork: return to the host, and run its hooks once the container's mounts are ready."""
        self._pid = pid
        self._container_end.close()
        with self._shim_end, contextlib.suppress(ConnectionError):
            try:
                self._return_to_host()
                if not self._shim_end.recv(1):
                    return  # the container has failed, and reports why
                self._write_bundle(f"/proc/{pid}/root{self._root}")  # the host does not see the container's mounts
                self._run("prestart", "creating")
                self._run("createRuntime", "creating")
                self._write_bundle(str(self._root))
            except OSError as error:
                self._shim_end.send(json.dumps({"problem": str(error)}).encode())
            else:
                self._shim_end.send(json.dumps({"pid": pid}).encode())

    def before_pivot(self) -> None:
        """In the container: wait for the host's hooks, then run its own. Raises OSError."""
        self._shim_end.close()
        for descriptor in self._host:
            os.close(descriptor)
        with self._container_end:
            self._container_end.send(b"R")
            response = json.loads(self._container_end.recv(1 << 16))
        if "problem" in response:
            raise OSError(response["problem"])
        self._pid = response["pid"]
        self._run("createContainer", "creating")

    def before_exec(self) -> None:
        """In the container, as its user: run the hooks whose programs are in the image. Raises OSError."""
        self._run("startContainer", "created")

    def after_start(self) -> None:
        """In the shim: run the poststart hooks. Raises OSError."""
        self._run("poststart", "running")

    def after_exit(self) -> str:
        """In the shim: run all poststop hooks, and return their failures."""
        problems = []
        for hook in self._of("poststop"):
            try:
                _run_hook(hook, self._state("stopped"))
            except OSError as error:
                problems.append(str(error))
        return "; ".join(problems)

    def _return_to_host(self) -> None:
        for descriptor in self._host:
            sys_.enter(descriptor, 0)
            os.close(descriptor)

    def _of(self, stage: str) -> list[Mapping[str, Any]]:
        return [hook for hook in self._hooks if hook["stage"] == stage]

    def _run(self, stage: str, status: str) -> None:
        for hook in self._of(stage):
            _run_hook(hook, self._state(status))

    def _state(self, status: str) -> dict[str, Any]:
        return {
            "ociVersion": OCI_VERSION,
            "id": self._config["id"],
            "status": status,
            "pid": 0 if status == "stopped" else self._pid,
            "bundle": str(self._bundle),
            "annotations": self._config["device_annotations"],
        }

    def _write_bundle(self, root: str) -> None:
        self._bundle.mkdir(mode=0o700, exist_ok=True)
        (self._bundle / "config.json").write_text(json.dumps(_oci_config(self._config, root)))


def _oci_config(config: Mapping[str, Any], root: str) -> dict[str, Any]:
    """Return the parts of an OCI configuration that describe a container's files and program."""
    uid, _, gid = config["user"].partition(":")
    user = {"uid": int(uid), "gid": int(gid)} if uid.isdecimal() and gid.isdecimal() else {"username": uid}
    env = [f"{name}={value}" for name, value in config["env"].items()]
    mounts = [
        {"destination": mount["container_path"], "source": mount["host_path"], "type": "bind"}
        for mount in config["mounts"]
    ]
    return {
        "ociVersion": OCI_VERSION,
        "root": {"path": root, "readonly": config["readonly_rootfs"]},
        "process": {"user": user, "args": config["argv"], "env": env, "cwd": config["working_dir"]},
        "mounts": mounts,
        "annotations": config["device_annotations"],
        "linux": {"cgroupsPath": f"/{config['cgroup'].lstrip('/')}"},
    }


def _run_hook(hook: Mapping[str, Any], state: Mapping[str, Any]) -> None:
    """Run a hook to its end. Raises OSError with the end of its output."""
    title = f"the {hook['stage']} hook {hook['path']} of a CDI device"
    timeout_seconds = hook["timeout_seconds"] or DEFAULT_TIMEOUT_SECONDS
    with _memory_file(json.dumps(state).encode()) as stdin, _memory_file(b"") as output:
        with sys_.describing(f"cannot run {title}"):
            pid = _spawn(hook, stdin.fileno(), output.fileno())
        if not hook["stage"].endswith("Container"):  # it would inherit the shim's protection from the OOM killer
            with contextlib.suppress(OSError):
                Path(f"/proc/{pid}/oom_score_adj").write_text("1000")
        has_exited = sys_.exits_within(pid, timeout_seconds)
        if not has_exited:
            os.killpg(pid, signal.SIGKILL)
        code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        size = os.fstat(output.fileno()).st_size
        printed = os.pread(output.fileno(), REPORTED_BYTES, max(size - REPORTED_BYTES, 0))
    if not has_exited:
        raise OSError(f"{title} did not finish within {timeout_seconds} s")
    if code:
        raise OSError(f"{title} failed with exit code {code}: {printed.decode(errors='replace').strip()}")


def _memory_file(content: bytes) -> BinaryIO:
    descriptor = sys_.memfd_create("hook")
    os.pwrite(descriptor, content, 0)
    return os.fdopen(descriptor, "rb", buffering=0)


def _spawn(hook: Mapping[str, Any], stdin: int, output: int) -> int:
    env = dict(entry.partition("=")[::2] for entry in hook["env"])
    streams = [(os.POSIX_SPAWN_DUP2, source, target) for target, source in enumerate((stdin, output, output))]
    argv = hook["args"] or [hook["path"]]
    return os.posix_spawn(
        hook["path"], argv, env, file_actions=streams, setpgroup=0, setsigdef=defaults.IGNORED_SIGNALS
    )
