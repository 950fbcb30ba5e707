"""The expressions of one ValidatingAdmissionPolicy, compiled. Imported lazily, because CEL is slow to import."""

from collections.abc import Iterator, Mapping
from typing import Any

from windlass.apimachinery.types import ObjView
from windlass_api.policies.enforcement.violation import Violation
from windlass_kinds.admissionregistration.v1.policy import variables_of
from windlass_kinds.cel import Budget, BudgetError, EvaluationError, Program
from windlass_kinds.cel.admission import Environment


class LazyVariables(dict[str, Any]):
    """The values of a policy's `variables`, each evaluated on first use."""

    def __init__(self, programs: Mapping[str, Program], others: Mapping[str, Any], budget: Budget) -> None:
        super().__init__()
        self._programs = programs
        self._others = others
        self._budget = budget

    def __contains__(self, name: object) -> bool:
        return name in self._programs

    def __missing__(self, name: str) -> Any:
        self[name] = value = self._programs[name].run({**self._others, "variables": self}, self._budget)
        return value


class CompiledPolicy:
    """Evaluates one policy against writes."""

    def __init__(self, spec: ObjView) -> None:
        environment = Environment(variables_of(dict(spec)))
        self._ignores_failures = spec.get("failurePolicy") == "Ignore"
        self._variables = {
            variable["name"]: environment.declare(variable["name"], variable["expression"])
            for variable in spec.get("variables") or ()
        }
        self._conditions = [
            environment.compile(condition["expression"]) for condition in spec.get("matchConditions") or ()
        ]
        self._rules = [
            (
                validation,
                environment.compile(validation["expression"]),
                environment.compile(validation["messageExpression"]) if validation.get("messageExpression") else None,
            )
            for validation in spec.get("validations") or ()
        ]

    def violations(self, inputs: Mapping[str, Any]) -> Iterator[Violation]:
        """Yield the violated rules and, unless `failurePolicy` is Ignore, the expressions that raise an error."""
        budget = Budget()
        scope = {**inputs, "variables": LazyVariables(self._variables, inputs, budget)}
        try:
            if not all(condition.run(scope, budget) is True for condition in self._conditions):
                return
        except (EvaluationError, BudgetError) as error:
            yield from self._failed(f"match condition failed: {error}")
            return
        for declared, program, message in self._rules:
            try:
                if program.run(scope, budget) is not True:
                    text = _message(message, scope, budget) or declared.get("message")
                    yield Violation(
                        text or f"failed expression: {declared['expression'].strip()}",
                        declared.get("reason") or "Invalid",
                    )
            except (EvaluationError, BudgetError) as error:
                yield from self._failed(f"expression '{declared['expression'].strip()}' resulted in error: {error}")

    def _failed(self, message: str) -> Iterator[Violation]:
        if not self._ignores_failures:
            yield Violation(message)


def _message(program: Program | None, scope: Mapping[str, Any], budget: Budget) -> str:
    if program is None:
        return ""
    try:
        text = program.run(scope, budget)
    except EvaluationError, BudgetError:
        return ""
    return text.strip() if isinstance(text, str) else ""
