"""Find the objects that depend on a plugin: by their kind, a finalizer, a volume or a pod's spec.

What a plugin provides is read from the PluginReports, because it need not be installed on this machine.
"""

from collections import defaultdict
from collections.abc import AsyncIterator, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Self

from windlass.apimachinery.meta import OPERATOR_PREFIX, annotations_of, key_of
from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj
from windlass.apis import resources
from windlass.cli.local.output import warn
from windlass.client.client import Client, list_pages
from windlass.client.discovery import discover
from windlass.errors import ApiError, NotFoundError
from windlass.wording import shortened

CONTROLLERS = ("controllers", "server_controllers")
WRITERS = (*CONTROLLERS, "admission_plugins", "node_workers")
"""The types of registrations that may add a finalizer."""
USED_BY_OBJECTS = (*WRITERS, "volume_drivers", "runtimes", "schedulers")
BUILT_IN_DOMAINS = (".kubernetes.io", ".k8s.io", ".windlass.dev", ".orphan", ".foregroundDeletion")
MANAGER = "windlass-manager"
"""The field manager of every controller's writes."""
DEFAULT_SCHEDULER = "default-scheduler"
NEEDS_PLUGIN = "windlass.dev/needs-plugin"
"""On an object of a third-party plugin's kind: another plugin, which implements a hook for that object."""
PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"
POD_SPECS = {
    resources.PODS: ("spec",),
    resources.DEPLOYMENTS: ("spec", "template", "spec"),
    resources.STATEFULSETS: ("spec", "template", "spec"),
    resources.DAEMONSETS: ("spec", "template", "spec"),
    resources.CRONJOBS: ("spec", "jobTemplate", "spec", "template", "spec"),
}
REMOVE_FINALIZER = "remove the finalizer from `metadata.finalizers` with `kubectl edit`"


@dataclass(frozen=True, slots=True)
class Provided:
    """What some plugins provide: registrations such as `controllers/job`, and the names of their volumes."""

    registrations: frozenset[str] = frozenset()
    volume_sources: frozenset[str] = frozenset()

    @classmethod
    def of(cls, entries: Sequence[Obj], registrations: Iterable[str] = ()) -> Self:
        """Combine plugins' entries in PluginReports with further registrations."""
        reported = (driver for entry in entries for driver in entry.get("drivers") or ())
        sources = (source for entry in entries for source in entry.get("volumeSources") or ())
        return cls(frozenset({*reported, *registrations}), frozenset(sources))

    def names(self, *groups: str) -> set[str]:
        """Return the names of the registrations of these types."""
        parts = (registration.partition("/") for registration in self.registrations)
        return {name for group, _, name in parts if group in groups}

    @property
    def operator_finalizers(self) -> set[str]:
        """The finalizers that the controllers have if they are Operators."""
        return {OPERATOR_PREFIX + name for name in self.names(*CONTROLLERS)}


@dataclass(slots=True)
class _Finalized:
    """The objects that have one finalizer, by resource."""

    keys: dict[str, list[str]] = field(default_factory=lambda: defaultdict(list))
    is_from_clients: bool = True

    def __str__(self) -> str:
        return " and ".join(f"{resource} {shortened(keys)}" for resource, keys in self.keys.items())


def split_entries(reports: Iterable[Obj], names: Collection[str]) -> tuple[list[Obj], list[Obj]]:
    """Return the entries of these third-party plugins in PluginReports, and those of the other third parties."""
    entries = [entry for entry in _entries_of(reports) if entry.get("distribution")]
    named = [entry for entry in entries if entry["name"] in names]
    others = [entry for entry in entries if entry["name"] not in names]
    return named, others


def _entries_of(reports: Iterable[Obj]) -> list[Obj]:
    return [entry for report in reports for entry in report["spec"].get("plugins") or ()]


async def read_reports(client: Client) -> list[Obj]:
    """Return the cluster's PluginReports."""
    return [report async for report in _objects(client, resources.PLUGINREPORTS)]


async def find_objects(
    client: Client, own: Sequence[Resource], others: Sequence[Resource], names: Collection[str]
) -> list[str]:
    """Return obstacles for the objects of the named plugins' `own` kinds, and for those of `others` that need them."""
    found = []
    for resource in own:
        keys = [key_of(obj) async for obj in _objects(client, resource, metadata_only=True)]
        if keys:
            found.append(
                f"{resource.qualified} {shortened(keys)} could be neither listed nor deleted without it (run "
                f"`kubectl delete {resource.qualified} --all -A` while the plugin runs, or after you install it again)"
            )
    for resource in others:
        objects = _objects(client, resource, metadata_only=True)
        keys = [key_of(obj) async for obj in objects if annotations_of(obj).get(NEEDS_PLUGIN) in names]
        if keys:
            found.append(f"it is needed by {resource.qualified} {shortened(keys)}")
    return found


async def find_uses(client: Client, removed: Provided, kept: Provided, own: Sequence[Resource] = ()) -> list[str]:
    """Return an obstacle for each use of what is `removed`, and warn about what may be one. Raises ApiError.

    `kept` is what the other third-party plugins provide. Finalizers on the plugin's `own` kinds are left out, because
    those objects cannot be edited without it.
    """
    found = []
    if removed.names(*WRITERS):
        found += _describe_finalizers(await _read_finalizers(client, own), removed, kept)
    if removed.volume_sources:
        found += await _find_volumes(client, removed.volume_sources)
    elif removed.names("volume_drivers"):
        warn("cannot check for its volumes and StorageClasses, because no node runs its volume driver")
    if removed.volume_sources or removed.names("runtimes", "schedulers"):
        found += await _find_workloads(client, removed)
    return found


