"""Download files, verify them, and unpack wheels."""

import hashlib
import shutil
import zipfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path, PurePosixPath

import requests

from windlass.config.helper_environment import WHEEL_SCRIPTS
from windlass.files import atomic_file, make_directories, sync_directory, sync_file
from windlass_cluster.rollouts.model import File, RolloutError

DOWNLOAD_SECONDS = 60.0
MAX_UNPACKED_BYTES = 4 << 30
IMPORTABLE = ("purelib", "platlib")


def download(directory: Path, from_store: Callable[[File], Iterable[bytes]], file: File) -> Path:
    """Return the path of a file with the recorded hash, after downloading it if necessary. Raises RolloutError."""
    if not file.has_valid_names:
        raise RolloutError(f"{file.name!r} is not a file name with a SHA-256 hash")
    path = directory / file.sha256 / file.name
    if path.exists():
        return path
    make_directories(path.parent)
    digest = hashlib.sha256()
    size = 0
    with atomic_file(path, sync=True) as target:
        for part in _from_url(file) if file.url else from_store(file):
            digest.update(part)
            size += target.write(part)
            if size > (file.size or MAX_UNPACKED_BYTES):
                raise RolloutError(f"{file.name} is larger than was recorded; install it again")
        if digest.hexdigest() != file.sha256:
            raise RolloutError(
                f"{file.name} has the SHA-256 hash {digest.hexdigest()}, but {file.sha256} was recorded; "
                "install it again"
            )
    return path


def _from_url(file: File) -> Iterator[bytes]:
    try:
        with requests.get(file.url, stream=True, timeout=DOWNLOAD_SECONDS) as response:
            response.raise_for_status()
            yield from response.iter_content(1 << 20)
    except requests.RequestException as error:
        raise RolloutError(f"cannot download {file.name}: {error}") from error


def unpack_wheel(wheel: Path, directory: Path, *, with_scripts: bool = False) -> None:
    """Write a wheel's importable files into a directory, as regular files. Raises RolloutError.

    Headers and data files, which an installer would put elsewhere on the machine, are left out. So are scripts, unless
    `with_scripts` puts them into the folder `WHEEL_SCRIPTS`.
    """
    try:
        with zipfile.ZipFile(wheel) as archive:
            if sum(member.file_size for member in archive.infolist()) > MAX_UNPACKED_BYTES:
                raise RolloutError(f"{wheel.name} unpacks to more than {MAX_UNPACKED_BYTES >> 30} GiB")
            for member in archive.infolist():
                parts = _destination(wheel, member)
                is_script = parts[:1] == (WHEEL_SCRIPTS,)
                if parts and (with_scripts or not is_script):
                    path = directory.joinpath(*parts)
                    path.parent.mkdir(parents=True, exist_ok=True)
                    with archive.open(member) as source, path.open("wb") as target:
                        shutil.copyfileobj(source, target)
                    mode = member.external_attr >> 16  # ZIP keeps the Unix mode in the upper 16 bits
                    path.chmod(0o755 if is_script or mode & 0o111 else 0o644)
    except zipfile.BadZipFile as error:
        raise RolloutError(f"{wheel.name} is not a valid wheel: {error}") from error


def _destination(wheel: Path, member: zipfile.ZipInfo) -> tuple[str, ...]:
    path = PurePosixPath(member.filename)
    if path.is_absolute() or ".." in path.parts:
        raise RolloutError(f"{wheel.name} has the file {member.filename!r}, which is outside its directory")
    if member.is_dir():
        return ()
    if len(path.parts) > 2 and path.parts[0].endswith(".data"):
        if path.parts[1] == "scripts" and len(path.parts) == 3:
            return (WHEEL_SCRIPTS, path.name)
        return path.parts[2:] if path.parts[1] in IMPORTABLE else ()
    return path.parts


def install_wheel(wheel: Path, directory: Path) -> None:
    """Unpack a wheel into a new directory, which is complete once it exists, also after a power failure."""
    unfinished = directory.with_suffix(".new")
    shutil.rmtree(unfinished, ignore_errors=True)
    make_directories(unfinished)
    unpack_wheel(wheel, unfinished, with_scripts=True)
    for path in (*unfinished.rglob("*"), unfinished):
        if path.is_dir():
            sync_directory(path)
        else:
            sync_file(path)
    unfinished.rename(directory)
    sync_directory(directory.parent)
