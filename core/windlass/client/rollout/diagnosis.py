"""The client's side of `/windlass.dev/diagnosis`."""

from collections.abc import Callable, Iterator

import orjson

from windlass.apimachinery.types import Obj
from windlass.client.client import Client
from windlass.client.manifests import ObjectResult
from windlass.errors import ApiError, ForbiddenError, NotFoundError

PATH = "/windlass.dev/diagnosis"
CLOSED_BY_FIREWALL = "ClosedByFirewall"
NO_ROUTE = "note: the API server offers no diagnosis, so the wait goes by status alone and cannot name causes"
SIMULATED = "note: this cluster only simulates containers (runtime hollow), so the application does not really run"

Report = Callable[[str], None]


class Diagnoser:
    """Requests diagnoses, and reports each cause and each note once."""

    def __init__(self, client: Client, report: Report) -> None:
        self.is_simulated = False
        self.has_route = True
        self._client = client
        self._report = report
        self._reported: set[str] = set()

    async def diagnose(self, target: ObjectResult) -> Obj | None:
        """Return an object's diagnosis, or None if there is none at the moment."""
        if not self.has_route:
            return None
        kind = target.label.partition("/")[0]
        try:
            response = await self._client.raw(
                "GET", PATH, params={"namespace": target.namespace, "kind": kind, "name": target.name}
            )
        except ApiError as error:
            # A server without the route responds with 404 to an administrator, and with 403 to other users.
            self.has_route = bool(error.details.name) or not isinstance(error, NotFoundError | ForbiddenError)
            self._once(f"warning: no diagnosis of {target.label}: {error}" if self.has_route else NO_ROUTE)
            return None
        diagnosis: Obj = orjson.loads(response.body)
        self.is_simulated = self.is_simulated or diagnosis["simulated"]
        for skipped in diagnosis["skipped"]:
            self._once(f"note: not checked: {skipped['resource']}: {skipped['message']}", key=skipped["resource"])
        diagnosis["problems"] = [problem for problem in diagnosis["problems"] if not _repeats_warning(problem, target)]
        return diagnosis

    def report_problem(self, problem: Obj, *, with_evidence: bool = False) -> None:
        """Report a problem unless that has been done."""
        heading, *evidence, fix = describe_problem(problem)
        if self._once(f"{problem['severity']}: {heading}"):
            for line in (*(evidence if with_evidence else ()), fix):
                self._report(line)

    def _once(self, line: str, key: str = "") -> bool:
        is_new = (key or line) not in self._reported
        if is_new:
            self._reported.add(key or line)
            self._report(line)
        return is_new


def _repeats_warning(problem: Obj, target: ObjectResult) -> bool:
    """Return whether the apply has already warned of this closed port, on the same nodes."""
    clause = problem["cause"].lower().removesuffix(".") + ";"
    return problem["reason"] == CLOSED_BY_FIREWALL and any(warning.startswith(clause) for warning in target.warnings)


def describe_problem(problem: Obj) -> Iterator[str]:
    """Yield the cause, the lines of evidence, and the fix. Pure."""
    yield f"{problem['object']['kind'].lower()}/{problem['object']['name']}: {problem['cause']}"
    yield from (f"  | {line}" for line in problem["evidence"])
    yield f"  fix: {problem['fix']}"
