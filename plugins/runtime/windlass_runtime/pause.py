"""Builds the sandbox image: one static program of about 150 bytes that sleeps forever.

The ELF file is assembled here and imported as a tar with this one file, so it needs no registry, compiler or busybox.
As process 1 without handlers it ignores SIGTERM, so sandboxes are stopped with SIGKILL, which is also faster. It
ignores SIGCHLD, so that the kernel reaps orphans if the pod's containers share its PID namespace.
"""

import hashlib
import io
import json
import struct
import tarfile

from windlass_runtime.linux import elf

REPOSITORY = "windlass/pause"
TAG = "2"
IMAGE = f"{REPOSITORY}:{TAG}"
PROGRAM = "/pause"
USER = "65535:65535"
"""Kubernetes' choice. As root without capabilities, pause could be traced by the root of a container that sees it."""
OOM_SCORE_ADJ = -998
"""As in Kubernetes: below the value of every container, so that the sandbox is killed last."""

_ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
_X86_IGNORE_CHLD = "6a006a006a006a014889e6bf1100000031d241ba08000000b80d0000000f05"
_ARM_SIGACTION = (0xD10083FF, 0xD2800029, 0xF90003E9, 0xF90007FF, 0xF9000BFF, 0xF9000FFF)
_ARM_IGNORE_CHLD = (0xD2800220, 0x910003E1, 0xD2800002, 0xD2800103, 0xD28010C8, 0xD4000001)
# A struct sigaction {SIG_IGN, 0, 0, 0} on the stack, then rt_sigaction(SIGCHLD, it, 0, 8).
_IGNORE_CHLD = {
    "x86_64": bytes.fromhex(_X86_IGNORE_CHLD),
    "aarch64": struct.pack("<12I", *_ARM_SIGACTION, *_ARM_IGNORE_CHLD),
}


def pause_program(machine: str) -> bytes:
    """Assemble the program for a machine as `uname -m` names it. Raises KeyError for an unknown one."""
    return elf.pausing_after(_IGNORE_CHLD[machine], machine)


def pause_layer(machine: str) -> bytes:
    """Return a tar with the program in it; the same bytes every time."""
    return _tar({PROGRAM.lstrip("/"): pause_program(machine)})


def pause_archive(machine: str, name: str) -> bytes:
    """Return the whole image in the format of `docker save`."""
    layer = pause_layer(machine)
    config = {
        "os": "linux",
        "architecture": _ARCHITECTURES[machine],
        "config": {"Entrypoint": [PROGRAM], "User": USER},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    documents = {"config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}
    return _tar({"layer.tar": layer, **documents})


def _tar(files: dict[str, bytes]) -> bytes:
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, content in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            info.mode = 0o755
            tar.addfile(info, io.BytesIO(content))
    return out.getvalue()
