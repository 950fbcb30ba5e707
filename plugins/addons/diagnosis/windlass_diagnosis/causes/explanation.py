"""Finds the cause of a container's errors, and adds it and the log to a problem."""

import inspect
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from windlass_diagnosis.causes import (
    access,
    commands,
    connections,
    files,
    listening,
    memory,
    programs,
    scripts,
    unreported,
    variables,
)
from windlass_diagnosis.causes.cause import Cause
from windlass_diagnosis.causes.secrecy import Censor
from windlass_diagnosis.causes.settings import Settings, read_settings
from windlass_diagnosis.causes.wordings import MAX_LINE_LENGTH, Error, Sign, signs_in
from windlass_diagnosis.containers import Container
from windlass_diagnosis.problem import Problem
from windlass_diagnosis.reader import LOG_LINES, ClusterReader

MAX_SIGNS = 6
_WAITS = re.compile(r"until |while |wait")
EXPLAINERS: Mapping[Error, Callable[[Sign, Settings], Cause | Awaitable[Cause | None] | None]] = {
    Error.SERVICE_LINK: variables.service_link,
    Error.API_FORBIDDEN: access.api_forbidden,
    Error.NO_TOKEN: files.token,
    Error.LOGIN: variables.login,
    Error.NOT_ROOT: access.not_permitted,
    Error.FILE_MODE: access.file_mode,
    Error.PORT_IN_USE: listening.in_use,
    Error.FOREIGN_ADDRESS: listening.foreign_address,
    Error.UNRESOLVED: connections.failed,
    Error.REFUSED: connections.failed,
    Error.TIMEOUT: connections.failed,
    Error.UNREACHABLE: connections.failed,
    Error.HTTP_STATUS: connections.rejected,
    Error.FORMAT: scripts.wrong_format,
    Error.READ_ONLY: access.read_only,
    Error.FULL: access.full,
    Error.DIRECTORY: files.directory,
    Error.NOT_PERMITTED: access.not_permitted,
    Error.DENIED: access.denied,
    Error.NO_LIBRARY: files.library,
    Error.NO_VARIABLE: variables.missing,
    Error.NO_FILE: files.missing,
    Error.BAD_OPTION: commands.bad_option,
    Error.BAD_VALUE: variables.bad_value,
    Error.SYNTAX: programs.syntax,
}
"""The other classes are in `programs.USUAL`."""


@dataclass(frozen=True, slots=True)
class Explanation:
    """What a container's log and settings show. `log` is None if it cannot be read, and `line` led to `cause`."""

    settings: Settings
    log: Sequence[str] | None
    cause: Cause | None = None
    line: str = ""

    def added_to(self, problem: Problem) -> Problem:
        """Return a problem with the cause, its fix and the end of the log, and without the values of Secrets."""
        censor = Censor(self.settings)
        prefix = f"pod {self.settings.pod['metadata']['name']}"
        evidence = [_censored(line, prefix, censor) for line in problem.evidence]
        if censor.is_blind and self.log is not None:  # the container wrote the termination message too
            message = self.settings.container.last_exit.get("message", "").strip()
            evidence = [shown for shown, line in zip(evidence, problem.evidence, strict=True) if line != message]
        if self.log is not None:
            last = self.log[-LOG_LINES:]
            earlier = [line for line in self.log[:-LOG_LINES] if self.line and line.startswith(self.line)]
            is_shown = any(line.startswith(self.line) for line in last)
            evidence += censor.log(last if is_shown else [*earlier[-1:], *last]) or ["its log is empty"]
        if self.cause is None:
            return replace(problem, evidence=evidence)
        link = "probably because" if self.cause.is_guess else "because"
        if " because " in problem.cause:
            link = "probably since" if self.cause.is_guess else "since"
        cause = f"{problem.cause.removesuffix('.')}, {link} {censor.sentence(self.cause.because)}."
        evidence += map(censor.sentence, self.cause.evidence)
        return replace(problem, cause=cause, fix=censor.sentence(self.cause.fix), evidence=evidence)


