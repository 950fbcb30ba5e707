"""Compile-time and run-time errors of expressions."""

from windlass.errors import WindlassError


class CompileError(WindlassError):
    """An expression does not compile. The message shows the position, as cel-go does."""

    def __init__(self, source: str, position: int, problem: str) -> None:
        line = source.count("\n", 0, position)
        start = source.rfind("\n", 0, position) + 1
        text = source[start:].partition("\n")[0]
        column = position - start
        super().__init__(f"ERROR: <input>:{line + 1}:{column + 1}: {problem}\n | {text}\n | {'.' * column}^")


class EvaluationError(WindlassError):
    """An expression failed at run time, for example on a missing key, a division by zero or a wrong argument type."""


def no_overload(name: str = "") -> EvaluationError:
    """Return the error for an operator or function that has no overload for its arguments."""
    return EvaluationError(f"no such overload{': ' + name if name else ''}")
