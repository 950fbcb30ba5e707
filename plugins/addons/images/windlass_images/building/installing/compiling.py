"""Builds the wheel of a source distribution in a container of the base image, which is then discarded."""

import asyncio
import hashlib
import posixpath
import shutil
import tarfile
import urllib.error
import urllib.parse
import urllib.request
from base64 import b64encode
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from windlass_images.building.errors import BuildError
from windlass_images.building.indexes import index_variables
from windlass_images.building.layers import write_layer
from windlass_images.building.running import OWN_DIRECTORY, Step
from windlass_images.building.running.steps import APT, Steps
from windlass_images.building.stack import Stack
from windlass_images.image import Layer

LIBRARIES = {
    "psycopg2": ("libpq-dev", "libpq5"),
    "psycopg-c": ("libpq-dev", "libpq5"),
    "mysqlclient": ("libmariadb-dev", "libmariadb3"),
}
"""Debian's packages for the database drivers that publish no wheels: the one to build with, and the one to run with."""
WHEELS = "/wheels"
DOWNLOAD_SECONDS = 120


async def compile_wheel(
    name: str, source: Mapping[str, Any], stack: Stack, steps: Steps, debian_packages: Sequence[str]
) -> Layer:
    """Return a layer with the wheel of an archive, which is described as in pylock.toml. Raises BuildError."""
    archive = await asyncio.to_thread(fetch_archive, source, steps.scratch)
    location = f"{OWN_DIRECTORY}/{archive.name}"
    stack = stack.with_layers(source=await asyncio.to_thread(write_layer, {location: archive}, steps.scratch))
    packages = ["build-essential", "pkg-config", *LIBRARIES.get(name, ())[:1], *debian_packages]
    if stack.interpreter.path.startswith("/usr/bin/"):
        packages += ["python3-dev", "python3-pip"]
    commands = [
        ["/bin/sh", "-c", f"{APT} || echo continuing without them", "apt", *packages],  # the base image may have them
        [stack.interpreter.path, "-m", "pip", "wheel", "--use-pep517", "--no-deps", f"--wheel-dir={WHEELS}", location],
    ]
    return await steps.layer_of(Step(f"compiling {name}", commands, _pip_variables(), collected=WHEELS), stack)


def unpack_wheel(layer: Layer, directory: Path) -> Path:
    """Copy the wheel out of the result of `compile_wheel`. Blocks."""
    with tarfile.open(layer.blob.path) as tar:
        for member in tar:
            is_wheel = member.name.endswith(".whl") and member.isfile()
            content = tar.extractfile(member) if is_wheel else None
            if content:
                path = directory / posixpath.basename(member.name)
                with path.open("wb") as file:
                    shutil.copyfileobj(content, file)
                return path
    raise BuildError("pip wrote no wheel")


def _pip_variables() -> dict[str, str]:
    """Return the index for the package's build requirements. It reaches the container through its standard input."""
    variables = index_variables()
    index = variables.get("UV_DEFAULT_INDEX") or variables.get("UV_INDEX_URL") or ""
    return {"PIP_INDEX_URL": index} if index.startswith("http") else {}


def fetch_archive(source: Mapping[str, Any], directory: Path) -> Path:
    """Copy or download an archive, and verify it."""
    url = urllib.parse.urlsplit(Path(source["path"]).as_uri() if "path" in source else source["url"])
    # The URL appears in error messages, so it must have no password.
    url = url._replace(netloc=url.netloc.rpartition("@")[2])
    request = urllib.request.Request(url.geturl())  # noqa: S310 - uv has fetched the same URL
    login = _login(url.netloc)
    if login:
        request.add_unredirected_header("Authorization", f"Basic {b64encode(login.encode()).decode()}")
    path = directory / posixpath.basename(urllib.parse.unquote(url.path))
    try:
        with (
            urllib.request.urlopen(request, timeout=DOWNLOAD_SECONDS) as response,  # noqa: S310 - as above
            path.open("wb") as file,
        ):
            shutil.copyfileobj(response, file)
    except (OSError, ValueError) as error:
        if isinstance(error, urllib.error.HTTPError):
            error.close()  # it holds the connection
        raise BuildError(f"cannot download {url.geturl()}: {error}") from error
    with path.open("rb") as written:
        digest = hashlib.file_digest(written, "sha256").hexdigest()
    if source.get("hashes", {}).get("sha256", digest) != digest:
        raise BuildError(f"{url.geturl()} does not have the hash that the index or the lock file states")
    return path


def _login(host: str) -> str:
    """Return `USER:PASSWORD` from the URL of an index on a host, or ''."""
    urls = [urllib.parse.urlsplit(word) for value in index_variables().values() for word in value.split()]
    logins = (url.netloc.rpartition("@") for url in urls)
    return next((urllib.parse.unquote(login) for login, _, other in logins if login and other == host), "")
