"""The error of an extra runtime that does not work."""

from windlass import RuntimeDriverError

UNAVAILABLE = "RuntimeUnavailable"


class RuntimeUnavailableError(RuntimeDriverError):
    """An extra runtime has not started or has failed a query, so the state of its pods is unknown."""

    def __init__(self, runtime: str, problem: str) -> None:
        super().__init__(f"the runtime {runtime} is unavailable: {problem}", reason=UNAVAILABLE)
        self.problem = problem
