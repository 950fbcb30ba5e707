"""Containers that exit: crash loops, OOM kills, commands that cannot be run, and failed pods."""

import signal
from dataclasses import replace

from windlass import Obj
from windlass.objects import int_value
from windlass_diagnosis.causes import commands, explanation
from windlass_diagnosis.checks import disks, restart_rules
from windlass_diagnosis.containers import Container, containers_of
from windlass_diagnosis.formats import wording_of
from windlass_diagnosis.logs.key_lines import complaints
from windlass_diagnosis.problem import CERTAIN_SECONDS, Problem, Severity
from windlass_diagnosis.reader import ClusterReader, time_of
from windlass_diagnosis.wording import command, counted, duration
from windlass_kinds.objects.pods import has_failed_for_good, restart_limits

RECOVERY_SECONDS = 10.0
MAX_RECOVERY_SECONDS = 60.0
"""A crash loop has ended when the container has run this much longer than the last time, or for the maximum."""
OOM_SECONDS = 600.0
"""How long an OOM kill is reported after the restart. The limit is unchanged, so it is likely to recur."""
WORK_SECONDS = 10.0
"""A container that exits with 0 after this long may be a worker that relies on its restart."""
MORE_MEMORY = "Raise `resources.limits.memory`, or make the program use less."
NODE_MEMORY = "Set `resources.requests.memory` to what it needs."
MIN_MEMORY_BYTES = 2**20
KILLED_CODES = (0, 137, 143)
"""The exit codes of a container that was stopped."""
NOT_ITS_FAULT = ("ContainerStatusUnknown", "Unknown", "RestartingAllContainers")
"""The reasons of exits that come from a reboot of the node."""


def has_exited_recently(container: Container, cluster: ClusterReader) -> bool:
    """Return whether a container has restarted so recently that it must be examined although it is ready."""
    return container.restarts > 0 and cluster.seconds_since(container.last_exit.get("finishedAt")) < OOM_SECONDS


def is_crashing(container: Container, cluster: ClusterReader) -> bool:
    """Return whether a container is in a crash loop, including the moments in which it runs. One exit is not a loop."""
    last = container.last_exit
    if restart_rules.is_expected(container):
        return False
    if container.waiting_reason == restart_rules.RESTARTING_ALL:
        return restart_rules.matches_rule(container)
    if container.waiting_reason == "CrashLoopBackOff":
        return True
    if not last or last.get("reason") in NOT_ITS_FAULT or container.state("waiting"):
        return False
    if container.state("terminated"):
        is_done = container.is_init or container.restart_policy != "Always"
        is_done = is_done or container.name in restart_limits(container.pod)
        return container.restarts >= 1 and not (is_done and last["exitCode"] == 0)
    last_run = abs(cluster.seconds_since(last.get("startedAt")) - cluster.seconds_since(last.get("finishedAt")))
    this_run = cluster.seconds_since(container.state("running").get("startedAt"))
    is_loop = container.restarts >= 2 and last_run < OOM_SECONDS
    return is_loop and this_run < min(last_run + RECOVERY_SECONDS, MAX_RECOVERY_SECONDS)


