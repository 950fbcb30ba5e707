"""The shared part of the fake proxy and policy drivers: injected failures and simulated interference."""

from windlass.errors import NetworkDriverError


class FakeRules:
    """Records the calls of `sync` and `apply`. Each call raises the next of `failures`, if there is one."""

    def __init__(self) -> None:
        self.failures: list[NetworkDriverError] = []
        self.calls: list[tuple[str, int]] = []
        self.intact = True

    def _call(self, verb: str, count: int) -> None:
        self.calls.append((verb, count))
        if self.failures:
            self.intact = False
            raise self.failures.pop(0)

    async def check(self) -> None:
        """Raise if the test has simulated an external change of the rules."""
        if not self.intact:
            raise NetworkDriverError("the rules were changed externally")
