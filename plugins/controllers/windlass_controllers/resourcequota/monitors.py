"""Watches what quotas count, with one informer for each resource that a quota names, created on first use."""

from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping, Sequence

from windlass import Clock, Obj, Resource
from windlass.aio import each, slices
from windlass.apis.resources import DEVICECLASSES
from windlass.client import Client, Informer, InformerFactory, ServedResources
from windlass_kinds.objects.pods import classes_by_resource
from windlass_kinds.objects.quota import (
    DETAILED,
    DEVICE_CLAIMS,
    Pending,
    Sort,
    concerned,
    counts,
    extended_usage,
    usage_of,
)

Notify = Callable[[str, str], None]
MAX_DELETED_UIDS = 10_000
USAGE_COST = 10
LOOKUP_COST = 2
DECREASED = "gone"
INCREASED = "came"


def _is_extended_request(name: str) -> bool:
    return name.startswith("requests.") and "/" in name


class Monitors:
    """Calls `notify(namespace, change)` when a namespace's usage may have changed.

    It may have fallen (`DECREASED`) or risen (`INCREASED`).
    """

    def __init__(self, client: Client, informers: InformerFactory, clock: Clock, notify: Notify) -> None:
        self._informers = informers
        self._clock = clock
        self._notify = notify
        self._watched: dict[Sort, Informer] = {}
        self._stops: dict[Sort, Callable[[], None]] = {}
        self._kinds = ServedResources(client, informers, clock)
        self._classes: Informer | None = None
        """Set once a quota limits an extended resource."""
        self._usages: dict[str, tuple[str, dict[str, str]]] = {}
        self._deleted: OrderedDict[str, None] = OrderedDict()

    async def follow(self, names: Iterable[str]) -> dict[Sort, Informer]:
        """Return the informers of all served resources that these quota names count."""
        found = {}
        served = await self._served()
        self._release_unserved(served)
        for resource in served:
            resource_key = (resource.group, resource.plural)
            is_extended = resource_key == DEVICE_CLAIMS and any(map(_is_extended_request, names))
            if is_extended:
                self._classes = self._classes or self._informers.informer(DEVICECLASSES)
                await self._classes.wait_settled()
            if is_extended or concerned(names, resource_key):
                found[resource_key] = self._watched.get(resource_key) or self._watch(resource_key, resource)
        return found

    async def _served(self) -> list[Resource]:
        served = await self._kinds.get()
        wanted = {"list", "watch"}
        return [entry.resource for entry in served.resources if entry.resource.namespaced and wanted <= entry.verbs]

    def _release_unserved(self, served: Sequence[Resource]) -> None:
        """Stop the informers of removed resources, once they have reported the deletion of all their objects."""
        for resource_key in self._watched.keys() - {(resource.group, resource.plural) for resource in served}:
            if not self._watched[resource_key].keys:
                self._stops.pop(resource_key)()
                self._informers.release(self._watched.pop(resource_key))

    def _watch(self, resource_key: Sort, resource: Resource) -> Informer:
        informer = self._informers.informer(resource, metadata_only=resource_key not in DETAILED)
        self._watched[resource_key] = informer

        def note(_type: str, old: Obj | None, new: Obj | None) -> None:
            self._note(resource_key, old, new)

        self._stops[resource_key] = informer.on_event(note)
        return informer

    def _note(self, resource_key: Sort, old: Obj | None, new: Obj | None) -> None:
        changed = new or old or {}
        metadata = changed["metadata"]
        if new is None:
            self._usages.pop(metadata["uid"], None)
            self._deleted[metadata["uid"]] = None
            while len(self._deleted) > MAX_DELETED_UIDS:
                self._deleted.popitem(last=False)
            self._notify(metadata["namespace"], DECREASED)
        elif old is None:
            self._notify(metadata["namespace"], INCREASED)
        elif resource_key in DETAILED and self._may_count_less(resource_key, old, new):
            self._notify(metadata["namespace"], DECREASED)

    def _may_count_less(self, resource_key: Sort, old: Obj, new: Obj) -> bool:
        """Return whether an update may have changed the usage or the scopes. Only pods change often enough to check."""
        if resource_key != ("", "pods"):
            return True
        has_new_scope = old["spec"].get("activeDeadlineSeconds") != new["spec"].get("activeDeadlineSeconds")
        return has_new_scope or self._usage(resource_key, old) != self._usage(resource_key, new)

    async def usages(self, quota: Obj, resource_key: Sort, objects: Sequence[Obj]) -> list[dict[str, str]]:
        """Return the usage of each object that the quota counts."""
        spec = quota.get("spec") or {}
        parts = slices(objects, USAGE_COST)
        pods = self._watched.get(("", "pods"))
        classes = classes_by_resource(self._classes.list()) if self._classes and resource_key == DEVICE_CLAIMS else {}

        def usage(obj: Obj) -> dict[str, str]:
            own = self._usage(resource_key, obj)
            if not classes or pods is None:
                return own
            return own | extended_usage(obj, classes, pods.get, self._clock.now())

        return [usage(obj) async for part in parts for obj in part if counts(spec, resource_key, obj)]

    def _usage(self, resource_key: Sort, obj: Obj) -> dict[str, str]:
        metadata = obj["metadata"]
        uid = metadata["uid"]
        version = metadata["resourceVersion"]
        known = self._usages.get(uid)
        if known is not None and known[0] == version:
            return known[1]
        usage = usage_of(resource_key, obj, self._clock.now())
        if not metadata.get("deletionTimestamp") and uid not in self._deleted:  # a terminating pod's usage expires
            self._usages[uid] = (version, usage)
        return usage

    async def settled(self, charges: Sequence[Pending], listed: Mapping[Sort, Sequence[Obj]]) -> set[str]:
        """Return the keys of the charges that no longer count.

        These are the charges whose write is in `listed`, or whose object was deleted, or that have expired.
        """
        uids = {charge.uid for charge in charges}
        revisions = {}
        now = self._clock.now()
        for resource_key in {charge.sort for charge in charges}:
            async for obj in each(listed.get(resource_key, ()), LOOKUP_COST):
                uid = obj["metadata"]["uid"]
                if uid in uids:
                    revisions[uid] = int(obj["metadata"]["resourceVersion"])
        return {
            charge.key
            for charge in charges
            if revisions.get(charge.uid, -1) > charge.after or charge.uid in self._deleted or charge.is_over(now)
        }
