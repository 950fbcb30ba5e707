"""Runs the checks on objects, contains their failures, and merges their problems into the response."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterable, Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from windlass import Clock, Obj, Resource
from windlass.aio import contained, yield_to_loop
from windlass.apis.resources import PLUGINREPORTS, PODS
from windlass.logs import get_logger
from windlass_diagnosis.checks import add_ons, deleted, firewalls, plugins
from windlass_diagnosis.checks.finalizers import stuck_deletion
from windlass_diagnosis.checks.workloads import ROLLOUT_STUCK
from windlass_diagnosis.formats import reworded, wording_of
from windlass_diagnosis.hooks import Check
from windlass_diagnosis.owners import top_owner_of
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import NARROW, ClusterReader, UnreadableError, is_simulated
from windlass_diagnosis.wording import one_line

CHECK_SECONDS = 15.0
"""For all objects of one check together. It is above the reader's limit for requests to nodes."""
MAX_PROBLEMS = 200
MAX_EVIDENCE_LINES = 20
SEVERITY_RANKS = {"note": 0, "warning": 1, "error": 2}
log = get_logger(__name__)


class _Subject(NamedTuple):
    """The object under which a finding is reported."""

    namespace: str
    kind: str
    name: str


class _ProblemKey(NamedTuple):
    """Problems with the same key are reported once."""

    subject: _Subject
    reason: str
    cause: str


class Examination:
    """The checks and the findings of one request."""

    def __init__(self, checks: Sequence[Check], cluster: ClusterReader, clock: Clock) -> None:
        self.checks: dict[Resource, list[Check]] = {}
        for check in checks:
            self.checks.setdefault(check.resource, []).append(check)
        self._cluster = cluster
        self._clock = clock
        self._problems: dict[_ProblemKey, Obj] = {}
        # What plugins add to the problems of other checks: by subject and reason, and then by fix.
        self._extensions: dict[tuple[_Subject, str], dict[str, Problem]] = defaultdict(dict)
        self._replacements: dict[_ProblemKey, Collection[str]] = {}
        self._pending: dict[_Subject, Obj] = {}
        self._reporters: dict[tuple[str, ...], str] = {}
        self._seconds: dict[str, float] = defaultdict(float)
        self._failed: set[str] = set()
        self._findings = 0
        self._is_simulated = False
        self._is_deleted = False

    async def examine(self, resource: Resource, obj: Obj) -> None:
        """Run the checks for an object. One that is being deleted can only be stuck."""
        self._is_simulated = self._is_simulated or (resource == PODS and is_simulated(obj))
        is_deleted = obj["metadata"].get("deletionTimestamp")
        checks = [Check("finalizers", resource, stuck_deletion)] if is_deleted else self.checks.get(resource, [])
        for check in checks:
            if check.name not in self._failed:
                await self._run_contained(check, obj)

    async def examine_deleted(self, resource: Resource, obj: Obj) -> None:
        """Explain the crash of an object that only the history knows."""
        self._is_deleted = True
        await self._run_contained(Check("deleted-pods", resource, deleted.examine_deleted), obj)

    async def examine_handlers(self, resource: Resource, obj: Obj) -> None:
        """Report the plugins that have failed for the one object that the user has named."""
        await self._run_contained(Check("handlers", resource, plugins.examine_handled), obj)

    async def examine_plugins(self, namespace: str) -> None:
        """Report the plugins that have failed in a namespace or, with '', anywhere."""
        for plugin in await plugins.failing_plugins(self._cluster, namespace):
            await self._run_contained(Check("plugins", PLUGINREPORTS, plugins.examine), plugin)

    async def examine_add_ons(self, *, is_narrow: bool) -> None:
        """Report the add-ons that hold up the cluster.

        The user of one namespace may not be allowed to read them, and may not be affected. So with `is_narrow` they
        are optional, and only warnings.
        """
        for check in add_ons.CHECKS:
            with self._cluster.optional() if is_narrow else suppress(UnreadableError):
                for obj in await add_ons.objects_of(check.resource, self._cluster):
                    if check.name not in self._failed:
                        await self._run_contained(add_ons.as_warnings(check) if is_narrow else check, obj)

    def report(self, *, is_unlimited: bool = False) -> Obj:
        """Return the response: errors first, then by object."""
        ordered = sorted(self._without_symptoms().items(), key=lambda item: (item[1]["severity"], item[0].subject))
        failing = {key.subject for key, entry in ordered if entry["severity"] == "error"}
        # An error is the cause of a stuck rollout, so that is not reported too.
        ordered = [(key, entry) for key, entry in ordered if key.reason != ROLLOUT_STUCK or key.subject not in failing]
        problems = {key: self._extended(key, entry) for key, entry in ordered if entry["severity"] != "note"}
        limit = None if is_unlimited else MAX_PROBLEMS
        crashing = {key.subject for key in problems if key.reason in deleted.CURRENT_CRASHES}
        notes = []
        for key, entry in ordered:
            repeats_a_crash = key.reason == deleted.NOTE and key.subject in crashing
            if entry["severity"] == "note" and not repeats_a_crash:
                notes.append(entry)
        if limit and len(problems) > limit:
            self._cluster.skip("further problems", f"only {MAX_PROBLEMS} of {len(problems)} are listed; {NARROW}")
        explained = {key.subject for key in problems if key.reason != firewalls.REASON}  # that delays nothing
        return {
            "problems": list(problems.values())[:limit],
            **({"notes": notes[:MAX_PROBLEMS]} if notes else {}),
            "pending": [entry for key, entry in self._pending.items() if key not in explained][:limit],
            "skipped": [{"resource": name, "message": one_line(text)} for name, text in self._cluster.skipped.items()],
            "simulated": self._is_simulated,
            **({"deleted": True} if self._is_deleted else {}),
        }

    def _without_symptoms(self) -> dict[_ProblemKey, Obj]:
        """Return the problems, with those that replace others first."""
        keys_by_subject: dict[_Subject, list[_ProblemKey]] = defaultdict(list)
        for key in self._problems:
            if key not in self._replacements:
                keys_by_subject[key.subject].append(key)
        problems = {key: self._problems[key] for key in self._replacements} | self._problems
        for key, reasons in self._replacements.items():
            for symptom in keys_by_subject[key.subject]:
                if symptom.reason in reasons:
                    problems[key] = _with_symptom(problems[key], self._problems[symptom])
                    problems.pop(symptom, None)
        return problems

    def _extended(self, key: _ProblemKey, entry: Obj) -> Obj:
        for extension in map(_entry, self._extensions.get((key.subject, key.reason), {}).values()):
            evidence = [*entry["evidence"], *extension["evidence"]]
            entry = entry | {"evidence": evidence, "fix": f"{entry['fix']} {extension['fix']}".strip()}
        return entry

    async def _run_contained(self, check: Check, obj: Obj) -> None:
        earlier_findings = self._findings
        started = self._clock.monotonic()
        timeout = asyncio.timeout(CHECK_SECONDS - self._seconds[check.name])
        try:
            async with timeout:
                with contained():
                    await self._run(check, obj)
        except UnreadableError:
            pass  # the reader has listed it in `skipped`
        except Exception:
            # One odd object must not hide the problems of the others, but a check that hangs is not called again.
            if timeout.expired():
                self._failed.add(check.name)
            cause = f"timed out after {CHECK_SECONDS:g} s" if timeout.expired() else "failed; see the API server's log"
            if f"check {check.name}" not in self._cluster.skipped:
                log.exception("diagnosis_check_failed", check=check.name)
            self._cluster.skip(f"check {check.name}", f"on {obj['kind']} {obj['metadata']['name']}, it {cause}")
        self._seconds[check.name] += self._clock.monotonic() - started
        if self._findings > earlier_findings:  # an explanation can take milliseconds, and its reads are often cached
            await yield_to_loop()

    async def _run(self, check: Check, obj: Obj) -> None:
        found = check.examine(obj, self._cluster)
        if isinstance(found, AsyncIterable):
            async for finding in found:
                await self._add(obj, finding)
        else:
            for finding in found:
                await self._add(obj, finding)

    async def _add(self, obj: Obj, finding: Finding) -> None:
        """Record a finding for the workload that manages the object. Of two equal problems, the more severe stays."""
        self._findings += 1
        managed = await top_owner_of(obj, self._cluster)
        namespace = managed["metadata"].get("namespace", "")
        kind = managed["kind"]
        name = managed["metadata"]["name"]
        about: Obj = {
            "object": {"apiVersion": managed["apiVersion"], "kind": kind, "namespace": namespace, "name": name}
        }
        wording = await wording_of(managed, self._cluster)
        if wording:
            about["title"] = one_line(wording.title)
            finding = reworded(finding, wording)
            # A format may generate several Services for one thing, and each would repeat its problem.
            if kind == "Service":
                first_reporter = self._reporters.setdefault((namespace, wording.title, _topic(finding)), name)
                if first_reporter != name:
                    return
        subject = _Subject(namespace, kind, name)
        if isinstance(finding, Pending):
            self._pending.setdefault(subject, about | {"message": one_line(finding.message)})
            return
        if finding.extends:
            self._extensions[subject, finding.reason].setdefault(finding.fix, finding)
            return
        key = _ProblemKey(subject, finding.reason, finding.cause)
        if finding.replaces:
            self._replacements[key] = finding.replaces
        known = self._problems.get(key)
        if known is None or SEVERITY_RANKS[finding.severity] > SEVERITY_RANKS[known["severity"]]:
            entry = about | _entry(finding)
            if obj["kind"] == "Pod":
                entry["pod"] = obj["metadata"]["name"]
            self._problems[key] = entry


