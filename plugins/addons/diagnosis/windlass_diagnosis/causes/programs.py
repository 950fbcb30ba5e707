"""Errors of applications whose cause is nearly always the same. Pure."""

import posixpath
import re
from collections.abc import Mapping

import orjson

from windlass_diagnosis.causes import commands
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import MAX_TEXT_LENGTH, Settings
from windlass_diagnosis.causes.wordings import Error, ErrorLine

USUAL: Mapping[Error, Cause] = {
    Error.DATA_NOT_EMPTY: Cause(
        "it initializes only an empty directory, and its volume has files in it, such as lost+found",
        "Use a subdirectory of the volume: set `subPath` in the mount, or PGDATA for PostgreSQL.",
    ),
    Error.DATA_VERSION: Cause(
        "another version of the program wrote the data in its volume",
        "Go back to the previous image, and then upgrade the data as the program's manual describes.",
    ),
    Error.LOCKED: Cause(
        "another pod has locked the data in the same volume",
        "Run one replica with `strategy: {type: Recreate}`, or give each its own volume with a StatefulSet.",
        is_guess=True,
    ),
    Error.EXISTS: Cause(
        "it creates something that an earlier run has left in a volume or a database",
        "Make that step repeatable, as with `mkdir -p` or IF NOT EXISTS, or remove the leftover first.",
        is_guess=True,
    ),
    Error.IS_ROOT: Cause(
        "the program refuses to run as root",
        "Set `securityContext.runAsUser`. If the image's entry point changes the user, use `args` instead of `command`.",
    ),
    Error.UNKNOWN_USER: Cause(
        "its user has no entry in the image's /etc/passwd",
        "Set `runAsUser` to a user of the image, or set the variables USER and HOME.",
    ),
    Error.UNTRUSTED: Cause(
        "it does not accept the certificate of a server",
        "Install ca-certificates in the image, or mount the server's CA. Connect by a name that the certificate has.",
    ),
    Error.WRONG_PROTOCOL: Cause(
        "only one side of a connection uses TLS",
        "Correct the scheme, the port or the `sslmode` in the address that it connects to.",
    ),
    Error.NO_SCHEMA: Cause(
        "its database or its tables have not been created",
        "Check the database's name, and run the migrations first, for example in an init container.",
        is_guess=True,
    ),
    Error.HEAP: Cause(
        "it has reached the memory limit of its language's runtime",
        "Raise that limit (-Xmx, --max-old-space-size or memory_limit), and `resources.limits.memory` with it.",
    ),
    Error.LOCAL_SOCKET: Cause(
        "its database client has no host, and looks for the server in its own container",
        "Pass the name of the database's Service as the host, as with `-h` or the variable PGHOST.",
        is_guess=True,
    ),
    Error.CLIENT_REJECTED: Cause(
        "the database does not accept clients from the addresses of pods",
        "Allow them in the server's configuration, such as pg_hba.conf. It may also require TLS or a password.",
    ),
    Error.NO_INPUT: Cause(
        "it reads from a terminal, and the container has none",
        "Pass the input as arguments or variables, or set `stdin: true` and `tty: true`.",
    ),
}
_PARSER = re.compile(r"json|yaml\.|toml", re.IGNORECASE)
_INLINE = re.compile(r'(?:/bin/)?(?:ba|da|a)?sh: |  File "<string>"')
_BASH_SYNTAX = re.compile(r"\w=\(|<<<|<\(|\bfor \(\(|\$\{\w{1,80}(?:\[|\^|,,)")


def syntax(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Find the script or the file that has a syntax error."""
    is_json = "json" in error_line.line.lower()
    for path, file in settings.files.items():
        fix = f"Correct the file in {file.source}, as the log describes. The next restart reads it, unless it is a `subPath`."
        # The stack trace of a parser names the program, and not the file that it has read.
        if is_json and path.endswith(".json") and not _is_json(file.text or ""):
            return Cause(f'"{path}" from {file.source} is not valid JSON', fix)
        is_named = any(path in line for line in settings.log)
        is_run = posixpath.basename(path) in settings.command_line
        if _PARSER.search(error_line.line) and path.endswith((".py", ".js")):
            continue
        if is_named and path.endswith(".py") and error_line.line.startswith(f"{path}: "):
            return Cause(f'a shell runs the Python program "{path}"', "Start it with `python3`.")
        if is_named or is_run:
            cause = Cause(f'"{path}" from {file.source} has a syntax error', fix, is_guess=not is_named)
            return _needs_bash(file.text or "", error_line) or cause
    script = commands.inline_script(settings)
    if script and not _PARSER.search(error_line.line) and any(map(_INLINE.match, settings.log[-5:])):
        fix = "Correct it, as the log describes. In YAML, `|` keeps the lines of a script, and `>` joins them."
        return _needs_bash(script, error_line) or Cause("the script in its command has a syntax error", fix)
    return None


def _needs_bash(script: str, error_line: ErrorLine) -> Cause | None:
    is_shell = re.search(r"[Ss]yntax error: .{0,20}unexpected|[Bb]ad substitution|bad for loop", error_line.line)
    if is_shell and "bash" not in error_line.line and _BASH_SYNTAX.search(script[:MAX_TEXT_LENGTH]):
        fix = "Rewrite that line for `sh`, or run the script with bash, in an image that has it."
        return Cause("its script uses syntax of bash, and `sh` runs it", fix, is_guess=True)
    return None


def _is_json(text: str) -> bool:
    try:
        orjson.loads(text)
    except orjson.JSONDecodeError:
        return False
    return True
