"""The expressions of one MutatingAdmissionPolicy, compiled. Imported lazily, because CEL is slow to import."""

from typing import NamedTuple

from windlass.apimachinery.types import Obj, ObjView
from windlass.plugin.interfaces.admission import AdmissionRequest
from windlass_api.dynamic_admission.matching import namespace_of, variables
from windlass_api.dynamic_admission.versions import kind_of
from windlass_api.policies.enforcement.compiled_policy import LazyVariables
from windlass_api.policies.mutation.patching import mutated
from windlass_kinds.admissionregistration.v1.mutating_policy import PATCH_FIELDS
from windlass_kinds.admissionregistration.v1.policy import variables_of
from windlass_kinds.cel import Budget, BudgetError, EvaluationError, Program
from windlass_kinds.cel.admission import Environment


class Outcome(NamedTuple):
    """The object after the mutations that succeeded, and the errors. `obj` is None if the conditions were not met."""

    obj: Obj | None
    failures: list[str]


class CompiledMutations:
    """Evaluates one policy against writes."""

    def __init__(self, spec: ObjView) -> None:
        environment = Environment(variables_of(dict(spec)))
        self._variables = {
            variable["name"]: environment.declare(variable["name"], variable["expression"])
            for variable in spec.get("variables") or ()
        }
        self._conditions = [
            environment.compile(condition["expression"]) for condition in spec.get("matchConditions") or ()
        ]
        self._mutations: list[Program] = []
        for mutation in spec["mutations"]:
            patch = mutation[PATCH_FIELDS[mutation["patchType"]]]
            self._mutations.append(environment.compile(patch["expression"], can_patch=True))

    def run(self, request: AdmissionRequest, parameters: ObjView | None) -> Outcome:
        """Return the outcome for a write, which is not changed."""
        budget = Budget()
        inputs = {**variables(request), "namespaceObject": namespace_of(request), "params": parameters}
        failures = []
        for condition in self._conditions:
            try:
                if condition.run(inputs, budget) is not True:
                    return Outcome(None, [])
            except (EvaluationError, BudgetError) as error:
                failures.append(f"match condition failed: {error}")
        if failures or request.obj is None:
            return Outcome(None, failures)
        obj = request.obj
        kind = kind_of(request)
        for index, program in enumerate(self._mutations):
            scope = {**inputs, "object": obj}
            try:
                patch = program.run({**scope, "variables": LazyVariables(self._variables, scope, budget)}, budget)
                budget.spend_size(patch)  # a value that repeats its parts is cheap to build, but not to copy
                obj = mutated(obj, patch, kind, request.old)
            except (EvaluationError, BudgetError) as error:
                failures.append(f"spec.mutations[{index}]: {error}")
        return Outcome(obj, failures)
