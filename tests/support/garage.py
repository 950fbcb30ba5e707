"""An image for `windlass-garage`, from the programs of this machine."""

import re
import shutil
import tarfile
from pathlib import Path

from tests.support.saved_images import Saved, docker_archive, entry, layer
from tests.support.sites import shell
from windlass.testing.dockerd import APPLETS, busybox_layer

PROGRAMS = ("garage", "chattr", "lsattr")
NEEDED_APPLETS = ("chmod", "cut", "grep", "rm", "sha256sum")


def garage_archive():
    return docker_archive(Saved(garage_layers(), ["garage:1"]))


def garage_layers():
    files = {}
    for name in PROGRAMS:
        path = shutil.which(name)
        assert path, f"{name} is not on the PATH"
        files[f"bin/{name}"] = path
        for library in re.findall(r"(/\S+) \(0x", shell("ldd", path, check=False)):
            is_loader = Path(library).name.startswith("ld-")
            files[library[1:] if is_loader else f"lib/{Path(library).name}"] = library
    entries = [entry(name, Path(path).read_bytes(), mode=0o755) for name, path in files.items()]
    links = [entry(f"bin/{name}", kind=tarfile.SYMTYPE, link="busybox") for name in {*NEEDED_APPLETS} - {*APPLETS}]
    return [busybox_layer(), layer(*entries, *links)]