async def find_unhandled_finalizers(client: Client) -> list[str]:
    """Describe the finalizers of Operators that no process runs. Raises ApiError."""
    reports = await read_reports(client)
    if not any(report["spec"]["process"] == "manager" for report in reports):
        return []  # it is starting
    handled = Provided.of(_entries_of(reports)).operator_finalizers
    return [
        f"no plugin handles the finalizer {finalizer}, which blocks the deletion of {objects}; "
        f"install its plugin again, or {REMOVE_FINALIZER}"
        for finalizer, objects in (await _read_finalizers(client)).items()
        if finalizer.startswith(OPERATOR_PREFIX) and finalizer not in handled
    ]


def _describe_finalizers(finalizers: Mapping[str, _Finalized], removed: Provided, kept: Provided) -> list[str]:
    """Only an Operator's finalizer names its owner. Another is the plugin's if nothing else can have added it."""
    found = []
    for finalizer, objects in finalizers.items():
        is_known = f".{finalizer.partition('/')[0]}".endswith(BUILT_IN_DOMAINS)
        has_other_source = is_known or objects.is_from_clients or kept.names(*WRITERS)
        if finalizer in removed.operator_finalizers or not has_other_source:
            found.append(
                f"its finalizer {finalizer} would block the deletion of {objects} "
                f"(delete them while the plugin runs, or afterwards {REMOVE_FINALIZER})"
            )
        elif not is_known:
            warn(f"if the plugin handles the finalizer {finalizer}, {objects} cannot be deleted until you remove that")
    return found


async def _read_finalizers(client: Client, skipped: Sequence[Resource] = ()) -> dict[str, _Finalized]:
    """Return the finalizers on objects of all other kinds. Warn about what cannot be listed."""
    discovery = await discover(client)
    unread = list(discovery.failures)
    found: dict[str, _Finalized] = defaultdict(_Finalized)
    for served in discovery.resources:
        is_skipped = any(resource.qualified == served.resource.qualified for resource in skipped)
        if is_skipped or not served.verbs >= {"list", "delete"}:
            continue
        try:
            async for obj in _objects(client, served.resource, metadata_only=True):
                for finalizer in obj["metadata"].get("finalizers") or ():
                    found[finalizer].keys[served.resource.qualified].append(key_of(obj))
                    found[finalizer].is_from_clients &= _is_from_client(obj, finalizer)
        except ApiError:
            unread.append(served.resource.qualified)
    if unread:
        warn(f"cannot check for finalizers on {shortened(unread)}")
    return found


def _is_from_client(obj: Obj, finalizer: str) -> bool:
    """Return whether a program other than the manager has added a finalizer. Admission's changes have no owner."""
    entries = (entry for entry in obj["metadata"].get("managedFields") or () if entry.get("manager") != MANAGER)
    owned = (entry.get("fieldsV1", {}).get("f:metadata", {}).get("f:finalizers", {}) for entry in entries)
    return any(f'v:"{finalizer}"' in finalizers for finalizers in owned)


async def _find_volumes(client: Client, sources: Collection[str]) -> list[str]:
    volumes = [
        key_of(volume)
        async for volume in _objects(client, resources.PERSISTENTVOLUMES)
        if _has_source(volume["spec"], sources) or annotations_of(volume).get(PROVISIONED_BY) in sources
    ]
    classes = [key_of(obj) async for obj in _objects(client, resources.STORAGECLASSES) if obj["provisioner"] in sources]
    found = []
    if volumes:
        found.append(
            f"persistentvolumes {shortened(volumes)} could be neither mounted nor deleted without its volume driver "
            "(move their data, and delete their claims and them)"
        )
    if classes:
        found.append(f"storageclasses {shortened(classes)} name its provisioner (delete them)")
    return found


def _has_source(volume: Obj, sources: Collection[str]) -> bool:
    """Return whether a pod's volume, or the spec of a PersistentVolume, has one of these sources."""
    return any(source in sources for source in (*volume, (volume.get("csi") or {}).get("driver")))


async def _find_workloads(client: Client, removed: Provided) -> list[str]:
    runtimes = removed.names("runtimes")
    classes = [key_of(obj) async for obj in _objects(client, resources.RUNTIMECLASSES) if obj["handler"] in runtimes]
    found = [f"runtimeclasses {shortened(classes)} name its runtime (delete them)"] if classes else []
    for resource, path in POD_SPECS.items():
        users: dict[str, list[str]] = defaultdict(list)
        async for obj in _objects(client, resource):
            if obj.get("status", {}).get("phase") in ("Succeeded", "Failed"):
                continue
            spec = obj
            for key in path:
                spec = spec[key]
            for used in _used_by(spec, removed, classes):
                users[used].append(key_of(obj))
        found += [
            f"{resource.qualified} {shortened(keys)} use its {used} (change or delete them)"
            for used, keys in users.items()
        ]
    return found


def _used_by(spec: Obj, removed: Provided, runtime_classes: Collection[str]) -> Iterator[str]:
    if spec.get("runtimeClassName") in runtime_classes:
        yield "runtime"
    if spec.get("schedulerName") in removed.names("schedulers") - {DEFAULT_SCHEDULER}:
        yield "scheduler"
    if any(_has_source(volume, removed.volume_sources) for volume in spec.get("volumes") or ()):
        yield "volume driver"


async def _objects(client: Client, resource: Resource[Any], *, metadata_only: bool = False) -> AsyncIterator[Obj]:
    """Yield a resource's objects in all namespaces; none if the cluster does not serve it."""
    with suppress(NotFoundError):
        async for page in list_pages(client, resource, metadata_only=metadata_only):
            for obj in page["items"]:
                yield obj
