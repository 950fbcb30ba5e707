"""Finds the cause of a container's errors, and adds it and the key lines of the log to a problem."""

import inspect
import re
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice

from windlass.aio import offload
from windlass_diagnosis.causes import access, commands, connections, files, variables
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.secrecy import Redactor
from windlass_diagnosis.causes.settings import Settings, read_settings
from windlass_diagnosis.causes.signs import CONNECTIONS, Error, ErrorLine, error_lines_in
from windlass_diagnosis.containers import Container
from windlass_diagnosis.logs.key_lines import KeyLines, complaints, key_lines
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import LOG_LINES, ClusterReader
from windlass_diagnosis.wording import MAX_LINE_LENGTH

MAX_ERROR_LINES = 8
SIGNALLED = (137, 139, 143)
"""The exit codes of a program that was killed, whatever it had logged before."""
RECENT_LINES = 80
"""Of a container that still runs, older lines say little about its state."""
LONG_LOG_LENGTH = 2000
"""Analysing a log takes about a microsecond for each character."""
_WAITS = re.compile(r"until |while |wait")
CONFIRMERS: Mapping[Error, Callable[[ErrorLine, Settings], Cause | Awaitable[Cause | None] | None]] = {
    Error.OPEN_FILES: access.open_files,
    Error.SERVICE_LINK: variables.service_link,
    Error.API_FORBIDDEN: access.api_forbidden,
    Error.NO_TOKEN: files.token,
    Error.LOGIN: variables.login,
    Error.PORT_IN_USE: access.port_in_use,
    Error.FORMAT: files.wrong_format,
    Error.READ_ONLY: access.read_only,
    Error.FULL: access.full,
    Error.DIRECTORY: files.directory,
    Error.NOT_PERMITTED: access.not_permitted,
    Error.DENIED: access.denied,
    Error.NO_MODULE: files.hidden_code,
    Error.NO_VARIABLE: variables.missing,
    Error.NO_FILE: files.missing,
    Error.BAD_OPTION: commands.bad_option,
    Error.BAD_VALUE: lambda error_line, settings: variables.malformed_in(error_line.line, settings),
    **dict.fromkeys(CONNECTIONS, connections.failed),
}


@dataclass(frozen=True, slots=True)
class Explanation:
    """What a container's log and settings show. `key` is None if the log was not read."""

    settings: Settings
    key: KeyLines | None = None
    cause: Cause | None = None
    written: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """What else the container wrote, such as the output of its probe, by label."""
    safe: Collection[str] = ()
    """The labels of what cannot quote a Secret."""

    def added_to(self, problem: Problem) -> Problem:
        """Return a problem with the cause, its fix and the key lines, and without credentials."""
        redactor = Redactor(self.settings)
        key = self.key or KeyLines()
        written = {**self.written, "log": key.lines, "raised at": key.place.splitlines(), "also logged": key.others}
        quoted = (
            line
            for label, lines in written.items()
            for line in redactor.lines(label, lines, is_safe=label in self.safe)
        )
        evidence = [*map(redactor.text, problem.evidence), *dict.fromkeys(quoted)]
        if self.key and not self.key.lines:
            evidence.append("its log is empty")
        if self.cause is None:
            return replace(problem, evidence=evidence)
        link = "since" if " because " in problem.cause else "because"
        fix = redactor.sentence(self.cause.fix)
        if self.cause.is_guess:
            link = f"probably {link}"
            fix = f"If so: {fix}"
        cause = f"{problem.cause.removesuffix('.')}, {link} {redactor.sentence(self.cause.because)}."
        return replace(
            problem, cause=cause, fix=fix, evidence=[*evidence, *map(redactor.sentence, self.cause.evidence)]
        )


