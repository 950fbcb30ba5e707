"""Mistakes in `command` and `args`. Pure."""

import posixpath
import re

from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings
from windlass_diagnosis.causes.wordings import ErrorLine

SHELLS = ("sh", "bash", "ash", "dash", "zsh")
INTERACTIVE = (*SHELLS, "python", "python3", "node", "irb")
OPERATORS = ("&&", "||", "|", ";", ">", ">>", "2>&1")
STEPS = ("echo", "cd", "mkdir", "cp", "chmod", "chown", "export", "set", "sleep", "exec", "touch")
"""Commands that are common in scripts, and rare as arguments."""
IN_SHELL = "Run it in a shell: `command: [sh, -c, 'THE WHOLE LINE']`."
FOREGROUND = {
    "nginx": "-g 'daemon off;'",
    "httpd": "-f",
    "apachectl": "-DFOREGROUND",
    "apache2ctl": "-DFOREGROUND",
    "crond": "-f",
    "cron": "-f",
    "syslogd": "-n",
    "sshd": "-D",
    "php-fpm": "-F",
    "supervisord": "-n",
}
"""Servers that detach by default, and the option that prevents it."""
_POSITIONAL = re.compile(r"\$\{?[0-9@*]")
_SHELL_VARIABLE = re.compile(r"\$\{?([A-Za-z_]\w{0,99})")
_DETACHES = re.compile(r"(?<!&)&\s{0,9}$|--daemon|--detach|daemonize yes|\b(?:service \w{1,40}|pg_ctl|pm2) start\b")


def malformed(settings: Settings) -> Cause | None:
    """Find what makes a command fail, whatever its program does."""
    command, arguments = settings.container.spec.get("command") or [], settings.arguments
    script, *ignored = _shell_arguments(settings) or [""]
    if ignored and len(script.split()) == 1 and not _POSITIONAL.search(script):
        return _split(script, is_guess=False)
    if command and len(command[0].split()) > 1:
        fix = f"Make the program and each argument a separate item. Or: {IN_SHELL}"
        return Cause("the first item of `command` is a whole command line, and is taken as a program's name", fix)
    if command and _program(settings) in SHELLS and len(arguments) > 1 and " " in arguments[1].strip():
        return Cause("the shell takes the command line as a file's name", "Put `-c` before it, as a separate item.")
    if script[:1] in ("'", '"') and script.count(script[0]) == 2 and script.endswith(script[0]) and " " in script:
        return Cause("the script is in a second pair of quotes, so the shell takes it as one word", "Remove that pair.")
    return None


def suspicious(settings: Settings) -> Cause | None:
    """Find shell syntax that no shell reads."""
    script, *ignored = _shell_arguments(settings) or [""]
    if ignored and not _POSITIONAL.search(script):
        return _split(script, is_guess=True)
    if _is_folded(script):
        fix = "In YAML, begin the script with `|` instead of `>`, or end each command with `;`."
        return Cause("the lines of its script have been joined into one command", fix, is_guess=True)
    if script or not settings.container.spec.get("command"):
        return None
    for argument in settings.arguments[1:]:
        if argument in OPERATORS:
            return Cause(f"no shell runs the command, so `{argument}` is only an argument", IN_SHELL, is_guess=True)
        if variable := _SHELL_VARIABLE.search(argument):
            is_quoted = any(variable[0] in line for line in settings.log)
            if is_quoted or variable[1] in settings.variables:
                because = f"no shell runs the command, so ${variable[1]} in it is not replaced"
                return Cause(because, f"Write `$({variable[1]})`. Or: {IN_SHELL}", is_guess=not is_quoted)
    return None


