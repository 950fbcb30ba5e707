"""Compile and evaluate the match conditions of webhooks. Imported lazily, because CEL is slow to import."""

from collections.abc import Mapping, Sequence
from typing import Any

from windlass.caches import bounded_cache
from windlass_kinds.admissionregistration.v1.webhook import VARIABLES
from windlass_kinds.cel import Budget, BudgetError, EvaluationError, Program
from windlass_kinds.cel.admission import Environment


@bounded_cache(1024, max_bytes=16 << 20, expansion=200)
def _compiled(expression: str) -> Program:
    return Environment(VARIABLES).compile(expression)


def first_failure(expressions: Sequence[str], variables: Mapping[str, Any]) -> str | bool | None:
    """Return False if any expression is false, else an evaluation error's message, or None if all are true."""
    budget = Budget()
    failure = None
    for expression in expressions:
        try:
            if _compiled(expression).run(variables, budget) is not True:
                return False
        except (EvaluationError, BudgetError) as error:
            failure = str(error)
    return failure
