"""Kind definitions, and the table of all kinds that a process serves.

A `KindDefinition` combines the marshmallow schema that declares, validates and documents a kind with the strategy that
implements its behaviour. The API server serves whatever is in the `Scheme`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Any, Protocol

from windlass.apimachinery.names import validate_dns1123_subdomain
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView
from windlass.errors import FieldError, PluginError

if TYPE_CHECKING:
    from windlass.apimachinery.schema import ObjectSchema

ALL_STATUS_METADATA: tuple[str, ...] = ("labels", "annotations", "finalizers", "ownerReferences")
"""What the `status` subresource of most Kubernetes kinds writes besides the status."""


@dataclass(frozen=True, slots=True)
class Column:
    """A printer column. `value` returns an object's cell. `priority` 0 is always shown, 1 only with `-o wide`."""

    name: str
    value: Callable[[Obj, datetime], Any]
    type: str = "string"
    format: str = ""
    priority: int = 0
    description: str = ""


@dataclass(frozen=True, slots=True)
class ScalePaths:
    """The dotted paths of the fields behind a kind's `scale` subresource."""

    spec_replicas: str = "spec.replicas"
    status_replicas: str = "status.replicas"
    selector: str = "spec.selector"


class Strategy:
    """A kind's behaviour beyond its schema.

    Override the methods that you need; each must be pure, synchronous and fast.

    On create, the registry calls `prepare_for_create`, `default`, `validate` and `validate_create`. On update, it calls
    `prepare_for_update`, `default`, `validate` and `validate_update`. Methods receive a private copy of the object and
    may modify it in place. For a large object they run in a worker thread.

    A kind that replaces a built-in resource inherits that resource's conventions unless it sets them: the attributes
    about deletion, selectors and status metadata, `keep_cluster_records` and `admission_dependencies`.
    """

    columns: Sequence[Column] = ()
    """The printer columns. NAME is always prepended. If there are none, AGE is shown."""

    has_generation: bool = False
    """True when `metadata.generation` counts changes of `spec`."""

    default_grace_period_seconds: int | None = None
    """The default grace period of a deletion (for Pods 30, or the pod's own). None means immediate deletion."""

    scale: ScalePaths | None = None
    """The fields that the `scale` subresource reads and writes. None if the kind cannot be scaled."""

    allow_create_on_update: bool = False
    """True if a PUT creates an object that does not exist."""

    allow_unconditional_update: bool = True
    """False if an update must have a resourceVersion."""

    deprecation: str = ""
    """A warning for every request to a deprecated kind or version."""

    unchecked_paths: tuple[str, ...] = ()
    """Dotted paths, without list indexes, of the fields in which only a wrong JSON type rejects a write."""

    metadata_written_by_status: tuple[str, ...] = ("annotations",)
    """The fields of `metadata` that the `status` subresource writes too."""

    accepts_namespace_selector: bool = True
    """False if a cluster-scoped kind rejects a fieldSelector on `metadata.namespace`."""

    delete_returns_object: bool = False
    """True if a completed deletion responds with the object instead of a Status."""

    orphans_dependents_by_default: bool = False
    """True if the default propagation policy of a deletion is Orphan instead of Background."""

    default_propagation_warning: str = ""
    """A warning for every deletion without a propagation policy."""

    ignores_propagation_policy: bool = False
    """True if a deletion never adds the garbage collector's finalizers."""

    deletion_waits_for_contents: bool = False
    """True if objects contain others, as Namespaces do. Their deletion has no grace period and no new generation."""

    admission_gets_often: bool = False
    """True if admission gets objects of this kind for most writes, so that the server keeps them parsed."""

    admission_lists_often: bool = False
    """True if admission lists this small collection for most writes, so that the server keeps it parsed."""

    def of_subresource(self, name: str) -> Strategy:  # noqa: ARG002 - the base strategy has none
        """Return the strategy for writes to a subresource that the generic handler serves.

        `status` has no separate one.
        """
        return self

    def check_name(self, name: str) -> list[str]:
        """Return the reasons why a name is invalid."""
        return validate_dns1123_subdomain(name)

    def default(self, obj: Obj) -> None:
        """Set defaults that depend on other fields. Constant defaults belong in the schema."""

    def drop_disabled_fields(self, new: Obj, old: Obj | None) -> list[str]:  # noqa: ARG002
        """Remove the fields of disabled features and return warnings. Called first, on an object that may be invalid.

        `old` is None on create. Not called for status updates.
        """
        return []

    def prepare_for_create(self, obj: Obj) -> None:
        """Drop what clients may not set on create; normally `status`."""
        obj.pop("status", None)

    def prepare_for_update(self, new: Obj, old: Obj) -> None:
        """Copy from `old` the fields that this endpoint may not change; normally `status`."""
        if "status" in old:
            new["status"] = old["status"]
        else:
            new.pop("status", None)

    def prepare_for_status(self, new: Obj, old: Obj, now: str) -> None:
        """Complete the status that a subresource writes, for example with timestamps. `now` is in RFC 3339 form."""

    def prepare_for_delete(self, obj: Obj) -> None:
        """Add the finalizers and conditions that a deletion waits for.

        Called once, when the object is marked deleted.
        """

    def keep_cluster_records(self, new: Obj, old: Obj, may_read: Callable[[], bool]) -> None:
        """Copy from `old` what controllers have recorded outside the status, when a PUT without a UID replaces it.

        The response shows the result, so keep secret data only if `may_read()` says that the user may get the object.
        """

    def admission_dependencies(self, obj: Obj) -> list[tuple[str, str]]:  # noqa: ARG002
        """Return (resource, name) of what admission reads in a new object's namespace, or at cluster scope.

        If the cache lacks one, which may have been created a moment ago, the create waits until the cache is current.
        """
        return []

    def is_new_generation(self, new: Obj, old: Obj) -> bool:
        """Return whether an update changes the object's desired state."""
        return self.has_generation and new.get("spec") != old.get("spec")

    def validate(self, obj: Obj) -> list[FieldError]:  # noqa: ARG002 - the base strategy finds nothing
        """Check rules that span several fields. The schema has already checked each field."""
        return []

    def validate_create(self, obj: Obj) -> list[FieldError]:  # noqa: ARG002
        """Check rules that apply only to new objects."""
        return []

    def revalidate(self, new: Obj, old: Obj) -> list[FieldError]:  # noqa: ARG002
        """Run `validate` for an update.

        An override may skip what is unchanged, because old errors are accepted anyway.
        """
        return self.validate(new)

    def validate_status(self, obj: Obj) -> list[FieldError]:
        """Check an object after a status update. The other fields have already been validated."""
        return self.validate(obj)

    def unsettled(self, found: list[FieldError], new: Obj, old: Obj) -> list[FieldError]:  # noqa: ARG002
        """Return those errors of `new` for which the update is rejected."""
        return found

    def inheritable(self, found: list[FieldError], obj: Obj) -> list[FieldError]:  # noqa: ARG002
        """Return those errors of a stored controller that the objects created from its templates may have too."""
        return found

    def validate_update(self, new: Obj, old: Obj) -> list[FieldError]:  # noqa: ARG002
        """Check that immutable fields are unchanged."""
        return []

    def warnings(self, obj: Obj) -> list[str]:  # noqa: ARG002
        """Return texts for Warning headers, for example about deprecated or ignored fields."""
        return []

    def warnings_on_update(self, new: Obj, old: Obj) -> list[str]:  # noqa: ARG002
        """Return the warnings for an update."""
        return self.warnings(new)

    def selectable_fields(self, obj: Obj) -> Mapping[str, str]:  # noqa: ARG002
        """Return the fields that a fieldSelector may use, in addition to metadata.name and metadata.namespace."""
        return {}

    def grace_period_seconds(self, obj: Obj, requested: int | None) -> int:  # noqa: ARG002
        """Return the grace period of a deletion; 0 deletes at once.

        Called only if the kind has a default grace period.
        """
        return requested if requested is not None else self.default_grace_period_seconds or 0


