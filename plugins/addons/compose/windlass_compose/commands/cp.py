"""`compose cp`, by way of `tar` in the container."""

import io
import os
import posixpath
import shutil
import sys
import tarfile
from collections.abc import Sequence
from pathlib import Path, PurePosixPath
from tempfile import TemporaryFile
from typing import IO

import click

from windlass import WindlassError
from windlass.plugin.hostfs.files import staging_directory
from windlass.plugin.interfaces.exec_extras import ARCHIVE_COMMAND
from windlass_cli.public import run_in_container
from windlass_compose.commands.idle_copy import idle_copy, is_in_volume
from windlass_compose.commands.options import flag, ignored, index_option
from windlass_compose.commands.target import Target, report
from windlass_compose.status import Container, Service

PERMISSIONS = 0o777
RESOLVE = 'readlink -f "$0" || echo "$0"'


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
    (origin, read) = _split(source)
    (service, written) = _split(destination)
    if bool(origin) == bool(service):
        raise click.UsageError("exactly one of the paths must be SERVICE:PATH")
    found, containers = _choose(target, origin or service, index)
    running = [container for container in containers if container.state == "running"]
    try:
        if origin and running:
            _download(target, running[0], read, written, follows=follow_link)
        elif origin:
            _download_stopped(target, found, containers[0], read, written, follows=follow_link)
        elif running:
            for container in running:
                _upload(target, container, read, written, keeps_owners=archive, follows=follow_link)
        else:
            with idle_copy(target, found, containers[0]) as idle:
                _check_kept(target, found, idle, read, written)
                _upload(target, idle, read, written, keeps_owners=archive, follows=follow_link)
    except (OSError, tarfile.TarError) as error:
        raise WindlassError(f"cannot copy {source} to {destination}: {error}") from None


def _choose(target: Target, name: str, index: int) -> tuple[Service, Sequence[Container]]:
    """Return a service with its containers, or only the one with an `index` above 0. Raises WindlassError if none."""
    for service in target.select([name]):
        containers = service.containers[index - 1 : index] if index else service.containers
        if service.workload["kind"] == "DaemonSet":  # each of its nodes has other files
            return service, target.running(name, index)
        if containers:
            return service, containers
    raise WindlassError(f'service "{name}" is not running' + (f" container #{index}" if index else ""))


def _check_kept(target: Target, service: Service, idle: Container, source: str, path: str) -> None:
    """Raise OSError if the service's next container would lack a file that is copied to a path."""
    candidates = (path, posixpath.join(path, posixpath.basename(source.rstrip("/"))))
    if not any(is_in_volume(service, _resolved(target, idle, candidate)) for candidate in candidates):
        raise OSError(
            f"service {service.name} is not running, and its next container keeps only the files in volumes; "
            "start it first, or mount a volume there"
        )


def _resolved(target: Target, container: Container, path: str) -> str:
    output = io.BytesIO()
    _run(target, container, "sh", "-c", RESOLVE, path, stdout=output)
    return posixpath.normpath(os.fsdecode(output.getvalue()).removesuffix("\n"))


def _download_stopped(
    target: Target, service: Service, container: Container, path: str, destination: str, *, follows: bool
) -> None:
    """Copy from a volume or from an exited container. The image's version of a file stands in only if none has run."""
    if container.pod and container.id and not is_in_volume(service, posixpath.normpath(path)):
        _download_exited(target, container, path, destination, follows=follows)
        return
    with idle_copy(target, service, container) as idle:
        is_kept = is_in_volume(service, _resolved(target, idle, path))
        if not is_kept and container.state != "created":
            raise OSError(
                f"the container of service {service.name} was removed, with the files outside its volumes; "
                f"to read those of its image, use `windlass compose run --rm {service.name}`"
            )
        _download(target, idle, path, destination, follows=follows)


def _download_exited(target: Target, container: Container, path: str, destination: str, *, follows: bool) -> None:
    name = posixpath.basename(path.rstrip("/")) or "."
    with TemporaryFile(dir=staging_directory()) as file:
        _run(target, container, ARCHIVE_COMMAND, path if path.strip("/") else "/.", stdout=file)
        file.seek(0)
        with tarfile.open(fileobj=file, mode="r:") as archive:
            first = archive.next()
        if follows and first and first.issym():
            raise OSError(f"-L needs a running container; copy the link's target, {first.linkname}")
        file.seek(0)
        if destination == "-":
            shutil.copyfileobj(file, sys.stdout.buffer)
        else:
            _save(file, name, destination)


def _split(argument: str) -> tuple[str, str]:
    """Return the service, or '' for a local path, and the path. In a container, paths start at the root."""
    service, has_colon, path = argument.partition(":")
    return (service, posixpath.join("/", path)) if has_colon and not argument.startswith((".", "/")) else ("", argument)


def _run(
    target: Target, container: Container, *command: str, stdin: int | None = None, stdout: IO[bytes] | None = None
) -> None:
    code = run_in_container(target.scope, container.pod, container.key, command, stdin=stdin, stdout=stdout)
    if code:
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
    directory = path
    name = posixpath.basename(source.rstrip("/"))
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
        _save(file, name, destination)


def _save(file: IO[bytes], name: str, destination: str) -> None:
    with tarfile.open(fileobj=file, mode="r:") as archive:
        local = Path(destination)
        is_directory = all(one.isdir() for one in archive.getmembers()[:1])
        if destination.endswith("/") and not local.is_dir() and not is_directory:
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
