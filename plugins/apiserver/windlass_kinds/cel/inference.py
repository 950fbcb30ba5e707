"""Infer the types that variables such as `T` stand for, with the same results as cel-go."""

from collections.abc import Sequence
from itertools import count

from windlass_kinds.cel.errors import CompileError
from windlass_kinds.cel.types import DYN, NULL, Type

_STEPS_PER_CHARACTER = 100
"""Each `map(x, {x: x})` doubles the size of a type, so without a limit a short expression could take years to check."""
_NOT_NULLABLE = frozenset({"bool", "int", "uint", "double", "string", "bytes", "list", "map", "type"})


class Inference:
    """What is known about the type variables of one expression."""

    def __init__(self, source: str) -> None:
        self._source = source
        self._steps_left = _STEPS_PER_CHARACTER * len(source)
        self._bound: dict[str, Type] = {}
        self._trial: dict[str, Type] = {}
        self._numbers = count()

    def _step(self) -> None:
        self._steps_left -= 1
        if self._steps_left < 0:
            raise CompileError(self._source, 0, "the types in the expression are too complex")

    def variable(self) -> Type:
        """Return a new variable."""
        return Type(f"T{next(self._numbers)}")

    def instantiate(self, types: Sequence[Type]) -> list[Type]:
        """Return the types of a signature with new variables."""
        suffix = next(self._numbers)

        def renamed(given: Type) -> Type:
            if given.parameters:
                return Type(given.name, tuple(map(renamed, given.parameters)))
            return Type(f"{given.name}_{suffix}") if given.is_variable else given

        return [renamed(given) for given in types]

    def resolve(self, given: Type, *, is_final: bool = False) -> Type:
        """Replace variables with what they stand for. With `is_final`, the others become `dyn`."""
        self._step()
        if given.parameters:
            parameters = tuple([self.resolve(parameter, is_final=is_final) for parameter in given.parameters])
            return given if parameters == given.parameters else Type(given.name, parameters)
        if not given.is_variable:
            return given
        if given.name in self._bound:
            return self.resolve(self._bound[given.name], is_final=is_final)
        return DYN if is_final else given

    def assign(self, given: Sequence[Type], wanted: Sequence[Type]) -> bool:
        """Return whether values of the given types fit the wanted ones. Only if they do, bind variables accordingly."""
        self._trial = {}
        fits = all(map(self._fits, given, wanted, strict=False))
        if fits:
            self._bound.update(self._trial)
        return fits

    def _binding(self, variable: Type) -> Type | None:
        return self._trial.get(variable.name) or self._bound.get(variable.name)

    def _fits(self, first: Type, second: Type) -> bool:
        self._step()
        if second.is_variable:
            was_bound = self._binding(second) is not None
            if self._bind(second, first):
                return True
            if was_bound:
                return False
        if first.is_variable:
            return self._bind(first, second)
        if first.is_dynamic or second.is_dynamic:
            return True
        if NULL.name in (first.name, second.name):
            return not {first.name, second.name} & _NOT_NULLABLE
        return first.name == second.name and (
            first.name == "type" or all(map(self._fits, first.parameters, second.parameters, strict=False))
        )

    def _bind(self, variable: Type, value: Type) -> bool:
        known = self._binding(variable)
        if value in (variable, known):
            return True
        if known is not None and not self._fits(value, known):
            return False
        value = value if known is None else more_general(value, known)
        if self._occurs(variable, value):
            return known is not None
        self._trial[variable.name] = value
        return True

    def _occurs(self, variable: Type, within: Type) -> bool:
        self._step()
        if within.name == variable.name:
            return True
        bound = self._binding(within) if within.is_variable else None
        return any(self._occurs(variable, part) for part in (within.parameters if bound is None else (bound,)))


def more_general(first: Type, second: Type) -> Type:
    """Return the less specific of two types that fit each other."""
    return first if _is_as_general(first, second) else second


def _is_as_general(first: Type, second: Type) -> bool:
    if first.is_dynamic or first.is_variable:
        return True
    return first.name == second.name and all(map(_is_as_general, first.parameters, second.parameters, strict=False))
