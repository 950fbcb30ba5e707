"""Base images that look like Python's to the builder, and a view of the images that it builds."""

import gzip
import json
import subprocess
import sys
import tarfile

from uv import find_uv_bin

from tests.support.saved_images import ARCHITECTURE, Saved, entry, layer

SITE_PACKAGES = "venv/lib/python3.12/site-packages"
PROJECT = '[project]\nname = "my-app"\nversion = "1.2"\nrequires-python = ">=3.11"\ndependencies = [{}]\n'
NATIVE_TAGS = ("manylinux_2_28_x86_64", "manylinux_2_39_x86_64", "manylinux_2_17_aarch64", "musllinux_1_2_aarch64")


def python_base(version="3.12", *, glibc=36, architecture=ARCHITECTURE, programs=(), **config):
    """Return an image with the layout of the official ones. Without `glibc`, it has musl. Its programs do not run."""
    loader = b"/lib64/ld-linux.so.2" if glibc else b"/lib/ld-musl.so.1"
    libc = [entry("usr/lib/libc.so.6", f"\0GLIBC_2.2.5\0GLIBC_2.{glibc}\0".encode())] if glibc else []
    python = layer(
        entry(f"usr/local/bin/python{version}", loader, mode=0o755),
        entry("usr/local/bin/python3", kind=tarfile.SYMTYPE, link=f"python{version}"),
        *map(entry, programs),
    )
    defaults = {"Env": ["PATH=/usr/local/bin:/usr/bin", f"PYTHON_VERSION={version}.4"], "Cmd": ["python3"], **config}
    return Saved([layer(entry("etc/os-release"), *libc), python], ["python:slim"], defaults, architecture)


def write_files(directory, files):
    """Write a text for each relative path, and return the directory."""
    for name, text in files.items():
        (directory / name).parent.mkdir(parents=True, exist_ok=True)
        (directory / name).write_text(text)
    return directory


def uv(directory, *arguments):
    subprocess.run([find_uv_bin(), *arguments, "-q", "--python", sys.executable], cwd=directory, check=True)


class BuiltImage:
    """The content of an `Image`, which outlasts its builder. Layers map names to texts or link targets."""

    def __init__(self, image):
        self.digest = image.digest
        self.layer_digests = [blob.digest for blob in image.blobs[1:]]
        self.config = json.loads(image.blobs[0].path.read_bytes())
        self.dependencies, self.code = map(_files_of, image.blobs[-2:])
        self.added = [_files_of(blob) for blob in image.blobs[3:]]
        metadata = [name for files in self.added[:-1] for name in files if name.endswith("/METADATA")]
        self.installed = {name.split("/")[-2].removesuffix(".dist-info") for name in metadata}


def _files_of(blob):
    with gzip.open(blob.path) as plain, tarfile.open(fileobj=plain) as tar:
        members = [member for member in tar if not member.isdir()]
        return {member.name: member.linkname or tar.extractfile(member).read().decode() for member in members}