async def of_exit(container: Container, cluster: ClusterReader) -> Explanation:
    """Explain a container's last exit."""
    last = container.last_exit
    log = None if last.get("reason") == "StartError" else await _log_of_exit(container, cluster)
    message = last.get("message", "").splitlines()[-LOG_LINES:]
    settings = await read_settings(container, cluster, _cut([*(log or ()), *message]))
    if last.get("reason") == "OOMKilled":
        return Explanation(settings, log, memory.exceeded(settings))
    if cause := commands.malformed(settings):
        return Explanation(settings, log, cause)
    endings = scripts.line_endings(settings)
    if endings and not endings.is_guess:
        return Explanation(settings, log, endings)
    if not last.get("exitCode") and (cause := commands.finished(settings) or commands.suspicious(settings)):
        return Explanation(settings, log, cause)
    signs = list(signs_in(settings.log))
    if last.get("exitCode") and log == []:
        signs.append(Sign(Error.UNREACHABLE, ""))  # as `nc -z` is silent
    cause, line = await _best_cause(signs, settings)
    if cause is None or cause.is_guess:
        cause = endings or cause or commands.suspicious(settings)
    if cause is None and last.get("exitCode") and log is not None:
        cause = unreported.guess(settings)
    return Explanation(settings, log, cause, line)


async def of_stop(container: Container, cluster: ClusterReader) -> Explanation:
    """Explain a container that its node has stopped, if it was waiting for something."""
    return await of_waiting(container, cluster, await _log_of_exit(container, cluster))


async def of_waiting(container: Container, cluster: ClusterReader, log: Sequence[str] | None) -> Explanation:
    """Explain a container that runs and makes no progress."""
    signs = [sign for sign in signs_in(log or ()) if sign.is_last]
    # A program that still runs has survived these.
    signs = [sign for sign in signs if sign.error is not Error.EXISTS]
    if container.is_init and not signs and (not log or _WAITS.search(str(container.spec))):
        signs.append(Sign(Error.UNREACHABLE, ""))
    return await of_signs(container, cluster, log, signs)


async def of_signs(
    container: Container, cluster: ClusterReader, log: Sequence[str] | None, signs: Sequence[Sign]
) -> Explanation:
    """Explain some errors of a log."""
    settings = await read_settings(container, cluster, _cut(log or ()))
    return Explanation(settings, log, *await _best_cause(signs, settings))


async def without_secrets(problem: Problem, container: Container, cluster: ClusterReader) -> Problem:
    """Hide the values of Secrets in evidence that quotes a container, such as the output of its probe."""
    return Explanation(await read_settings(container, cluster, ()), None).added_to(problem)


async def censored(text: str, container: Container, cluster: ClusterReader) -> str:
    """Hide the values of Secrets in one line."""
    return Censor(await read_settings(container, cluster, ())).text(text)


async def _log_of_exit(container: Container, cluster: ClusterReader) -> list[str] | None:
    return await cluster.long_log(container.pod, container.name, previous=not container.state("terminated"))


async def _best_cause(signs: Sequence[Sign], settings: Settings) -> tuple[Cause | None, str]:
    """Return the newest confirmed cause, or else the newest guess, and its line."""
    distinct: dict[str, Sign] = {}
    for sign in sorted(signs, key=lambda sign: sign.error is Error.UNREACHABLE):
        distinct.setdefault(sign.line, sign)
    guesses = []
    for sign in list(distinct.values())[:MAX_SIGNS]:
        found = EXPLAINERS[sign.error](sign, settings) if sign.error in EXPLAINERS else programs.USUAL[sign.error]
        cause = await found if inspect.isawaitable(found) else found
        if cause and sign.is_last and not cause.is_guess:
            return cause, sign.line
        if cause:
            guesses.append((replace(cause, is_guess=True), sign.line))
    return guesses[0] if guesses else (None, "")


def _cut(lines: Sequence[str]) -> list[str]:
    return [line[:MAX_LINE_LENGTH] for line in lines]


def _censored(line: str, prefix: str, censor: Censor) -> str:
    """Keep the pod's name, which may contain a short value such as the user `postgres`."""
    return prefix + censor.text(line.removeprefix(prefix)) if line.startswith(prefix) else censor.text(line)
