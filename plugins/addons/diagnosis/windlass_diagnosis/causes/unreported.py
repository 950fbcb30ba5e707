"""Mistakes in the settings that fit a crash whose log names no known error. Every cause is a guess. Pure."""

import posixpath
import re
from dataclasses import replace

from windlass_diagnosis.causes import access, commands, files, variables
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.paths import path_in
from windlass_diagnosis.causes.settings import MAX_TEXT_LENGTH, Settings, variable_title
from windlass_diagnosis.causes.wordings import Error, ErrorLine

_USED = re.compile(r"""(?:\$\{?|(?:environ\.get\(|getenv\(|environ\[)['"])([A-Z][A-Z0-9_]{2,80})\b(?!:?[-=+]|['"],)""")
_LOCAL_DEFAULT = re.compile(r"""([A-Z][A-Z0-9_]{2,80})(?:['"], ?['"]|:-)(?:\w{2,20}://)?(?:localhost|127\.0\.0\.1)""")
_PROVIDED = re.compile(r"HOME|HOSTNAME|PATH|PWD|RANDOM|SECONDS|UID|USER|JOB_COMPLETION_INDEX|KUBERNETES_\w+")
_EMPTY_VALUE = re.compile(
    r"''|\"\"|not '?NoneType|\bNone\b|Usage:|unknown operand|argument expected|requires an argument"
)
_FILE_TEST = re.compile(r"""(?:test|\[) (?:! )?-[defrsx] ["']?(/[\w./-]{1,200})""")
_COMPLAINT = re.compile(r"error|fatal|emerg|invalid|unknown|unsupported|must be|expected|\bbad\b", re.IGNORECASE)
_CANNOT = re.compile(r"(?:cannot|can't|could not|unable to|failed to) (\w+)|missing", re.IGNORECASE)
_PLACEHOLDER = re.compile(r"\$\{(\w{2,80})\}")


def guess(settings: Settings) -> Cause | None:
    """Explain a failed container from its scripts and the last line of its log."""
    line = "".join(settings.log[-1:])
    cause = _placeholder(line, settings) or _unset(settings) or _tested_file(settings)
    cause = cause or _local_default(line, settings) or _unusable_path(line, settings) or _named(line, settings)
    return cause and replace(cause, is_guess=True)


def _placeholder(line: str, settings: Settings) -> Cause | None:
    """Find a `${NAME}` in a configuration file that an error quotes. nginx quotes the name in lower case."""
    for path, file in settings.files.items():
        if path.endswith(".sh") or (file.text or "").startswith("#!"):
            continue
        for name in _PLACEHOLDER.findall((file.text or "")[:MAX_TEXT_LENGTH]):
            if f"${{{name}}}" in line or f'"{name.lower()}" variable' in line:
                fix = (
                    f"Write the value in {file.source}, or fill in a copy of the file at the start, as with `envsubst`."
                )
                return Cause(f'"{path}" refers to "{name}", and variables in mounted files are not replaced', fix)
    return None


def _code(settings: Settings) -> str:
    """Return the inline script, and the mounted scripts that the command names."""
    public = {path: file.text or "" for path, file in settings.files.items() if not file.is_secret}
    scripts = {path: text for path, text in public.items() if path.endswith((".sh", ".py"))}
    run = [text for path, text in scripts.items() if posixpath.basename(path) in settings.command_line]
    return "\n".join([commands.inline_script(settings), *run])[:MAX_TEXT_LENGTH]


def _unset(settings: Settings) -> Cause | None:
    """Find a variable that the code reads. The image may set it, so the log must show an empty value, or nothing."""
    if settings.log and not any(map(_EMPTY_VALUE.search, settings.log[-12:])):
        return None
    code = "\n".join([*settings.log[-4:], _code(settings)])
    assigned = set(re.findall(r"\b(\w{1,81})=", code)) | set(re.findall(r"\b(?:for|read(?: -r)?) (\w{1,81})", code))
    for name in _USED.findall(code):
        value = settings.variables.get(name)
        has_value = value is not None and value.text != ""
        is_provided = _PROVIDED.fullmatch(name) or ("_SERVICE_" in name and not settings.log)
        if not has_value and not is_provided and name not in assigned:
            return variables.misnamed(name, settings) or variables.not_set(name)
    return None


def _local_default(line: str, settings: Settings) -> Cause | None:
    """Find an address that falls back to localhost. Python's `Connection refused` names no address."""
    unset = [name for name in _LOCAL_DEFAULT.findall(_code(settings)) if name not in settings.variables]
    if not unset or "refused" not in line.lower():
        return None
    because = f'the variable "{unset[0]}" is not set, so it connects to localhost, which is the pod itself'
    return variables.misnamed(unset[0], settings) or Cause(because, "Set it to the name of the server's Service.")


def _tested_file(settings: Settings) -> Cause | None:
    tested = _FILE_TEST.findall(_code(settings))
    absent = [path for path in tested if path not in settings.files and not settings.log]
    if len(absent) != 1 or any(mount.path == absent[0] for mount in settings.mounts):
        return None
    return files.missing(ErrorLine(Error.NO_FILE, absent[0], len(absent[0])), settings)


def _unusable_path(line: str, settings: Settings) -> Cause | None:
    """Explain a program that reports in its own words that it cannot write or read a path."""
    if not (found := _CANNOT.search(line)):
        return None
    error_line, verb = ErrorLine(Error.NO_FILE, line, found.start()), (found[1] or "find").lower()
    path = path_in(error_line, settings)
    if not path.startswith("/"):
        return None
    if verb in ("write", "create", "save"):
        return access.read_only(error_line, settings) or (
            access.denied(error_line, settings) if access.user_of(settings) else None
        )
    if verb in ("read", "open", "find", "load") and path not in settings.files:
        return files.missing(error_line, settings)
    return None


def _named(line: str, settings: Settings) -> Cause | None:
    """Find a variable or a mounted file that an error names."""
    if not _COMPLAINT.search(line):
        return None
    words = set(re.findall(r"\w+", line))
    for name, value in settings.variables.items():
        if name in words and name.isupper():
            cause = Cause(f"it rejects the value of the {variable_title(name, value)}", "Correct that value.")
            return variables.malformed(name, value, settings) or cause
    for path, file in settings.files.items():
        if path in line or ("[emerg]" in line and path.endswith("/nginx.conf") and " in /" not in line):
            return Cause(f'it rejects "{path}" from {file.source}', f"Correct the file in {file.source}.")
    return None
