"""A base image with this machine's Python and BusyBox. Its apt-get and pip only imitate the real ones."""

import importlib.util
import marshal
import os
import re
import shutil
import struct
import subprocess
import sys
import sysconfig
import tarfile
from importlib.machinery import SourceFileLoader
from pathlib import Path

from tests.support.saved_images import Saved, docker_archive, entry, folder, layer

PACKAGES = (
    "collections",
    "ctypes",
    "encodings",
    "importlib",
    "json",
    "pathlib",
    "re",
    "sysconfig",
    "urllib",
    "zipfile",
    "compression",
)
EXTENSIONS = re.compile(
    r"_?(ctypes|json|struct|posixsubprocess|select|math|zlib|binascii|random|sha\d*|blake2|md5|bisect|fcntl|grp)\."
)
APT_GET = b'#!/bin/sh\n[ "$1" != install ] || { mkdir -p /usr/share; echo "$@" >>/usr/share/installed; }\n'
PIP = b"""import os, sys, tarfile
tarfile.open(sys.argv[-1]).extractall("/source")
os.chdir("/source/" + os.listdir("/source")[0])
os.makedirs("/wheels")
sys.path.insert(0, ".")
import backend
backend.build_wheel("/wheels")
"""


def _bytecode(path):
    """Return the entry with a module's bytecode, from this machine's cache. The sources in the image have the time 0."""
    code = SourceFileLoader(path.stem, str(path)).get_code(path.stem)
    header = importlib.util.MAGIC_NUMBER + struct.pack("<III", 0, 0, path.stat().st_size)
    name = f"{path.parent}/__pycache__/{path.stem}.{sys.implementation.cache_tag}.pyc"
    return entry(name[1:], header + marshal.dumps(code))


def runnable_base(*, uncompiled=(), tools=("cat", "id", "mkdir", "rm", "sleep")):
    """Return the image as an archive. All modules but the `uncompiled` have bytecode, or each test would compile them."""
    python, library = Path(sys._base_executable).resolve(), Path(sysconfig.get_path("stdlib"))
    extensions = [path for path in library.glob("lib-dynload/*.so") if EXTENSIONS.match(path.name)]
    programs = [python, Path(shutil.which("busybox")), *extensions]
    linked = subprocess.run(["ldd", *programs], capture_output=True, text=True, check=False).stdout
    shared = [Path(os.path.normpath(path)) for path in re.findall(r"(/\S+) \(0x", linked)]  # conda's have `..`
    files = {*programs, *shared, *library.glob("*.py")}
    files.update(path for name in PACKAGES for path in (library / name).rglob("*.py"))
    members = [entry(str(path)[1:], path.read_bytes(), mode=0o755) for path in sorted(files)]
    members += [entry(f"tools/{name}", kind=tarfile.SYMTYPE, link=str(programs[1])) for name in tools]
    members += [_bytecode(path) for path in sorted(files) if path.suffix == ".py" and path.stem not in uncompiled]
    members += [
        entry("bin/sh", kind=tarfile.SYMTYPE, link=str(programs[1])),
        entry("tools/python3", kind=tarfile.SYMTYPE, link=str(python)),
        entry("usr/bin/apt-get", APT_GET, mode=0o755),
        entry(f"{str(library)[1:]}/pip.py", PIP),
        entry(f"{str(library)[1:]}/__pycache__/pip.{sys.implementation.cache_tag}.pyc"),  # Python ignores an empty one
        entry("etc/obsolete"),
        folder("tmp", 0o1777),
    ]
    return docker_archive(
        Saved([layer(*members)], config={"Env": ["PATH=/tools:/usr/bin:/bin"], "Volumes": {"/data": {}}})
    )
