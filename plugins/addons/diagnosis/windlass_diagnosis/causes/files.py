"""Files and programs that are not where the container looks for them. Pure."""

import posixpath
import re
from pathlib import PurePosixPath

from windlass_diagnosis.causes import commands, scripts
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.paths import path_in
from windlass_diagnosis.causes.settings import Mount, Settings, is_within, volume_sources
from windlass_diagnosis.causes.wordings import ErrorLine
from windlass_diagnosis.wording import did_you_mean, listed, similar
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH

PROGRAM_DIRECTORIES = ("/bin", "/sbin", "/lib", "/usr/bin", "/usr/sbin", "/usr/local/bin")
CODE_DIRECTORIES = ("/app", "/code", "/usr/src/app", "/srv/app", "/opt/app", "/var/www/html")
UNCOVER = "Mount the volume at another path, or mount single files of it with `subPath`."


def missing(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a file or a program that was not found."""
    if 'exec: "' in error_line.line and (cause := commands.options_without_program(settings)):
        return cause
    path = path_in(error_line, settings)
    if not path:
        return library(error_line, settings) if "module" in error_line.line else None
    if path in settings.files or error_line.line.startswith(("exec /", "exec .")) or "required file" in error_line.line:
        return scripts.no_interpreter(path, settings)
    if "$" in error_line.line and (cause := commands.suspicious(settings)):
        return cause
    mount = settings.mount_at(path)
    if mount and (cause := _wrong_sub_path(mount) or _as_directory(path, mount)):
        return cause
    if cause := _elsewhere(path, settings):
        return cause
    return _not_in_volume(path, error_line, mount, settings) if mount else _not_in_image(path, error_line, settings)


def directory(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a directory where a file was expected, or the reverse."""
    path = path_in(error_line, settings)
    named = [mount for mount in settings.mounts if mount.path in error_line.line]
    mount = settings.mount_at(path) or max(named, key=lambda mount: len(mount.path), default=None)
    if mount is None and not path:  # as in `read error: Is a directory`
        as_files = [mount for mount in settings.mounts if mount.spec.get("subPath") or PurePosixPath(mount.path).suffix]
        causes = (_wrong_sub_path(mount) or _as_directory(mount.path, mount) for mount in as_files)
        return next(filter(None, causes), None)
    if mount is None:
        return None
    if "busy" in error_line.line.lower():
        fix = "Mount the volume at another path, and let the command copy the file to its place."
        return Cause(f'it replaces or removes "{mount.path}", where {mount.title} is mounted', fix)
    return _wrong_sub_path(mount) or _as_directory(mount.path, mount)


def library(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain a module or a library that was not found."""
    module = error_line.line.rpartition(" named ")[2].strip("'")
    code = [settings.container.spec.get("workingDir", "/app"), *CODE_DIRECTORIES]
    for path, file in settings.files.items():
        if posixpath.basename(path) == f"{module}.py":
            fix = f'Set `workingDir` or the variable PYTHONPATH to "{posixpath.dirname(path)}".'
            return Cause(f'Python does not search the directory of "{path}" from {file.source}', fix)
    # The log shows that code in such a mount runs, so the mount is meant to be there.
    unused = [mount for mount in settings.mounts if not any(f"{mount.path}/" in line for line in settings.log)]
    if mount := next((mount for mount in unused if mount.path in code), None):
        return Cause(f'{mount.title} at "{mount.path}" hides the code in the image', UNCOVER, is_guess=True)
    fix = "Install it when you build the image. If it is your own code, check its name, and `workingDir`."
    return Cause("the image lacks a module or library that it loads", fix, is_guess=True)


def token(_error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a client of the API that finds no credentials."""
    if settings.mount_at(TOKEN_MOUNT_PATH):
        return None
    fix = "Set `automountServiceAccountToken: true` in the pod's spec."
    return Cause("it needs the token of its ServiceAccount, which is not mounted", fix)


def _wrong_sub_path(mount: Mount) -> Cause | None:
    sub_path = mount.spec.get("subPath")
    if not sub_path or mount.files is None or any(is_within(name, sub_path) for name in mount.files):
        return None
    because = f'{mount.title} has no file "{sub_path}", so that `subPath` mounts an empty directory'
    fix = f"{did_you_mean(sub_path, mount.files)}Set `subPath` to one of its files: {listed(mount.files)}."
    return Cause(because, fix)


def _as_directory(path: str, mount: Mount) -> Cause | None:
    if path != mount.path or mount.spec.get("subPath"):
        return None
    name = similar(posixpath.basename(path), mount.files or ()) or next(iter(mount.files or ()), "NAME")
    because = f'{mount.title} is mounted as a directory at "{path}", where a file is expected'
    return Cause(because, f"Add `subPath: {name}` to the mount, or mount the volume at the directory above.")


def _elsewhere(path: str, settings: Settings) -> Cause | None:
    """Find the file in another mount, or in a volume that the container does not mount."""
    name = posixpath.basename(path)
    for actual, file in settings.files.items():
        if posixpath.basename(actual) == name and not is_within(actual, TOKEN_MOUNT_PATH):
            because = f'it looks for "{path}", but {file.source} is mounted so that the file is "{actual}"'
            return Cause(because, "Use that path, or change the volume's `mountPath`.")
    own = {mount.spec["name"] for mount in settings.mounts}
    theirs = [mount for other in settings.others for mount in settings.mounts_of(other)]
    shared = {mount.spec["name"] for mount in theirs if not mount.is_projected}
    having = [mount.spec["name"] for mount in theirs if is_within(path, mount.path)]
    having += [volume for volume, files in settings.volume_files.items() if name in (files or ())]
    if volume := next((volume for volume in having if volume not in own), None):
        because = f'it looks for "{path}", but does not mount volume {volume}'
        return Cause(because, f'Add that volume to its `volumeMounts`, at "{posixpath.dirname(path)}".')
    if settings.mount_at(path) or not path.startswith("/"):
        return None
    close = similar(posixpath.dirname(path), [mount.path for mount in settings.mounts], cutoff=0.85)
    for mount in settings.mounts:
        if mount.path == close or posixpath.basename(mount.path) == name or mount.spec["name"] in shared:
            because = f'it looks for "{path}", but mounts {mount.title} at "{mount.path}"'
            return Cause(because, "Use that path, or change the volume's `mountPath`.", is_guess=True)
    return None


def _not_in_volume(path: str, error_line: ErrorLine, mount: Mount, settings: Settings) -> Cause:
    name = posixpath.relpath(path, mount.path)
    for source, reference in volume_sources(mount.volume):
        if settings.data.get(source, {}) is None:
            fix = "Correct its name, or create it."
            return Cause(f"{source} does not exist, and is `optional`, so {mount.title} is empty", fix)
        if reference.get("items") and name in (settings.data.get(source) or ()):
            return Cause(f'the `items` of {mount.title} leave out or rename "{name}"', "Add it there with that `path`.")
    evidence = [] if mount.files is None else [f"files in {mount.title}: {listed(mount.files) or 'none'}"]
    if close := similar(name, mount.files or ()):
        because = f'it looks for "{path}", but the file in {mount.title} is named "{close}"'
        return Cause(because, "Rename the key, or use that name.", evidence)
    for other in settings.others:
        is_writer = other.is_init and mount.path in str([other.spec.get("command"), other.spec.get("args")])
        theirs = [(its.volume, its.path) for its in settings.mounts_of(other)]
        if is_writer and (mount.volume, mount.path) not in theirs:
            because = f'init container {other.name} uses "{mount.path}" without {mount.title} there'
            return Cause(because, "Mount the volume at that path in both containers.")
        if not other.state("terminated") and (mount.volume, mount.path) in theirs and path in str(other.spec):
            fix = "Wait for the file, as `tail -F` does, or create it in an init container."
            return Cause(f'container {other.name} has not written "{path}" yet', fix, is_guess=True)
    if not mount.is_projected and (cause := _unprepared(path, error_line, mount)):
        return cause
    because = f'"{path}" is not in {mount.title}, which is mounted at "{mount.path}" and hides what the image has there'
    fix = f"If the file is in the image: {UNCOVER} Otherwise put it in the volume."
    if mount.files:
        fix = f'The volume has only "{listed(mount.files)}". Use such a name, or rename the key. {fix}'
    return Cause(because, fix, evidence)


def _unprepared(path: str, error_line: ErrorLine, mount: Mount) -> Cause | None:
    """Explain a program that expects something in a new volume."""
    if posixpath.basename(path) == "postgresql.conf":
        fix = "Run `initdb` first. The entry point of the postgres image does, so use `args` instead of `command`."
        return Cause(f"the data directory in {mount.title} has not been initialized", fix, is_guess=True)
    if "/" in posixpath.relpath(path, mount.path) and re.search(
        "can't create|cannot create|nonexistent dir", error_line.line
    ):
        because = f'{mount.title} has no directory "{posixpath.dirname(path)}": a new volume is empty'
        return Cause(because, "Create the directory first, as with `mkdir -p`.")
    return None


def _not_in_image(path: str, error_line: ErrorLine, settings: Settings) -> Cause | None:
    is_program = "/" not in path and ("not found" in error_line.line or "env:" in error_line.line)
    is_started = 'exec: "' in error_line.line
    if not path.startswith("/"):
        places = PROGRAM_DIRECTORIES if is_program else CODE_DIRECTORIES
        for mount in settings.mounts:
            if any(is_within(place, mount.path) for place in places):
                because = f'{mount.title} at "{mount.path}" hides "{path}" in the image'
                return Cause(because, UNCOVER, is_guess=not is_program)
    if is_program and (search := settings.variables.get("PATH")) and "/bin" not in (search.text or "/bin").split(":"):
        fix = "List all directories in it, with /usr/bin and /bin: neither $PATH nor $(PATH) is replaced there."
        return Cause(f'the variable PATH replaces the one of the image, so "{path}" is not found', fix, is_guess=True)
    if is_program and path in ("source", "[[", "declare", "shopt", "pushd"):
        fix = "Run the script with bash, or rewrite that line for `sh`, which has `.` for `source`."
        return Cause(f'"{path}" is a command of bash, and another shell or none runs it', fix)
    if posixpath.basename(path) == "bash":
        return Cause("the image has no bash", "Use `sh`, or an image that has bash.")
    if is_program or is_started:
        fix = "Correct the name in `command`, give its full path, or use an image that has it."
        return Cause(f'the image has no program "{path}"', fix, is_guess="." in path and not is_started)
    if not path.startswith("/"):
        fix = "Give the full path, or set `workingDir` to the directory that has it."
        return Cause(f'"{path}" is not in its working directory', fix, is_guess=True)
    fix = "Correct the path, add the file or its directory to the image, or mount a volume that has it."
    return Cause(f'"{path}" is not in the image, and no volume is mounted there', fix, is_guess=True)
