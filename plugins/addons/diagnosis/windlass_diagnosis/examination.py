"""Runs the checks on objects, contains their failures, and merges their problems into the response."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterable, Sequence

from windlass import Clock, Obj, Resource
from windlass.apis.resources import PODS
from windlass.logs import get_logger
from windlass_diagnosis.checks import deleted
from windlass_diagnosis.checks.finalizers import stuck_deletion
from windlass_diagnosis.checks.workloads import ROLLOUT_STUCK
from windlass_diagnosis.formats import reworded, wording_of
from windlass_diagnosis.hooks import Check
from windlass_diagnosis.owners import owners_of
from windlass_diagnosis.problem import Finding, Pending, Problem
from windlass_diagnosis.reader import NARROW, ClusterReader, UnreadableError, is_simulated
from windlass_diagnosis.wording import one_line

CHECK_SECONDS = 15.0
"""For all objects of one check together. It is above the reader's limit for requests to nodes."""
MAX_PROBLEMS = 200
MAX_EVIDENCE_LINES = 20
GRAVITY = {"note": 0, "warning": 1, "error": 2}
log = get_logger(__name__)


class Examination:
    """The checks and the findings of one request."""

    def __init__(self, checks: Sequence[Check], cluster: ClusterReader, clock: Clock) -> None:
        self.checks: dict[Resource, list[Check]] = {}
        for check in checks:
            self.checks.setdefault(check.resource, []).append(check)
        self._cluster = cluster
        self._clock = clock
        self._problems: dict[tuple[str, ...], Obj] = {}
        self._extensions: dict[tuple[str, ...], dict[str, Problem]] = defaultdict(dict)
        self._pending: dict[tuple[str, ...], Obj] = {}
        self._reporters: dict[tuple[str, ...], str] = {}
        self._seconds: dict[str, float] = defaultdict(float)
        self._failed: set[str] = set()
        self._is_simulated = False
        self._is_deleted = False

    async def examine(self, resource: Resource, obj: Obj) -> None:
        """Run the checks for an object. One that is being deleted can only be stuck."""
        self._is_simulated = self._is_simulated or (resource == PODS and is_simulated(obj))
        is_deleted = obj["metadata"].get("deletionTimestamp")
        for check in [Check("finalizers", resource, stuck_deletion)] if is_deleted else self.checks.get(resource, ()):
            if check.name not in self._failed:
                await self._run_contained(check, obj)

    async def examine_deleted(self, resource: Resource, obj: Obj) -> None:
        """Explain the crash of an object that only the history knows."""
        self._is_deleted = True
        await self._run_contained(Check("deleted-pods", resource, deleted.examine_deleted), obj)

    def report(self, *, is_unlimited: bool = False) -> Obj:
        """Return the response: errors first, then by object."""
        ordered = sorted(self._problems.items(), key=lambda item: (item[1]["severity"], item[0][:3]))
        superfluous = {(*key[:3], ROLLOUT_STUCK) for key, entry in ordered if entry["severity"] == "error"}
        ordered = [(key, entry) for key, entry in ordered if key[:4] not in superfluous]
        problems = {key: self._extended(key, entry) for key, entry in ordered if entry["severity"] != "note"}
        limit = None if is_unlimited else MAX_PROBLEMS
        repeated = {(*key[:3], deleted.NOTE) for key in problems if key[3] in deleted.CURRENT_CRASHES}
        notes = [entry for key, entry in ordered if entry["severity"] == "note" and key[:4] not in repeated]
        if limit and len(problems) > limit:
            self._cluster.skip("further problems", f"only {MAX_PROBLEMS} of {len(problems)} are listed; {NARROW}")
        explained = {key[:3] for key in problems}
        return {
            "problems": list(problems.values())[:limit],
            **({"notes": notes[:MAX_PROBLEMS]} if notes else {}),
            "pending": [entry for key, entry in self._pending.items() if key not in explained][:limit],
            "skipped": [{"resource": name, "message": one_line(text)} for name, text in self._cluster.skipped.items()],
            "simulated": self._is_simulated,
            **({"deleted": True} if self._is_deleted else {}),
        }

    def _extended(self, key: tuple[str, ...], entry: Obj) -> Obj:
        for extension in map(_entry, self._extensions.get(key[:4], {}).values()):
            evidence = [*entry["evidence"], *extension["evidence"]]
            entry = entry | {"evidence": evidence, "fix": f"{entry['fix']} {extension['fix']}".strip()}
        return entry

    async def _run_contained(self, check: Check, obj: Obj) -> None:
        started, timeout = self._clock.monotonic(), asyncio.timeout(CHECK_SECONDS - self._seconds[check.name])
        try:
            async with timeout:
                await self._run(check, obj)
        except UnreadableError:
            pass  # the reader has listed it in `skipped`
        except (Exception, SystemExit):
            # One odd object must not hide the problems of the others, but a check that hangs is not called again.
            if timeout.expired():
                self._failed.add(check.name)
            cause = f"timed out after {CHECK_SECONDS:g} s" if timeout.expired() else "failed; see the API server's log"
            if f"check {check.name}" not in self._cluster.skipped:
                log.exception("diagnosis_check_failed", check=check.name)
            self._cluster.skip(f"check {check.name}", f"on {obj['kind']} {obj['metadata']['name']}, it {cause}")
        self._seconds[check.name] += self._clock.monotonic() - started

    async def _run(self, check: Check, obj: Obj) -> None:
        found = check.examine(obj, self._cluster)
        if isinstance(found, AsyncIterable):
            async for finding in found:
                await self._add(obj, finding)
        else:
            for finding in found:
                await self._add(obj, finding)

    async def _add(self, obj: Obj, finding: Finding) -> None:
        """Record a finding for the workload that manages the object. Of two equal problems, the graver is kept."""
        managed = [obj, *await owners_of(obj, self._cluster)][-1]
        namespace, kind, name = managed["metadata"].get("namespace", ""), managed["kind"], managed["metadata"]["name"]
        about: Obj = {
            "object": {"apiVersion": managed["apiVersion"], "kind": kind, "namespace": namespace, "name": name}
        }
        if wording := await wording_of(managed, self._cluster):
            about["title"] = one_line(wording.title)
            finding = reworded(finding, wording)
            # A format may generate several Services for one thing, and each would repeat its problem.
            if (
                kind == "Service"
                and self._reporters.setdefault((namespace, wording.title, _reason(finding)), name) != name
            ):
                return
        if isinstance(finding, Pending):
            self._pending.setdefault((namespace, kind, name), about | {"message": one_line(finding.message)})
            return
        key = (namespace, kind, name, finding.reason, finding.cause)
        if finding.extends:
            self._extensions[key[:4]].setdefault(finding.fix, finding)
        elif key not in self._problems or GRAVITY[finding.severity] > GRAVITY[self._problems[key]["severity"]]:
            self._problems[key] = (
                about | _entry(finding) | ({"pod": obj["metadata"]["name"]} if obj["kind"] == "Pod" else {})
            )


def _reason(finding: Finding) -> str:
    return finding.reason if isinstance(finding, Problem) else ""


def _entry(problem: Problem) -> Obj:
    """Return a problem as JSON. Its text may come from logs and events, so it gets a limit and no control characters."""
    details = {one_line(name): one_line(value) for name, value in problem.details.items()}
    is_final = problem.severity == "error" and problem.grace_seconds is not None
    return {
        "severity": problem.severity,
        "reason": one_line(problem.reason),
        "cause": one_line(problem.cause),
        "evidence": [one_line(line) for line in problem.evidence[:MAX_EVIDENCE_LINES]],
        "fix": one_line(problem.fix),
        **({"graceSeconds": float(problem.grace_seconds or 0)} if is_final else {}),
        **({} if problem.restarts is None else {"restarts": int(problem.restarts)}),
        **({"details": details} if details else {}),
    }
