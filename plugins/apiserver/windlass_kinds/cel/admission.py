"""The variables of the expressions in admission policies and in the match conditions of webhooks."""

from collections.abc import Iterable, Iterator

from windlass.apimachinery.field_errors import invalid, required
from windlass.errors import FieldError
from windlass_kinds.cel import CompileError, Program, check_expression, compile_expression
from windlass_kinds.cel.library.authorizer import AUTHORIZER, RESOURCE_CHECK
from windlass_kinds.cel.syntax import RESERVED
from windlass_kinds.cel.types import DYN, Type, list_of, object_of

_KIND = object_of("kubernetes.GroupVersionKind", group="string", version="string", kind="string")
_RESOURCE = object_of("kubernetes.GroupVersionResource", group="string", version="string", resource="string")
_USER = object_of(
    "kubernetes.UserInfo", username="string", uid="string", groups="list(string)", extra="map(string, list(string))"
)
_REQUEST = object_of(
    "kubernetes.AdmissionRequest",
    kind=_KIND,
    resource=_RESOURCE,
    subResource="string",
    requestKind=_KIND,
    requestResource=_RESOURCE,
    requestSubResource="string",
    name="string",
    namespace="string",
    operation="string",
    userInfo=_USER,
    dryRun="bool",
    options="dyn",
)
_METADATA = object_of(
    "kubernetes.NamespaceMetadata",
    name="string",
    generateName="string",
    namespace="string",
    UID="string",
    labels="map(string, string)",
    annotations="map(string, string)",
    finalizers="list(string)",
    resourceVersion="string",
    generation="int",
    creationTimestamp="timestamp",
    deletionTimestamp="timestamp",
    deletionGracePeriodSeconds="int",
)
_CONDITION = object_of(
    "kubernetes.NamespaceCondition",
    type="string",
    status="string",
    reason="string",
    message="string",
    lastTransitionTime="timestamp",
)
_NAMESPACE = object_of(
    "kubernetes.Namespace",
    metadata=_METADATA,
    spec=object_of("kubernetes.NamespaceSpec", finalizers="list(string)"),
    status=object_of("kubernetes.NamespaceStatus", phase="string", conditions=list_of(_CONDITION)),
)
_TYPES = {
    "request": _REQUEST,
    "namespaceObject": _NAMESPACE,
    "authorizer": object_of(AUTHORIZER, requestResource=RESOURCE_CHECK),
}
_BASIC = frozenset({"bool", "bytes", "double", "duration", "int", "list", "map", "null", "string", "timestamp", "uint"})


class Environment:
    """The variables that an expression may use. Objects and parameters are of the type `dyn`."""

    def __init__(self, names: Iterable[str]) -> None:
        self._declared: dict[str, Type] = {}
        types = {**_TYPES, "variables": Type("kubernetes.variables", fields=self._declared)}
        self._types = {name: types.get(name, DYN) for name in names}

    def compile(self, text: str, *, can_patch: bool = False) -> Program:
        """Compile a stored expression. `can_patch` is for the mutations of a policy."""
        return compile_expression(text, self._types, can_patch=can_patch)

    def declare(self, name: str, text: str) -> Program:
        """Compile one of a policy's `variables`, and make it known to later expressions."""
        program = self.compile(text)
        self._declared[name] = _simplified(program.type)
        return program

    def validate_variable(self, name: str, text: str, path: str) -> Iterator[FieldError]:
        """Check one of a new policy's `variables`, and declare it."""
        if not (name.isascii() and name.isidentifier()) or name in RESERVED:
            yield invalid(f"{path}.name", name, "name is not a valid CEL identifier")
        yield from self.validate(text, f"{path}.expression")
        self.declare(name, text)

    def validate(
        self, text: str, path: str, *results: str, hidden: str = "", can_patch: bool = False
    ) -> Iterator[FieldError]:
        """Check a new expression that may not use the variable `hidden`. Without `results`, it may be of any type."""
        if not text.strip():
            yield required(path)
            return
        try:
            found = check_expression(
                text, {name: declared for name, declared in self._types.items() if name != hidden}, can_patch=can_patch
            ).type
        except CompileError as error:
            yield invalid(path, text, f"compilation failed: {error}")
            return
        if results and str(found) not in results:
            yield invalid(path, text, f"must evaluate to {' or '.join(results)} but got {found}")


def _simplified(declared: Type) -> Type:
    """Return the type that Kubernetes remembers for a variable."""
    return Type(declared.name, tuple(map(_simplified, declared.parameters))) if declared.name in _BASIC else DYN