def _with_symptom(entry: Obj, symptom: Obj) -> Obj:
    """Return a problem with the evidence of one that it replaces. What was an error must still fail `apply --wait`."""
    lines = dict.fromkeys([*entry["evidence"], *(symptom["evidence"] or [symptom["cause"]])])
    merged = entry | {"evidence": list(lines)[:MAX_EVIDENCE_LINES]}
    if SEVERITY_RANKS[symptom["severity"]] > SEVERITY_RANKS[entry["severity"]]:
        merged |= {key: symptom[key] for key in ("severity", "graceSeconds") if key in symptom}
    return merged


def _topic(finding: Finding) -> str:
    """Return what makes the findings of two Services the same. Each closed port has a command of its own."""
    if not isinstance(finding, Problem):
        return ""
    return finding.cause if finding.reason == firewalls.REASON else finding.reason


def _entry(problem: Problem) -> Obj:
    """Return a problem as JSON. Text may come from logs and events, so it is cut and has no control characters."""
    details = {one_line(name): one_line(value) for name, value in problem.details.items()}
    is_final = problem.severity == "error" and problem.grace_seconds is not None
    entry: Obj = {
        "severity": problem.severity,
        "reason": one_line(problem.reason),
        "cause": one_line(problem.cause),
        "evidence": [one_line(line) for line in problem.evidence[:MAX_EVIDENCE_LINES]],
        "fix": one_line(problem.fix),
    }
    if is_final:
        entry["graceSeconds"] = float(problem.grace_seconds or 0)
    if problem.restarts is not None:
        entry["restarts"] = int(problem.restarts)
    if details:
        entry["details"] = details
    return entry