async def of_exit(container: Container, cluster: ClusterReader) -> Explanation:
    """Explain a container's last exit."""
    last = container.last_exit
    log = None if last.get("reason") == "StartError" else await _log_of_exit(container, cluster)
    message = [line for line in last.get("message", "").splitlines()[-LOG_LINES:] if line not in (log or ())]
    settings = await read_settings(container, cluster, _cut([*(log or ()), *message]))
    key = None if log is None else await _analysed(key_lines, log)
    # The runtime's message can quote a Secret only through a variable in the command.
    is_safe = last.get("reason") == "StartError" and "$(" not in str(settings.arguments)
    found = Explanation(settings, key, written={"message": message}, safe={"message"} if is_safe else ())
    if last.get("reason") == "OOMKilled":
        return found
    of_spec = commands.malformed(settings) or files.line_endings(settings)
    if not last.get("exitCode"):
        return replace(found, cause=of_spec or commands.finished(settings) or commands.suspicious(settings))
    if of_spec and not of_spec.is_guess:
        return replace(found, cause=of_spec)
    cause = await _of_log(key, message, settings)
    if not cause and key and not key.others:
        cause = variables.unset_in_script(settings)
    if cause and not cause.is_guess:
        return replace(found, cause=cause)
    return replace(found, cause=of_spec or commands.suspicious(settings) or cause)


async def _of_log(key: KeyLines | None, message: Sequence[str], settings: Settings) -> Cause | None:
    if key and not key.lines and not message:  # `nc -z` fails silently
        return await _confirmed([ErrorLine(Error.UNREACHABLE, "")], settings)
    cause = await _confirmed(error_lines_in(message), settings)
    if cause:
        return cause
    if key is None:
        return None
    is_signalled = settings.container.last_exit["exitCode"] in SIGNALLED
    if key.is_final and not is_signalled:
        return await _confirmed(error_lines_in(key.lines), settings)
    return await _guessed(error_lines_in(key.lines if key.is_error else [*key.lines[-1:], *key.others]), settings)


async def of_stop(container: Container, cluster: ClusterReader) -> Explanation:
    """Explain a container that its node has stopped, if it was waiting for something."""
    return await of_waiting(container, cluster, await _log_of_exit(container, cluster))


async def of_waiting(container: Container, cluster: ClusterReader, log: Sequence[str] | None) -> Explanation:
    """Explain a container that runs and makes no progress."""
    recent = (log or ())[-RECENT_LINES:]
    settings = await read_settings(container, cluster, _cut(recent))
    # A program that still runs has survived a missing file or variable, and may have meant to.
    error_lines = list(error_lines_in(await _analysed(complaints, recent) or recent[-1:]))
    if container.is_init and not error_lines and (not log or _WAITS.search(str(container.spec))):
        error_lines.append(ErrorLine(Error.UNREACHABLE, ""))
    lasting = (*CONNECTIONS, Error.API_FORBIDDEN, Error.READ_ONLY, Error.FULL, Error.OPEN_FILES)
    cause = await _confirmed([line for line in error_lines if line.error in lasting], settings)
    cause = cause or await _guessed([line for line in error_lines if line.error not in lasting], settings)
    return Explanation(settings, None if log is None else await _analysed(key_lines, recent), cause)


async def without_log(container: Container, cluster: ClusterReader, **written: Sequence[str]) -> Explanation:
    """Return an explanation that only adds what a container wrote elsewhere, by label."""
    return Explanation(await read_settings(container, cluster, ()), written=written)


async def _analysed[T](analyse: Callable[[Sequence[str]], T], log: Sequence[str]) -> T:
    return await offload(analyse, log, when=sum(map(len, log)) > LONG_LOG_LENGTH)


async def _log_of_exit(container: Container, cluster: ClusterReader) -> list[str] | None:
    # The history has every run. A single one is read whole, since Docker dates a start after the first output.
    since = container.last_exit.get("startedAt") if "record" in container.pod and container.restarts else ""
    return await cluster.long_log(
        container.pod, container.name, previous=not container.state("terminated"), since=since or ""
    )


async def _confirmed(error_lines: Iterable[ErrorLine], settings: Settings) -> Cause | None:
    """Return the first confirmed cause, or else the first guess."""
    guess = None
    for error_line in islice(error_lines, MAX_ERROR_LINES):
        found = CONFIRMERS[error_line.error](error_line, settings)
        cause = await found if inspect.isawaitable(found) else found
        if cause and not cause.is_guess:
            return cause
        guess = guess or cause
    return guess


async def _guessed(error_lines: Iterable[ErrorLine], settings: Settings) -> Cause | None:
    """Return a confirmed mistake as a guess, for errors that the program may have survived."""
    cause = await _confirmed(error_lines, settings)
    return replace(cause, is_guess=True) if cause and not cause.is_guess else None


def _cut(lines: Sequence[str]) -> list[str]:
    return [line[:MAX_LINE_LENGTH] for line in lines]
