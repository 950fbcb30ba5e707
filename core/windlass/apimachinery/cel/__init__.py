"""The Common Expression Language, as Kubernetes uses it in schemas and policies. Pure; imported only where a rule exists.

    program = compile_expression("self.replicas <= self.max", {"self": type_of_schema(schema)})
    program.run({"self": {"replicas": 1, "max": 3}}, Budget())

`syntax` parses, `types` declares the static types, and `compiler` checks them and builds closures. The closures call
`operators`, `functions`, `libraries` and `formats`. `budget` aborts expensive expressions. `rules` validates custom
resources. See `docs/decisions/0006`.
"""

from windlass.apimachinery.cel.budget import Budget, BudgetError
from windlass.apimachinery.cel.compiler import Program, compile_expression
from windlass.apimachinery.cel.errors import CompileError, EvaluationError

__all__ = ["Budget", "BudgetError", "CompileError", "EvaluationError", "Program", "compile_expression"]