class Conversion(Protocol):
    """Converts objects between versions through an external service."""

    async def prepare(self, objects: Iterable[Obj], *, for_storage: bool = False) -> None:
        """Prepare `from_storage` or `to_storage` for these objects. Await it immediately before calling them."""
        ...


class StoredDefaults(Protocol):
    """Completes objects that were stored before their schema had its current defaults."""

    def fill(self, value: Any) -> bool:
        """Change an object in place, and return whether it changed."""
        ...


@dataclass(frozen=True)
class KindDefinition:
    """The definition of one served kind.

    `KindDefinition.of(Resource("example.org", "v1", "websites"), Website, subresources=("status",))` is the short form.

    - `subresources`: the generic handler serves "status" and "scale". Built-in plugins serve "binding", "eviction",
      "log" and the like for the kinds that list them. A `Subresource` of your own needs no entry.
    - `verbs`: the verbs of the resource itself. None means all.
    - `custom`: the kind was declared at run time, so it can change or be removed.
    - `conversion`: if set, `from_storage` and `to_storage` work only on objects that it has prepared.
    - `stored_defaults`: defaults for objects read from the store, by their stored apiVersion. None means no defaults.
    - `storage_group`: differs from `group` only if two groups serve the same stored objects, as with Event.
    - `replaces`: the names of other plugins' kinds that this one turns off, in all of their groups and versions.
    - `to_storage`, `from_storage`: convert between this version and the storage version, which has neither.
    - `served`: False for a former storage version that only remains to convert the objects stored in it.
    - `third_party`: set by Windlass if the schema comes from a plugin, so that stored objects may not satisfy it.
    - `versions`: set by Windlass to all versions of the resource, served or not, if it has several.
    - `requires`: the plugins and registrations without which the kind is not served, as in `ServerRegistration`.
    """

    group: str
    version: str
    kind: str
    plural: str
    singular: str
    namespaced: bool
    schema: type[ObjectSchema]
    strategy: Strategy = field(default_factory=Strategy)
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    subresources: tuple[str, ...] = ()
    verbs: tuple[str, ...] | None = None
    storage_group: str | None = None
    to_storage: Callable[[Obj], Obj] | None = None
    from_storage: Callable[[Obj], Obj] | None = None
    custom: bool = False
    conversion: Conversion | None = None
    stored_defaults: Mapping[str, StoredDefaults] | None = None
    replaces: str | Sequence[str] = ()
    served: bool = True
    third_party: bool = False
    versions: Sequence[KindDefinition] = field(default=(), repr=False, compare=False)
    requires: Sequence[str] = ()

    @classmethod
    def of(cls, resource: Resource[ObjView], schema: type[ObjectSchema], **options: Any) -> KindDefinition:
        """Return the definition of a resource.

        `options` are the other fields. The kind is named after the schema's class.
        """
        kind = options.pop("kind", schema.__name__.removesuffix("Schema"))
        singular = options.pop("singular", kind.lower())
        group, version, plural, namespaced = resource
        return cls(group, version, kind, plural, singular, namespaced, schema, **options)

    def default_stored(self, obj: Obj) -> bool:
        """Add missing defaults to an object read from the store, and return whether any were missing."""
        defaults = (self.stored_defaults or {}).get(obj.get("apiVersion", ""))
        return defaults is not None and defaults.fill(obj)

    @cached_property
    def api_version(self) -> str:
        """`v1` or `group/version`."""
        return self.resource.api_version

    @cached_property
    def resource(self) -> Resource:
        """The kind's API resource."""
        return Resource(self.group, self.version, self.plural, self.namespaced)

    @cached_property
    def storage_prefix(self) -> str:
        """The prefix of this kind's store keys, with a trailing slash: `core/pods/`, `apps/deployments/`."""
        group = self.group if self.storage_group is None else self.storage_group
        return f"{group or 'core'}/{self.plural}/"

    def key(self, namespace: str | None, name: str) -> str:
        """Return the store key of an object: `core/pods/default/web-1`; `_` stands for no namespace."""
        return f"{self.storage_prefix}{namespace or '_'}/{name}"


