"""Programs that exist and cannot be run: their mode, their line endings, their first line, their architecture. Pure."""

import posixpath

from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.paths import path_in
from windlass_diagnosis.causes.settings import Mount, Settings, volume_sources
from windlass_diagnosis.causes.wordings import ErrorLine

CONVERT = "Convert it to LF line endings, for example with `dos2unix`"
CARRIAGE_RETURNS = ("\r:", "\r'", "\\r'", "\\r’", "^M", "-\r")  # noqa: RUF001 - GNU's quote
DEFAULT_MODE = 0o644


def line_endings(settings: Settings) -> Cause | None:
    """Find a script with CRLF line endings."""
    is_logged = any(mark in line for line in settings.log for mark in CARRIAGE_RETURNS)
    for path, (text, source) in settings.files.items():
        is_script = text and (text.startswith("#!") or path.endswith(".sh"))
        is_run = posixpath.basename(path) in settings.command_line or any(path in line for line in settings.log)
        if text and is_script and is_run and "\r\n" in text:
            is_guess = not is_logged and settings.arguments[:1] != [path]
            because = f'the script "{path}" has Windows line endings (CRLF)'
            return Cause(because, f"{CONVERT}, and apply {source} again.", is_guess=is_guess)
    if is_logged:
        return Cause("a script has Windows line endings (CRLF)", f"{CONVERT}, and build the image again.")
    return None


def no_interpreter(path: str, settings: Settings) -> Cause:
    """Explain a program that exists, although the kernel reports that there is no such file."""
    if (file := settings.files.get(path)) and file.text and file.text.startswith("#!"):
        interpreter = "".join(file.text[2:200].split()[:1])
        fix = f"Begin the script in {file.source} with a program that the image has, such as `#!/bin/sh`."
        return Cause(f'the first line of "{path}" names "{interpreter}", which the image does not have', fix)
    because = f'"{path}" has Windows line endings (CRLF), or needs an interpreter or C library that the image lacks'
    fix = (
        f"For a script: {CONVERT}, and check its `#!` line. For a binary: link it statically, or change the base image."
    )
    return Cause(because, fix, ["the file itself exists"], is_guess=True)


def wrong_format(error_line: ErrorLine, settings: Settings) -> Cause:
    """Explain `exec format error`."""
    path = path_in(error_line, settings)
    file = settings.files.get(path)
    if file or path.endswith((".sh", ".py")):
        because = f'the script "{path}" does not begin with a `#!` line'
        return Cause(because, "Make `#!/bin/sh`, or its interpreter, the very first line.", is_guess=not file)
    because = "the image was built for another CPU architecture than the node's, or its script has no `#!` line"
    fix = "Build it for the node, as with `docker build --platform linux/amd64`, or begin the script with `#!/bin/sh`."
    return Cause(because, fix, is_guess=True)


def not_executable(path: str, error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain `permission denied` for a program."""
    mount = settings.mount_at(path)
    is_started = "exec: " in error_line.line or error_line.line.startswith("exec ")
    if not is_started and settings.container.last_exit.get("exitCode") != 126 and not path.endswith(".sh"):
        return None
    if mount and mount.is_projected and not mode_of(path, mount) & 0o111:
        because = f'"{path}" comes from {mount.title}, whose files are not executable'
        return Cause(because, f"Set `defaultMode: 0755` in {mount.title} (493 in JSON).")
    if mount and mount.is_projected:
        return None
    fix = "Run `chmod +x` on it when you build the image, or start it through its interpreter: `command: [sh, FILE]`."
    return Cause(f'"{path}" is not executable', fix, is_guess=not is_started)


def mode_of(path: str, mount: Mount) -> int:
    """Return the permissions of a file that the node projects."""
    name = mount.spec.get("subPath") or posixpath.relpath(path, mount.path)
    items = [item for _, reference in volume_sources(mount.volume) for item in reference.get("items") or ()]
    modes = [item["mode"] for item in items if item["path"] == name and "mode" in item]
    modes += [part["defaultMode"] for part in mount.volume.values() if isinstance(part, dict) and "defaultMode" in part]
    return int(modes[0]) if modes else DEFAULT_MODE
