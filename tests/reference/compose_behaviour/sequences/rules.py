"""The differences that a sequence may have. Each rule has the name of its row in docs/compose_differences.md.

A rule gets one key of one state, and checks the situation and both values. The rest of that state is still compared,
and so are the later steps.
"""

from dataclasses import dataclass

from tests.reference.compose_behaviour.scenarios import Scenario


@dataclass(frozen=True)
class Difference:
    scenario: Scenario
    compose: list[dict]
    """Docker Compose's states, up to that of this step."""
    windlass: list[dict]
    key: str

    @property
    def scripts(self):
        """The steps up to this one."""
        return [str(argument) for _, argument in self.scenario.steps[: len(self.windlass)]]

    @property
    def expected(self):
        return self.compose[-1].get(self.key)

    @property
    def found(self):
        return self.windlass[-1].get(self.key)

    @property
    def rule(self):
        """The name of the rule that accepts it, or None."""
        return next((name for name, accepts in RULES.items() if accepts(self)), None)


def differences(scenario, compose, windlass):
    """Return how the last of Windlass's states differs from Docker Compose's after the same step."""
    compose = compose[: len(windlass)]
    compared = [Difference(scenario, compose, windlass, key) for key in sorted({*compose[-1], *windlass[-1]})]
    return [one for one in compared if one.expected != one.found]


RULES = {}
