"""The query parameters of a request. A release stores them, to continue elsewhere and for rollbacks."""

from dataclasses import asdict, dataclass
from typing import Self

import orjson

from windlass.api.http.request import ApiRequest
from windlass.api.resources.handler import context_of
from windlass.apimachinery.apply.batches import FIELD_MANAGER
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError
from windlass.plugin.formats import Conversion
from windlass_api.manifests.applyset import ApplySet
from windlass_api.manifests.origin import Origin

TIMEOUT_SECONDS = 600
MAX_TIMEOUT_SECONDS = 24 * 3600
MAX_COMMIT_LENGTH = 64


@dataclass(frozen=True, slots=True, kw_only=True)
class Options:
    """What a request asks for. `namespace` is required of every object if `enforce_namespace` is set."""

    namespace: str
    enforce_namespace: bool
    field_manager: str
    field_validation: str
    force: bool
    dry_run: bool
    include_object: bool
    overrides_edits: bool
    """Whether conflicts with manual changes are resolved in favour of the file."""
    take_over: bool
    only_created: bool
    """Whether a deletion keeps an object that the files did not create, even if they declare all of it."""
    apply_set: ApplySet | None
    origin_json: str
    observes_readiness: bool
    """Whether the release's result depends on its workloads."""
    awaits_readiness: bool
    """Whether the response does, too."""
    rolls_back_on_failure: bool
    timeout_seconds: int
    commit: str
    stays_in_history: bool = True
    """False for an apply that only prepares or repeats a release. Its record lasts until it ends."""

    @classmethod
    def parse(cls, request: ApiRequest, conversion: Conversion, *, has_manifests: bool) -> Self:
        """Return the options of a request whose files gave `conversion`. Raises 400."""
        namespace = request.value("namespace") or conversion.namespace or request.value("defaultNamespace") or "default"
        context = context_of(request)
        rolls_back = bool(request.flag("rollbackOnFailure")) or conversion.rolls_back_on_failure
        is_background = request.value("wait") == "background"
        waits = not is_background and bool(request.flag("wait"))
        origin = request.value("origin") or orjson.dumps(dict(conversion.origin)).decode()
        Origin.parse(origin)
        return cls(
            namespace=namespace,
            enforce_namespace=bool(request.value("namespace")),
            field_manager=request.value("fieldManager") or FIELD_MANAGER,
            field_validation=context.field_validation,
            force=bool(request.flag("force")),
            dry_run=context.dry_run,
            include_object=bool(request.flag("includeObject")),
            overrides_edits=request.value("fieldManager") in ("", FIELD_MANAGER),
            take_over=bool(request.flag("takeOver")),
            only_created=bool(request.flag("onlyCreated")),
            apply_set=_requested_set(request, conversion, namespace, has_manifests=has_manifests),
            origin_json=origin,
            observes_readiness=waits or is_background or rolls_back,
            awaits_readiness=waits or (rolls_back and not is_background),
            rolls_back_on_failure=rolls_back,
            timeout_seconds=_timeout_seconds(request),
            commit=_commit(request),
            stays_in_history=not request.flag("skipHistory"),
        )

    @classmethod
    def from_json(cls, stored: Obj) -> Self:
        """Undo `to_json`."""
        apply_set = stored["apply_set"] and ApplySet(**stored["apply_set"])
        fields: Obj = stored | {"apply_set": apply_set}
        return cls(**fields)

    def to_json(self) -> Obj:
        """Return the options as a release stores them."""
        return asdict(self)

    @property
    def origin(self) -> Origin:
        """Where the files come from."""
        return Origin.parse(self.origin_json, deletes_data=bool(self.apply_set and self.apply_set.delete_data))

    @property
    def prunes(self) -> bool:
        """Whether the set's members that the files lack are deleted."""
        return self.apply_set is not None and self.apply_set.prune


def _requested_set(
    request: ApiRequest, conversion: Conversion, namespace: str, *, has_manifests: bool
) -> ApplySet | None:
    name = request.value("applySet") or conversion.apply_set
    prune = bool(request.flag("prune")) or not has_manifests
    delete_data = bool(request.flag("deleteData"))
    if prune and not name:
        raise BadRequestError("prune needs applySet=NAME, which identifies the files from one request to the next")
    if prune and request.method == "DELETE" and has_manifests:
        raise BadRequestError("DELETE with prune deletes the whole ApplySet, and takes no manifests")
    if delete_data and not prune:
        raise BadRequestError("deleteData has no effect without prune")
    if not name:
        return None
    selector = request.value("pruneSelector") or conversion.prune_selector
    return ApplySet(name, namespace, prune, delete_data, selector, bool(request.flag("takeOver")), _is_named(request))


def _is_named(request: ApiRequest) -> bool:
    """Return whether the user chose the set's name."""
    if request.value("named"):
        return bool(request.flag("named"))
    return bool(request.value("applySet")) and not request.value("origin")


def _timeout_seconds(request: ApiRequest) -> int:
    seconds = request.integer("timeoutSeconds")
    if seconds is None:
        return TIMEOUT_SECONDS
    if not 0 <= seconds <= MAX_TIMEOUT_SECONDS:
        raise BadRequestError(f"timeoutSeconds must be between 0 and {MAX_TIMEOUT_SECONDS}")
    return seconds


def _commit(request: ApiRequest) -> str:
    commit = request.value("commit")
    if len(commit) > MAX_COMMIT_LENGTH or not commit.isprintable():
        raise BadRequestError(f"commit must be at most {MAX_COMMIT_LENGTH} printable characters")
    return commit
