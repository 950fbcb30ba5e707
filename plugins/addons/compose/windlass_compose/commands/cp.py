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

from windlass import Obj, WindlassError
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.plugin.hostfs.files import staging_directory
from windlass.plugin.interfaces.exec_extras import ARCHIVE_COMMAND
from windlass_cli.public import run_in_container
from windlass_compose.commands.idle_copy import idle_copy, is_in_volume
from windlass_compose.commands.options import flag, ignored, index_option
from windlass_compose.commands.target import Target, report
from windlass_compose.links import describe_classes, move_command, remote_claims
from windlass_compose.status import Container, Service
from windlass_kinds.objects.volumes import claims_of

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
    source_service, source_path = _split(source)
    destination_service, destination_path = _split(destination)
    if bool(source_service) == bool(destination_service):
        raise click.UsageError("exactly one of the paths must be SERVICE:PATH")
    service, containers = _choose(target, source_service or destination_service, index)
    running = [container for container in containers if container.state == "running"]
    try:
        if source_service and running:
            _download(target, running[0], source_path, destination_path, follows=follow_link)
        elif source_service:
            _download_stopped(target, service, containers[0], source_path, destination_path, follows=follow_link)
        elif running:
            for container in running:
                _upload(target, container, source_path, destination_path, keeps_owners=archive, follows=follow_link)
        else:
            with idle_copy(target, service, containers[0]) as idle:
                _check_kept(target, service, idle, source_path, destination_path)
                _upload(target, idle, source_path, destination_path, keeps_owners=archive, follows=follow_link)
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
            f"service {service.name} is not running, so only its volumes can be written; "
            "start it first, or mount a volume there"
        )


def _resolved(target: Target, container: Container, path: str) -> str:
    output = io.BytesIO()
    _run(target, container, "sh", "-c", RESOLVE, path, stdout=output)
    return posixpath.normpath(os.fsdecode(output.getvalue()).removesuffix("\n"))


def _download_stopped(
    target: Target, service: Service, container: Container, path: str, destination: str, *, follows: bool
) -> None:
    """Copy from a volume or an exited container. The image's file is used only if no container has run yet."""
    if container.pod and container.id and not is_in_volume(service, posixpath.normpath(path)):
        _download_exited(target, container, path, destination, follows=follows)
        return
    with idle_copy(target, service, container) as idle:
        is_kept = is_in_volume(service, _resolved(target, idle, path))
        if not is_kept and container.state != "created":
            raise OSError(f"service {service.name} is stopped, so only its volumes can be read; start it first")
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
    if has_colon and not argument.startswith((".", "/")):
        return service, posixpath.join("/", path)
    return "", argument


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
        member.uname = ""
        member.gname = ""
        if not keeps_owners:
            member.uid = 0
            member.gid = 0
        return member

    local = Path(source).resolve() if follows or source.endswith(("/", "/.")) else Path(source)
    directory = path
    name = posixpath.basename(source.rstrip("/"))
    name = "." if name in ("", "..") else name
    is_directory = run_in_container(target.scope, container.pod, container.key, ["test", "-d", path]) == 0
    if not is_directory:
        if path.endswith("/") and not local.is_dir():
            raise OSError(f"the container has no directory {path}")
        directory, name = posixpath.split(path.rstrip("/"))
    with TemporaryFile(dir=staging_directory()) as file:
        with tarfile.open(fileobj=file, mode="w", format=tarfile.GNU_FORMAT) as archive:
            if name == ".":
                # An entry for the directory itself would change the owner and the mode of the destination.
                for child in local.iterdir():
                    archive.add(child, child.name, filter=owned)
            else:
                archive.add(local, name, filter=owned)
            has_links = any(not (member.isfile() or member.isdir()) for member in archive.getmembers())
        file.seek(0)
        try:
            _run(target, container, "tar", "-xpf", "-", "-C", directory, stdin=file.fileno())
        except OSError:
            if has_links:
                _explain_links(target, container.pod)
            raise


def _explain_links(target: Target, pod: Obj) -> None:
    """Name a likely cause for which `tar` has only an error number."""
    mounted = dict(claims_of(pod))
    stored = target.scope.items(PERSISTENTVOLUMECLAIMS)
    claims = remote_claims(claim for claim in stored if claim["metadata"]["name"] in mounted)
    if claims:
        report(
            f"note: S3, SFTP and WebDAV store no links or special files, and {describe_classes(claims)}. "
            f"Copy plain files, or move the claim to a local or NFS class, as with {move_command(claims[0])}"
        )


def _download(target: Target, container: Container, path: str, destination: str, *, follows: bool) -> None:
    directory, name = posixpath.split(path.rstrip("/") or "/.")
    # With /. at its end, tar follows a link to a directory. -h would also follow the links inside.
    is_directory = follows and not run_in_container(target.scope, container.pod, container.key, ["test", "-d", path])
    options = "-chf" if follows and not is_directory else "-cf"
    member = f"./{name}/." if is_directory else f"./{name}"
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
        members = archive.getmembers()
        is_directory = not members or members[0].isdir()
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
            if not path.is_dir():
                directories.append((path, member.mode))
            path.mkdir(exist_ok=True)
        elif member.issym():
            path.symlink_to(member.linkname)
        else:
            _write(archive, member, path)
    # The modes are set last, because a read-only directory could not be filled.
    for path, mode in reversed(directories):
        path.chmod(mode & PERMISSIONS)


def _write(archive: tarfile.TarFile, member: tarfile.TarInfo, path: Path) -> None:
    try:
        content = archive.extractfile(member)
    except KeyError, RecursionError:
        content = None
    if content is None:
        raise OSError(f"{member.name!r} is a link to no file of the archive")
    with open(path, "xb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        shutil.copyfileobj(content, file)
    path.chmod(member.mode & PERMISSIONS)
    os.utime(path, (member.mtime, member.mtime))