class Scheme:
    """The kinds that a process serves. It is filled from `register_kinds` at start-up; later only CRDs change it.

    `by_name` has one version of each resource under its qualified name. `revision` increases when kinds are added or
    removed.
    """

    def __init__(self, kinds: Iterable[KindDefinition] = ()) -> None:
        self.by_name: dict[str, KindDefinition] = {}
        self.revision = 0
        self._by_resource: dict[tuple[str, str, str], KindDefinition] = {}
        self._by_kind: dict[tuple[str, str], KindDefinition] = {}
        for kind in kinds:
            self.add(kind)

    def add(self, kind: KindDefinition) -> None:
        """Add a kind. Raises PluginError when its resource or its kind name is already taken."""
        resource_key = (kind.group, kind.version, kind.plural)
        kind_key = (kind.api_version, kind.kind)
        taken = self._by_resource.get(resource_key) or self._by_kind.get(kind_key)
        if taken is not None:
            raise PluginError(
                f"kind {kind.api_version} {kind.kind} is already registered as {taken.resource.qualified}"
            )
        self._by_resource[resource_key] = self._by_kind[kind_key] = kind
        self.by_name.setdefault(kind.resource.qualified, kind)
        self.revision += 1

    def remove(self, kind: KindDefinition) -> None:
        """Remove a kind that was added."""
        del self._by_resource[kind.group, kind.version, kind.plural], self._by_kind[kind.api_version, kind.kind]
        name = kind.resource.qualified
        if self.by_name[name] is kind:
            del self.by_name[name]
            self.by_name.update((name, definition) for definition in self if definition.resource.qualified == name)
        self.revision += 1

    def by_resource(self, group: str, version: str, plural: str) -> KindDefinition | None:
        """Find a kind by its path parts."""
        return self._by_resource.get((group, version, plural))

    def by_kind(self, api_version: str, kind: str) -> KindDefinition | None:
        """Find a kind by an object's `apiVersion` and `kind`."""
        return self._by_kind.get((api_version, kind))

    def __iter__(self) -> Iterator[KindDefinition]:
        return iter(self._by_resource.values())
