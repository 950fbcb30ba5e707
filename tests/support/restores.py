"""Plan a restore in memory with the rules of the built-in plugins."""

from copy import deepcopy
from functools import cache

from windlass.apis.resources import NAMESPACES
from windlass.plugin.interfaces.restore import Restore
from windlass.plugin.interfaces.stored_objects import StoredObjects
from windlass_cluster.restoring.rules import Rules, load_plugins


def item(resource, path, *, meta=None, **fields):
    """Return a resource and an object, which is named as NAME or NAMESPACE/NAME."""
    namespace, _, name = path.rpartition("/")
    metadata = {"name": name, "uid": f"uid-{name}", **(meta or {})}
    if namespace:
        metadata["namespace"] = namespace
    return resource, {"metadata": metadata, **fields}


def state(*items):
    """Return a store's contents with the items, and the namespaces kube-system and shop."""
    objects = StoredObjects({}, "2026-01-01T00:00:00Z")
    for resource, obj in (item(NAMESPACES, "kube-system"), item(NAMESPACES, "shop"), *items):
        objects.put(resource, deepcopy(obj))
    return objects


def restore_of(then, now, **options):
    """Return an unplanned restore of the items `then` over the items `now`, which are None if they are lost."""
    return Restore(objects=state(*then), backup=state(*then), present=None if now is None else state(*now), **options)


@cache
def built_in_rules():
    return Rules(load_plugins(None), {})


def planned(then, now, **options):
    """Return that restore after all rules. With `node_name`, the machines are lost."""
    restore = restore_of(then, now, **options)
    built_in_rules().plan(restore, has_machines=not restore.node_name)
    assert restore.backup.encoded() == state(*then).encoded()
    assert now is None or restore.present.encoded() == state(*now).encoded()
    return restore


def has(restore, *items):
    """Return whether a restore's result has exactly these versions of some objects."""
    return all(restore.objects.counterpart(resource, obj) == obj for resource, obj in items)
