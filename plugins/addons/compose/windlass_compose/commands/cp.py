"""`compose cp`, by way of `tar` in the container."""

import os
import posixpath
import shutil
import sys
import tarfile
from pathlib import Path, PurePosixPath
from tempfile import TemporaryFile
from typing import IO

import click

from windlass import WindlassError
from windlass.plugin.hostfs.files import staging_directory
from windlass_cli.public import run_in_container
from windlass_compose.commands.options import flag, ignored, index_option
from windlass_compose.commands.target import Target, report
from windlass_compose.status import Container

PERMISSIONS = 0o777


@click.command("cp")
@flag("-a --archive", "Keep the owners of files that are copied into a container.")
@flag("-L --follow-link", "If the source is a link, copy its target.")
@index_option
@ignored("--all")
@click.argument("source")
@click.argument("destination")
@click.pass_obj
def cp_command(target: Target, source: str, destination: str, index: int, *, archive: bool, follow_link: bool) -> None:
    """Copy files between SERVICE:PATH and a local path, or - for a tar archive. The container needs `tar`."""
    (origin, read), (service, written) = _split(source), _split(destination)
    if bool(origin) == bool(service):
        raise click.UsageError("exactly one of the paths must be SERVICE:PATH")
    try:
        if origin:
            _download(target, target.running(origin, index)[0], read, written, follows=follow_link)
        for container in target.running(service, index) if service else ():
            _upload(target, container, read, written, keeps_owners=archive, follows=follow_link)
    except (OSError, tarfile.TarError) as error:
        raise WindlassError(f"cannot copy {source} to {destination}: {error}") from None


def _split(argument: str) -> tuple[str, str]:
    """Return the service, or '' for a local path, and the path. In a container, paths start at the root."""
    service, has_colon, path = argument.partition(":")
    return (service, posixpath.join("/", path)) if has_colon and not argument.startswith((".", "/")) else ("", argument)


def _run(
    target: Target, container: Container, *command: str, stdin: int | None = None, stdout: IO[bytes] | None = None
) -> None:
    if code := run_in_container(target.scope, container.pod, container.key, command, stdin=stdin, stdout=stdout):
        raise OSError(f"{command[0]} exited with code {code} in {container.name}")


def _upload(target: Target, container: Container, source: str, path: str, *, keeps_owners: bool, follows: bool) -> None:
    if source == "-":
        _run(target, container, "tar", "-xpf", "-", "-C", path, stdin=0)
        return

    def owned(member: tarfile.TarInfo) -> tarfile.TarInfo:
        member.uname = member.gname = ""
        member.uid, member.gid = (member.uid, member.gid) if keeps_owners else (0, 0)
        return member

    local = Path(source).resolve() if follows or source.endswith(("/", "/.")) else Path(source)
    directory, name = path, posixpath.basename(source.rstrip("/"))
    name = "." if name in ("", "..") else name
    if run_in_container(target.scope, container.pod, container.key, ["test", "-d", path]):
        if path.endswith("/") and not local.is_dir():
            raise OSError(f"the container has no directory {path}")
        directory, name = posixpath.split(path.rstrip("/"))
    with TemporaryFile(dir=staging_directory()) as file:
        with tarfile.open(fileobj=file, mode="w", format=tarfile.GNU_FORMAT) as archive:
            # An entry for the directory itself would change the owner and the mode of the destination.
            for found, stored in ((child, child.name) for child in local.iterdir()) if name == "." else [(local, name)]:
                archive.add(found, stored, filter=owned)
        file.seek(0)
        _run(target, container, "tar", "-xpf", "-", "-C", directory, stdin=file.fileno())


def _download(target: Target, container: Container, path: str, destination: str, *, follows: bool) -> None:
    directory, name = posixpath.split(path.rstrip("/") or "/.")
    # With /. at its end, tar follows a link to a directory. -h would also follow the links inside.
    is_directory = follows and not run_in_container(target.scope, container.pod, container.key, ["test", "-d", path])
    options, member = ("-cf", f"./{name}/.") if is_directory else ("-chf" if follows else "-cf", f"./{name}")
    command = ("tar", options, "-", "-C", directory, member)
    if destination == "-":
        _run(target, container, *command, stdout=sys.stdout.buffer)
        return
    with TemporaryFile(dir=staging_directory()) as file:
        _run(target, container, *command, stdout=file)
        file.seek(0)
        with tarfile.open(fileobj=file, mode="r:") as archive:
            local = Path(destination)
            if (
                destination.endswith("/")
                and not local.is_dir()
                and not all(one.isdir() for one in archive.getmembers()[:1])
            ):
                raise OSError(f"there is no directory {destination}")
            extract(archive, name, local.resolve() / name if local.is_dir() else local.resolve())


def extract(archive: tarfile.TarFile, name: str, root: Path) -> None:
    """Write an archive's `name` to `root`, and nothing elsewhere, whatever the container has sent. Raises OSError."""
    directories = []
    for member in archive:
        stored = PurePosixPath(member.name)
        if ".." in stored.parts or stored.is_absolute() or not stored.is_relative_to(name):
            raise OSError(f"the container sent {member.name!r}, which was not requested")
        path = root / stored.relative_to(name)
        if path.parent.resolve() != path.parent:
            raise OSError(f"{member.name!r} would be written through a link")
        if not (member.isdir() or member.isfile() or member.issym() or member.islnk()):
            report(f"warning: {member.name} is a special file, and is left out")
            continue
        if path.is_symlink() or (path.is_file() and not member.isdir()):
            path.unlink()
        if member.isdir():
            directories += [] if path.is_dir() else [(path, member.mode)]
            path.mkdir(exist_ok=True)
        elif member.issym():
            path.symlink_to(member.linkname)
        else:
            _write(archive, member, path)
    for path, mode in reversed(directories):
        path.chmod(mode & PERMISSIONS)


def _write(archive: tarfile.TarFile, member: tarfile.TarInfo, path: Path) -> None:
    try:
        content = archive.extractfile(member)
    except (KeyError, RecursionError):
        content = None
    if content is None:
        raise OSError(f"{member.name!r} is a link to no file of the archive")
    with open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        shutil.copyfileobj(content, file)
    path.chmod(member.mode & PERMISSIONS)
    os.utime(path, (member.mtime, member.mtime))
