"""Compares a file or a program that is not found, or cannot be run, with the container's mounts. Pure."""

import posixpath
import re

from windlass_diagnosis.causes import commands
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.paths import is_missing_within, path_in
from windlass_diagnosis.causes.settings import Mount, Settings, is_within, volume_sources
from windlass_diagnosis.causes.signs import ErrorLine
from windlass_diagnosis.wording import did_you_mean, listed, similar
from windlass_kinds.objects.pods import TOKEN_MOUNT_PATH

PROGRAM_DIRECTORIES = ("/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/local/bin")
CODE_DIRECTORIES = ("/app", "/code", "/usr/src/app", "/srv/app", "/opt/app")
UNCOVER = "A volume hides what the image has there, so mount it at another path, or mount single files."


def missing(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a file or a program that was not found."""
    if 'exec: "' in error_line.line:  # the runtime could not start the program
        cause = commands.options_without_program(settings)
        if cause:
            return cause
    path = path_in(error_line, settings)
    if not path or is_missing_within(path, error_line):
        return None
    if path in settings.files or error_line.line.startswith(("exec /", "exec .")):
        return _no_interpreter(path, settings)
    mount = settings.mount_at(path)
    cause = (mount and _wrong_sub_path(mount)) or _elsewhere(path, settings)
    if cause:
        return cause
    if mount and any(is_within(known, path) for known in (mount.path, *settings.files)):  # it exists
        return None
    return _not_in_volume(path, mount, settings) if mount else _no_program(path, error_line, settings)


def directory(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find a volume that is mounted as a directory where the program expects a file."""
    path = path_in(error_line, settings)
    for mount in settings.mounts:
        is_meant = path == mount.path or (not path and bool(posixpath.splitext(mount.path)[1]))
        if not is_meant:
            continue
        if "busy" in error_line.line.lower():
            fix = "Mount the volume at another path, and let the command copy the file to its place."
            return Cause(f'it replaces or removes "{mount.path}", where {mount.title} is mounted', fix)
        cause = _wrong_sub_path(mount)
        if cause:
            return cause
        is_directory = not mount.spec.get("subPath") and "hostPath" not in mount.volume
        if is_directory and "not a dir" not in error_line.line.lower():
            name = similar(posixpath.basename(mount.path), mount.files or ()) or next(iter(mount.files or ()), "NAME")
            because = f'{mount.title} is mounted as a directory at "{mount.path}", where a file is expected'
            fix = f"Add `subPath: {name}` to the mount. Or mount the volume at the directory above."
            return Cause(because, fix, is_guess=not path)
    return None


def hidden_code(_error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find a volume over the directory that usually has an image's code and its dependencies."""
    places = [settings.container.spec.get("workingDir"), *CODE_DIRECTORIES]
    for mount in settings.mounts:
        # If the log shows that code in the mount runs, only what was installed beside it can be hidden.
        runs = any(f"{mount.path}/" in line for line in settings.log)
        if mount.path in places and (not runs or any("Cannot find module" in line for line in settings.log)):
            return Cause(f'{mount.title} at "{mount.path}" hides files of the image', UNCOVER, is_guess=True)
    return None


def token(_error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a client of the API that finds no credentials."""
    if settings.mount_at(TOKEN_MOUNT_PATH):
        return None
    fix = "Set `automountServiceAccountToken: true` in the pod's spec."
    return Cause("it needs the token of its ServiceAccount, which is not mounted", fix)


def line_endings(settings: Settings) -> Cause | None:
    """Find a mounted script with CRLF line endings that the container runs."""
    is_logged = any(mark in line for line in settings.log for mark in ("\r:", "\r'", "\\r", "-\r"))
    for path, (text, source) in settings.files.items():
        is_run = posixpath.basename(path) in settings.command_line or any(path in line for line in settings.log)
        if text and (text.startswith("#!") or path.endswith(".sh")) and is_run and "\r\n" in text:
            fix = f"Convert the file in {source} to LF line endings, for example with `dos2unix`."
            is_guess = not is_logged and settings.arguments[:1] != [path]
            return Cause(f'the script "{path}" has Windows line endings (CRLF)', fix, is_guess=is_guess)
    return None


def wrong_format(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain `exec format error`, which names neither of its two causes."""
    path = path_in(error_line, settings)
    file = settings.files.get(path)
    if file and file.text and not file.text.startswith(("#!", "\x7fELF")):
        fix = "Make `#!/bin/sh`, or its interpreter, the very first line."
        return Cause(f'the script "{path}" does not begin with a `#!` line', fix)
    because = "the program was built for another CPU architecture than the node's, or is a script without a `#!` line"
    fix = "Build the image with the node's `--platform`, choose nodes by `kubernetes.io/arch`, or add that line."
    return Cause(because, fix, is_guess=True)


def _no_interpreter(path: str, settings: Settings) -> Cause | None:
    """Explain a program that exists, although the kernel reports that there is no such file."""
    if path not in settings.files:
        because = f'"{path}" has Windows line endings (CRLF), or needs an interpreter or C library that the image lacks'
        fix = "Convert a script to LF line endings, and check its `#!` line. Link a binary statically."
        return Cause(because, fix, is_guess=True)
    file = settings.files[path]
    if not (file.text or "").startswith("#!") or not _has_not_started(settings):
        return None
    interpreter = "".join((file.text or "")[2:200].split()[:1])
    fix = f"Begin the script in {file.source} with a program that the image has, such as `#!/bin/sh`."
    return Cause(f'the first line of "{path}" names "{interpreter}", which the image does not have', fix)


def _wrong_sub_path(mount: Mount) -> Cause | None:
    sub_path = mount.spec.get("subPath")
    if not sub_path or mount.files is None or any(is_within(name, sub_path) for name in mount.files):
        return None
    because = f'{mount.title} has no file "{sub_path}", so that `subPath` mounts an empty directory'
    fix = f"{did_you_mean(sub_path, mount.files)}Set `subPath` to one of its files: {listed(mount.files)}."
    return Cause(because, fix)


def _elsewhere(path: str, settings: Settings) -> Cause | None:
    """Find the file in another mount, or in a volume that the container does not mount."""
    name = posixpath.basename(path)
    for actual, file in settings.files.items():
        if posixpath.basename(actual) == name and not is_within(actual, TOKEN_MOUNT_PATH):
            because = f'it looks for "{path}", but {file.source} is mounted so that the file is "{actual}"'
            return Cause(because, "Use that path, or change the volume's `mountPath`.")
    own = {mount.spec["name"] for mount in settings.mounts}
    theirs = [mount for other in settings.others for mount in settings.mounts_of(other)]
    having = [volume for volume, files in settings.volume_files.items() if name in (files or ())]
    for volume in (*having, *(mount.spec["name"] for mount in theirs if is_within(path, mount.path))):
        if volume not in own:
            fix = f'Add that volume to its `volumeMounts`, at "{posixpath.dirname(path)}".'
            return Cause(f'it looks for "{path}", but does not mount volume {volume}', fix)
    return None


def _not_in_volume(path: str, mount: Mount, settings: Settings) -> Cause:
    name = posixpath.relpath(path, mount.path)
    for source, reference in volume_sources(mount.volume):
        if settings.data.get(source, {}) is None:
            because = f"{source} does not exist, and is `optional`, so {mount.title} is empty"
            return Cause(because, "Correct its name, or create it.")
        if reference.get("items") and name in (settings.data.get(source) or ()):
            return Cause(f'the `items` of {mount.title} leave out or rename "{name}"', "Add it there with that `path`.")
    names = [posixpath.relpath(known, mount.path) for known in mount.contents()]
    close = similar(name, names)
    if close:
        because = f'it looks for "{path}", but the file in {mount.title} is named "{close}"'
        return Cause(because, "Rename the file, or use that name.")
    for other in settings.others:
        is_writer = other.is_init and mount.path in str([other.spec.get("command"), other.spec.get("args")])
        if not is_writer:
            continue
        mounted = [(other_mount.volume, other_mount.path) for other_mount in settings.mounts_of(other)]
        if (mount.volume, mount.path) not in mounted:
            because = f'init container {other.name} uses "{mount.path}" without {mount.title} there'
            return Cause(because, "Mount the volume at that path in both containers.")
    evidence = [] if mount.files is None else [f"files in {mount.title}: {listed(names) or 'none'}"]
    because = f'"{path}" is not in {mount.title}, which is mounted at "{mount.path}"'
    # The files of other volumes are unknown, and a shell also calls a script without its interpreter "not found".
    return Cause(because, f"Put the file in the volume. {UNCOVER}", evidence, is_guess=mount.files is None)


def _no_program(path: str, error_line: ErrorLine, settings: Settings) -> Cause | None:
    if not _has_not_started(settings) or not re.search(r'exec: "|env: |: (?:command )?not found', error_line.line):
        return None if path.startswith("/") else hidden_code(error_line, settings)
    if "/" in path and 'exec: "' not in error_line.line:
        return None
    for mount in settings.mounts:
        if any(is_within(place, mount.path) for place in PROGRAM_DIRECTORIES):
            return Cause(f'{mount.title} at "{mount.path}" hides the programs of the image', UNCOVER, is_guess=True)
    if posixpath.basename(path) == "bash" and "PATH" not in settings.variables:
        return Cause("the image has no bash", "Use `sh`, or an image that has bash.")
    fix = "Correct the name, give its full path, or use an image that has it."
    guess = hidden_code(error_line, settings)
    if guess:  # the image's PATH, which is unknown, may lead into the mount
        fix += f" If the image has it, it may be that {guess.because}."
    return Cause(f'it finds no program "{path}"', fix)


def _has_not_started(settings: Settings) -> bool:
    """Return whether the runtime or the shell's exit code confirms that a program could not be started."""
    last = settings.container.last_exit
    is_reported = any(line.startswith("exec ") for line in settings.log[-1:])
    return is_reported or last.get("reason") == "StartError" or last.get("exitCode") in (126, 127)