async def recent_oom(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Warn about a running container that was OOM-killed a short time ago."""
    if container.last_exit.get("reason") == "OOMKilled" and has_exited_recently(container, cluster):
        return [replace(await explain(container, cluster), severity="warning")]
    return []


async def killed_processes(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Report a running container in which the kernel has killed a process, such as a server's worker."""
    started = container.state("running").get("startedAt", "")
    events = []
    with cluster.optional():
        events = await cluster.warnings(container.pod, "ProcessOOMKilled") if started else []
    event = next(filter(container.is_subject_of, events), None)
    if event is None or time_of(event) < started or cluster.seconds_since(time_of(event)) > OOM_SECONDS:
        return []
    limit = container.memory_limit
    log = await cluster.glance(container.pod, container.name)
    scope = f"Its limit is {limit}." if limit else "It has no limit, and its node ran out."
    cause = f"{container.title} runs, but the kernel kills processes in it for lack of memory. {scope}"
    evidence = [
        f"pod {container.pod['metadata']['name']}: last reported {duration(cluster.seconds_since(time_of(event)))} ago"
    ]
    severity: Severity = "error" if event.get("count", 1) > 1 else "warning"
    problem = Problem(
        "OutOfMemory", cause, MORE_MEMORY if limit else NODE_MEMORY, evidence, severity=severity, grace_seconds=None
    )
    return [(await explanation.without_log(container, cluster, log=complaints(log)[-1:])).added_to(problem)]


async def process_limit(pod: Obj, cluster: ClusterReader) -> list[Problem]:
    """Report a pod that has recently been unable to start a process or a thread."""
    events = []
    with cluster.optional():
        events = await cluster.warnings(pod, "ProcessLimitReached")
    if (
        not events
        or cluster.seconds_since(time_of(events[0])) > OOM_SECONDS
        or pod["status"].get("phase") == "Succeeded"
    ):
        return []
    cause = "It has reached its node's limit on the processes and threads of one pod."
    fix = "Find what keeps starting them. If it needs so many, raise `pod_max_pids` under `[hostagent]` on the node."
    evidence = [f"pod {pod['metadata']['name']}: {events[0].get('message', '')}"]
    severity: Severity = "error" if events[0].get("count", 1) > 1 else "warning"
    return [Problem("TooManyProcesses", cause, fix, evidence, severity=severity, grace_seconds=None)]


async def finished_server(container: Container, cluster: ClusterReader) -> list[Problem]:
    """Report a container that has exited with 0 and is not restarted, if that seems unintended."""
    if container.is_init or container.name not in restart_limits(container.pod):
        return []
    wording = await wording_of(container.pod, cluster)
    if container.state("terminated").get("exitCode") != 0 or not wording:
        return []
    if not (wording.is_server or commands.detaches(container)):
        return []
    cause = f"{container.title} has exited with code 0, so it serves nothing."
    evidence = [f"pod {container.pod['metadata']['name']}: exit code 0"]
    problem = Problem("ExitsImmediately", cause, "Keep the program in the foreground.", evidence, severity="warning")
    return [(await explanation.of_exit(container, cluster)).added_to(problem)]


async def explain_failed_pod(pod: Obj, cluster: ClusterReader) -> Problem:
    """Explain a pod in the phase Failed."""
    reason = pod["status"].get("reason", "")
    message = pod["status"].get("message", "")
    failed = next((container for container in containers_of(pod) if container.last_exit.get("exitCode")), None)
    if failed and not reason:
        return tiny_limit(failed) or await explain(failed, cluster)
    evidence = [f"pod {pod['metadata']['name']} on node {pod['spec'].get('nodeName')}: {reason}: {message}"]
    if reason == "Evicted":
        fix = "Set requests and limits that cover what the pod uses, or free that resource on the node."
        explanation, remedy = disks.split(evidence[0])
        return Problem("Evicted", "The node evicted a pod.", remedy or fix, [explanation])
    return Problem(
        "PodFailed", f"A pod has failed: {reason or 'no reason given'}.", f"Read {command('describe', pod)}.", evidence
    )


async def explain(container: Container, cluster: ClusterReader) -> Problem:
    """Explain a container's last exit, with the end of its log."""
    problem = classify(container)
    last = container.last_exit
    seconds = abs(cluster.seconds_since(last.get("startedAt")) - cluster.seconds_since(last.get("finishedAt")))
    if problem.reason == "ExitsImmediately" and seconds >= WORK_SECONDS:
        fix = "If that is intended, a loop in the container or a CronJob avoids the growing delay between the runs."
        return replace(
            problem, fix=fix, evidence=[*problem.evidence, f"it ran for {duration(seconds)}"], severity="note"
        )
    found = await explanation.of_exit(container, cluster)
    if found.key and not found.key.lines and problem.fix.startswith("Fix the error in its log"):
        problem = replace(
            problem, fix=f"Check its command, or make it log more. {container.logs_command} prints its log."
        )
    return found.added_to(problem)


def tiny_limit(container: Container) -> Problem | None:
    """Report a memory limit that lacks its unit. Runtimes fail on it in many ways, none of which names it. Pure."""
    limit = container.memory_limit
    if not limit or not 0 < int_value(limit) < MIN_MEMORY_BYTES:  # 0 means no limit
        return None
    meaning = "m means thousandths of a byte" if limit.endswith("m") else f"that is {int_value(limit)} bytes"
    cause = f"{container.title} cannot run with its memory limit of {limit}: {meaning}."
    meant = f"{limit.rstrip('Kkim')}Mi"
    fix = f"Did you mean {meant}? Correct the unit in `resources.limits.memory`, and in the request."
    return Problem(
        "OutOfMemory", cause, fix, [f"pod {container.pod['metadata']['name']}"], grace_seconds=CERTAIN_SECONDS
    )


async def failed_hook(container: Container, cluster: ClusterReader) -> Problem | None:
    """Explain a container that is stopped because its postStart hook fails."""
    events = await cluster.warnings(container.pod, "FailedPostStartHook")
    if not any(map(container.is_subject_of, events)) or container.last_exit.get("exitCode") not in KILLED_CODES:
        return None
    cause = f"{container.title} is stopped because its `postStart` hook fails."
    fix = "Correct the hook. It runs as soon as the container starts, so it must itself wait for the server."
    found = await explanation.without_log(container, cluster, message=[events[0].get("message", "")])
    return found.added_to(Problem("CrashLoop", cause, fix, [f"pod {container.pod['metadata']['name']}"]))


def classify(container: Container) -> Problem:
    """Explain a container's last exit from its status. Pure."""
    last = container.last_exit
    title = container.title
    code = last.get("exitCode", 0)
    message = last.get("message", "").strip()
    restarts = f", {counted(container.restarts, 'restart')}" if container.restarts else ""
    evidence = [f"pod {container.pod['metadata']['name']}: exit code {code}{restarts}"]
    if last.get("reason") == "OOMKilled":
        return _out_of_memory(container, evidence)
    if last.get("reason") == "StartError":
        if "exec: " in message or "exec " in message:
            fix = (
                "Correct the command: its first item must be a program in the image, and each argument a separate item."
            )
            return Problem("BadCommand", f"{title} cannot run its command.", fix, evidence)
        return Problem(
            "StartFailed", f"{title} cannot be started.", "Correct the setting that the message names.", evidence
        )
    if code == 0:
        fix = "Keep the program in the foreground. For work that is meant to finish, use a Job."
        fix = restart_rules.fix_for_success(container) or fix
        return Problem(
            "ExitsImmediately", f"{title} finishes with exit code 0, and is restarted each time.", fix, evidence
        )
    fix = f"Fix the error in its log. {container.logs_command} prints all of it."
    if container.state("running"):  # the newest run has not failed yet
        previous_logs = command("logs", container.pod, f"-c {container.name} --previous")
        fix = f"Fix the error in its log. {previous_logs} prints all of it."
    limit = container.memory_limit
    if code == 128 + signal.SIGKILL and limit:  # Docker can miss an OOM kill
        fix = f"It may have exceeded its memory limit of {limit}. Otherwise: {fix}"
    # A pod with a `record` is a deleted one from the history.
    is_restarted = container.restart_policy != "Never" and "record" not in container.pod
    is_restarted = is_restarted and not has_failed_for_good(container.pod, container.status)
    reason = "CrashLoop" if is_restarted else "ContainerFailed"
    if container.is_init:
        reason = "InitContainerFailed"
    return Problem(
        reason,
        f"{title} {'keeps exiting' if is_restarted else 'exited'} with code {code}{_meaning(code)}.",
        fix,
        evidence,
    )


def _out_of_memory(container: Container, evidence: list[str]) -> Problem:
    limit = container.memory_limit
    pod_limit = container.pod["spec"].get("resources", {}).get("limits", {}).get("memory")
    if pod_limit and not limit:
        cause = f"{container.title} was killed because its pod exceeded its memory limit of {pod_limit}."
        fix = "Raise the pod's `spec.resources.limits.memory`, or make its containers use less."
        return Problem("OutOfMemory", cause, fix, evidence)
    if not limit:
        cause = f"{container.title} was killed because its node ran out of memory."
        return Problem("OutOfMemory", cause, NODE_MEMORY, evidence)
    cause = f"{container.title} was killed because it exceeded its memory limit of {limit}."
    if container.last_exit.get("exitCode", 137) != 128 + signal.SIGKILL:
        cause = f"{container.title} exited after one of its processes was killed at its memory limit of {limit}."
    return Problem("OutOfMemory", cause, MORE_MEMORY, evidence)


def _meaning(code: int) -> str:
    """Return what shells and runtimes mean by an exit code."""
    known = {126: "command not executable", 127: "command not found"}
    known |= {128 + member: member.name for member in (signal.SIGABRT, signal.SIGKILL, signal.SIGSEGV, signal.SIGTERM)}
    return f" ({known[code]})" if code in known else ""