def finished(settings: Settings) -> Cause | None:
    """Explain an exit with code 0."""
    arguments, script = settings.arguments, "".join(_shell_arguments(settings)[:1]).strip()
    if not settings.log and (not arguments or (len(arguments) == 1 and _program(settings) in INTERACTIVE)):
        fix = "Set `command` to a program that keeps running, such as `[sleep, infinity]`."
        return Cause("it only starts a shell, which exits when it has no input", fix, is_guess=not arguments)
    last = re.split(r"[;\n]|&&", script)[-1].split() if script else arguments
    program = posixpath.basename(next((word for word in last if word != "exec"), ""))
    if program in FOREGROUND and FOREGROUND[program].split()[0] not in last:
        return Cause(f"{program} moves to the background", f"Keep it in the foreground with `{FOREGROUND[program]}`.")
    if _DETACHES.search(script or " ".join(arguments)):
        fix = "Keep the server in the foreground: remove the `&` or the option that detaches it."
        return Cause("its command starts the server in the background, and then ends", fix)
    return None


def bad_option(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a program that rejects its arguments."""
    arguments = settings.arguments
    if not arguments or _shell_arguments(settings):
        return None
    if cause := suspicious(settings):
        return cause
    if joined := next((item for item in arguments if re.match(r"--?[\w-]{1,60} \S", item)), None):
        option = joined.split()[0]
        return Cause(f'the option "{option}" and its value are one argument', "Make them separate items of the list.")
    words = re.findall(r"[\w-]+", error_line.line[error_line.position :])
    for argument in arguments[bool(settings.container.spec.get("command")) :]:
        name = argument.partition("=")[0]
        if "usage:" not in error_line.line.lower() and name.lstrip("-") in [word.lstrip("-") for word in words]:
            fix = "Correct or remove it in `args` or `command`. The image may have another version of the program."
            return Cause(f'the program does not know its argument "{name}"', fix)
    fix = "Correct them. `command` replaces the image's ENTRYPOINT and its CMD, and `args` only the CMD."
    return Cause("its arguments are not those that the program expects", fix, is_guess=True)


def options_without_program(settings: Settings) -> Cause | None:
    """Explain a runtime that looks for a program whose name is an option, or a whole line in `args`."""
    first = "".join(settings.arguments[:1])
    if first.startswith("-"):
        fix = "Put the program first. `command` replaces the image's ENTRYPOINT, and `args` all of its CMD."
        return Cause(f'its first argument "{first.partition("=")[0]}" is taken as the program', fix)
    if " " in first.strip():
        return Cause("the first item of `args` is a whole command line, and is taken as a program's name", IN_SHELL)
    return None


def inline_script(settings: Settings) -> str:
    """Return the script that follows `sh -c` or `python -c`, or ''."""
    if _program(settings).startswith("python") and settings.arguments[1:2] == ["-c"]:
        return "".join(settings.arguments[2:3])
    return "".join(_shell_arguments(settings)[:1])


def _is_folded(script: str) -> bool:
    """Return whether one simple command has the names of others among its arguments."""
    unquoted = re.sub(r"""'[^']*'|"[^"]*\"""", "", script.strip()[:4096])
    first, *others = unquoted.split() or [""]
    return (
        first in STEPS
        and first != "exec"
        and not re.search(r"[;&|\n]", unquoted)
        and any(word in (*STEPS, *FOREGROUND) for word in others)
    )


def _program(settings: Settings) -> str:
    return posixpath.basename("".join(settings.arguments[:1]))


def _shell_arguments(settings: Settings) -> list[str]:
    """Return what follows `sh -c`."""
    if _program(settings) in SHELLS:
        for index, argument in enumerate(settings.arguments[1:4], start=2):
            if re.fullmatch(r"-[a-z]{0,5}c[a-z]{0,5}", argument):
                return [item for item in settings.arguments[index:] if item != "--"]
    return []


def _split(script: str, *, is_guess: bool) -> Cause:
    because = "`sh -c` runs only the item that follows it, and ignores the others"
    fix = "Join the items after `-c` into one string."
    return Cause(because, fix, [f'the shell runs "{script}"'], is_guess=is_guess)
