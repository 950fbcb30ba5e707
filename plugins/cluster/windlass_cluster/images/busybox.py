"""The image busybox:local, built from the machine's static busybox, so that examples and checks need no registry."""

import hashlib
import io
import json
import platform
import ssl
import subprocess
import tarfile
import tempfile
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path

from windlass.apimachinery.meta import is_ready
from windlass.apimachinery.types import Obj
from windlass.cli.local.api import fetch
from windlass.errors import ConfigError
from windlass.plugin.hostfs.files import staging_directory
from windlass.plugin.hostfs.packages import install_hint
from windlass_cluster.api import error_message
from windlass_cluster.hosts.host_network import find_program
from windlass_cluster.images.copies import read_copies
from windlass_cluster.images.upload import images_path, send_archive

IMAGE = "busybox:local"
ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
LIST_SECONDS = 60
ELF_HEADERS_BYTES = 4096
"""The name of the loader follows the program headers, in the file's first page."""
ACCOUNTS = {
    "etc/passwd": b"root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n",
    "etc/group": b"root:x:0:\nnogroup:x:65534:\n",
}


def usable_nodes(nodes: Iterable[Obj]) -> list[str]:
    """Return the names of the Nodes that are Ready and can run this machine's busybox."""
    return [
        node["metadata"]["name"]
        for node in nodes
        if is_ready(node) and node["status"]["nodeInfo"]["architecture"] == ARCHITECTURE
    ]


def other_nodes(nodes: Iterable[Obj]) -> list[str]:
    """Return the names of the Nodes that have another architecture than this machine's busybox."""
    return [
        node["metadata"]["name"]
        for node in nodes
        if node.get("status", {}).get("nodeInfo", {}).get("architecture", "") not in ("", ARCHITECTURE)
    ]


def ensure_busybox(
    server: str, context: ssl.SSLContext, nodes: Sequence[str], store_copy: Callable[[Path], object] | None = None
) -> None:
    """Import the image on each node that has none of that name. Raises ConfigError and ImagesError.

    `store_copy` gets the archive first, for the machines that join later. An image of that name may be the user's own,
    so there is no copy if a node has one, and nothing is imported if the nodes can fetch one from the cluster.
    """
    missing = [node for node in nodes if not _has_image(server, context, node)]
    if not missing or _cluster_has_copy(server, context):
        return
    with tempfile.NamedTemporaryFile(suffix=".tar", dir=staging_directory()) as file:
        file.write(busybox_archive())
        file.flush()
        if store_copy is not None and len(missing) == len(nodes):
            store_copy(Path(file.name))
        for node in missing:
            send_archive(server, context, node, Path(file.name))


def _cluster_has_copy(server: str, context: ssl.SSLContext) -> bool:
    copy = read_copies(server, context).get(IMAGE)
    return copy is not None and not copy["digests"].keys().isdisjoint(("any", f"linux/{ARCHITECTURE}"))


def _has_image(server: str, context: ssl.SSLContext, node: str) -> bool:
    code, body = fetch(server, images_path(node), context, timeout=60)
    if code != 200:
        raise ConfigError(f"cannot list the images of node {node}: {error_message(code, body)}")
    names = {name for item in json.loads(body)["items"] for name in item["names"]}
    return not names.isdisjoint((IMAGE, f"docker.io/library/{IMAGE}"))  # some runtimes list the normalized name


def busybox_archive() -> bytes:
    """Return the image as an archive for `send_archive`. Raises ConfigError if the machine has no static busybox."""
    layer = _layer()
    config = {
        "architecture": ARCHITECTURE,
        "os": "linux",
        "config": {"Env": ["PATH=/bin"], "Cmd": ["sh"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [IMAGE], "Layers": ["layer.tar"]}]
    documents = {"manifest.json": json.dumps(manifest).encode(), "config.json": json.dumps(config).encode()}
    return _tar({**documents, "layer.tar": layer})


def _layer() -> bytes:
    # On Alpine and openSUSE, `busybox` is linked dynamically.
    path = find_program("busybox.static") or find_program("busybox-static") or find_program("busybox")
    program = Path(path).read_bytes() if path else b""
    if path is None or b"/ld-" in program[:ELF_HEADERS_BYTES]:  # a dynamic executable names its loader there
        raise ConfigError(f"the image {IMAGE} is built from a static busybox; {install_hint('busybox-static')}")
    listing = subprocess.check_output([path, "--list"], text=True, timeout=LIST_SECONDS)  # noqa: S603 - system program
    applets = listing.split()
    directories = dict.fromkeys(("bin", "dev", "etc", "proc", "root", "sys"), 0o755) | {"tmp": 0o1777}
    links = [f"bin/{applet}" for applet in applets if applet != "busybox"]
    return _tar({"bin/busybox": program, **ACCOUNTS}, directories, links)


def _tar(files: Mapping[str, bytes], directories: Mapping[str, int] | None = None, links: Iterable[str] = ()) -> bytes:
    """Pack directories with their modes, files, and symbolic links to busybox."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        for name, mode in (directories or {}).items():
            entry = tarfile.TarInfo(name)
            entry.type = tarfile.DIRTYPE
            entry.mode = mode
            tar.addfile(entry)
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            entry.mode = 0o755 if name.startswith("bin/") else 0o644
            tar.addfile(entry, io.BytesIO(content))
        for name in links:
            entry = tarfile.TarInfo(name)
            entry.type = tarfile.SYMTYPE
            entry.linkname = "busybox"
            tar.addfile(entry)
    return out.getvalue()
