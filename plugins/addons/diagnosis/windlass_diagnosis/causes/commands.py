"""Mistakes in `command` and `args`. Pure."""

import posixpath
import re
from collections.abc import Sequence

from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.settings import Settings
from windlass_diagnosis.causes.signs import ErrorLine
from windlass_diagnosis.containers import Container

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
    command = settings.container.spec.get("command") or []
    arguments = settings.arguments
    script, *ignored = _shell_arguments(settings.arguments) or [""]
    if ignored and len(script.split()) == 1 and not _POSITIONAL.search(script):
        # A program that needs no arguments would work, so its log must show that it got none.
        return _script_in_several_items(
            script, is_guess=any(settings.log) and "usage" not in " ".join(settings.log).lower()
        )
    if command and len(command[0].split()) > 1:
        fix = f"Make the program and each argument a separate item. Or: {IN_SHELL}"
        return Cause("the first item of its command is a whole command line, and is taken as a program's name", fix)
    if command and _program(settings.arguments) in SHELLS and len(arguments) > 1 and " " in arguments[1].strip():
        return Cause("the shell takes the command line as a file's name", "Put `-c` before it, as a separate item.")
    if script[:1] in ("'", '"') and script.count(script[0]) == 2 and script.endswith(script[0]) and " " in script:
        return Cause("the script is in a second pair of quotes, so the shell takes it as one word", "Remove that pair.")
    return None


def suspicious(settings: Settings) -> Cause | None:
    """Find shell syntax that no shell reads."""
    script, *ignored = _shell_arguments(settings.arguments) or [""]
    if ignored and not _POSITIONAL.search(script):
        return _script_in_several_items(script, is_guess=True)
    if _is_folded(script):
        fix = "In YAML, begin the script with `|` instead of `>`, or end each command with `;`."
        return Cause("the lines of its script have been joined into one command", fix, is_guess=True)
    if script or any(argument in SHELLS for argument in settings.arguments):
        return None
    for argument in settings.arguments[1:]:
        if argument in OPERATORS:
            return Cause(f"no shell runs the command, so `{argument}` is only an argument", IN_SHELL, is_guess=True)
        variable = _SHELL_VARIABLE.search(argument)
        is_rejected = variable and "\n" not in argument and any(variable[0] in line for line in settings.log[-3:])
        if variable and is_rejected:
            because = f"no shell runs the command, so ${variable[1]} in it is not replaced"
            fix = f"{IN_SHELL} Or write `$({variable[1]})`, for a variable in `env` or `envFrom`."
            return Cause(because, fix, is_guess=variable[1] not in settings.variables)
    return None


def finished(settings: Settings) -> Cause | None:
    """Explain an exit with code 0."""
    arguments = settings.arguments
    if not settings.log and (not arguments or (len(arguments) == 1 and _program(settings.arguments) in INTERACTIVE)):
        fix = "Set `command` to a program that keeps running, such as `[sleep, infinity]`."
        return Cause("it only starts a shell, which exits when it has no input", fix, is_guess=not arguments)
    return detaches(settings.container)


def detaches(container: Container) -> Cause | None:
    """Find a command that starts its server in the background."""
    arguments = container.arguments
    script = "".join(_shell_arguments(arguments)[:1]).strip()
    last = re.split(r"[;\n]|&&", script)[-1].split() if script else arguments
    program = posixpath.basename(next((word for word in last if word != "exec"), ""))
    is_one_shot = bool({"-t", "-v", "-V", "-s"} & set(last))  # tests the configuration, prints the version, or signals
    if program in FOREGROUND and FOREGROUND[program].split()[0] not in last and not is_one_shot:
        return Cause(f"{program} moves to the background", f"Keep it in the foreground with `{FOREGROUND[program]}`.")
    if _DETACHES.search(script or " ".join(arguments)):
        fix = "Keep the server in the foreground: remove the `&` or the option that detaches it."
        return Cause("its command starts the server in the background, and then ends", fix)
    return None


def bad_option(error_line: ErrorLine, settings: Settings) -> Cause | None:
    """Explain a program that rejects its arguments."""
    arguments = settings.arguments
    if not arguments or _shell_arguments(settings.arguments):
        return None
    cause = suspicious(settings)
    if cause:
        return cause
    quoted = [item for item in arguments if item.lstrip("-") in error_line.line]
    joined = next((item for item in quoted if re.match(r"--?[\w-]{1,60} \S", item)), None)
    if joined:
        option = joined.split()[0]
        return Cause(f'the option "{option}" and its value are one argument', "Make them separate items of the list.")
    words = re.findall(r"[\w-]+", error_line.line[error_line.position :])
    after_program = arguments[1:] if settings.container.spec.get("command") else arguments
    for argument in after_program:
        name = argument.partition("=")[0]
        if name.startswith("-") and name.lstrip("-") in [word.lstrip("-") for word in words]:
            fix = "Correct or remove it. The image may have another version of the program."
            return Cause(f'the program does not know its argument "{name}"', fix)
    return None


def options_without_program(settings: Settings) -> Cause | None:
    """Explain a runtime that looks for a program whose name is an option, or a whole line in `args`."""
    first = "".join(settings.arguments[:1])
    if first.startswith("-"):
        fix = "Put the program first, since `args` replaces all of the image's CMD."
        return Cause(f'its first argument "{first.partition("=")[0]}" is taken as the program', fix)
    if " " in first.strip():
        return Cause("the first item of `args` is a whole command line, and is taken as a program's name", IN_SHELL)
    return None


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


def _program(arguments: Sequence[str]) -> str:
    return posixpath.basename("".join(arguments[:1]))


def _shell_arguments(arguments: Sequence[str]) -> list[str]:
    """Return what follows `sh -c`."""
    if _program(arguments) in SHELLS:
        for index, argument in enumerate(arguments[1:4], start=2):
            if re.fullmatch(r"-[a-z]{0,5}c[a-z]{0,5}", argument):
                return [item for item in arguments[index:] if item != "--"]
    return []


def _script_in_several_items(script: str, *, is_guess: bool) -> Cause:
    because = "`sh -c` runs only the item that follows it, and ignores the others"
    fix = "Join the items after `-c` into one string."
    return Cause(because, fix, [f'the shell runs "{script}"'], is_guess=is_guess)
