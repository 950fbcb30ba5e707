"""The Common Expression Language, as Kubernetes uses it in schemas and policies.

Pure; imported only where a rule exists.

    variables = {"self": type_of_schema(schema)}
    check_expression("self.replicas <= self.max", variables)
    program = compile_expression("self.replicas <= self.max", variables)
    program.run({"self": {"replicas": 1, "max": 3}}, Budget())

A new expression is parsed (`syntax`), type-checked (`checker`, `constants`) and, in a CRD, given a cost (`cost`). A
stored expression is compiled to closures (`compiler`) even if it fails these checks, and runs under a `budget`.
`library` declares and implements the functions. See `docs/decisions/0006`.

Importing the package takes 50 ms, so code in the API server calls `import_off_loop` first.

Differences from Kubernetes:

- A search costs text times pattern, with repetitions such as `{1,63}` expanded, and `findAll` may cost that for each
  match. Kubernetes allows 1 million of its own units for each expression, and 10 million in total.
- RE2's escape for any single byte is valid in a regular expression.
- Comparing an IP address or a quantity with a value of another type gives `false` instead of an error.
- `optional.ofNonZeroValue` takes an object without fields for a zero value.
- Errors are worded differently, and only the first compile error of an expression is reported.
"""

from windlass_kinds.cel.budget import Budget, BudgetError
from windlass_kinds.cel.compiler import Program, compile_expression
from windlass_kinds.cel.constants import check_expression
from windlass_kinds.cel.errors import CompileError, EvaluationError

__all__ = [
    "Budget",
    "BudgetError",
    "CompileError",
    "EvaluationError",
    "Program",
    "check_expression",
    "compile_expression",
]
