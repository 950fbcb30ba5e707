"""What a plugin declares about backups and restores. See docs/extend/restores.md.

A restore is planned in memory while no process of the cluster runs. Each plugin's rules edit the backup and describe
their edits. The command then prints the plan, and writes the result unless it has `--dry-run`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import deepcopy
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path

from windlass.apimachinery.resource import Resource
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import NAMESPACES
from windlass.plugin.interfaces.stored_objects import StoredObjects


@dataclass(kw_only=True)
class Restore:
    """A restore that is being planned."""

    objects: StoredObjects
    """What the store will have. Rules edit it."""
    backup: StoredObjects
    """The backup before any edit. Do not change it."""
    present: StoredObjects | None = None
    """What the store has now. None if that is lost, or belongs to another cluster. Do not change it."""
    data_dir: Path = Path()
    """The data directory, which may not exist yet. Only `RestoreRules.load` may write to it."""
    node_name: str = ""
    """After the loss of all machines, the name that this machine's node will have."""
    kept_nodes: set[str] = field(default_factory=set)
    """The lost nodes that will join again. What was tied to any other moves to `node_name`. `keep` may add to it."""
    is_drill: bool = False
    """Whether the original cluster still runs."""
    allows_revoked_access: bool = False
    """Whether the user lets credentials and permissions go back in time."""
    allows_old_keys: bool = False
    """Whether the backup's CA and keys replace the present ones."""
    has_newer_keys: bool = False
    """Whether the backup has keys that the cluster has replaced, and that are not restored."""
    allows_old_volumes: bool = False
    """Whether the user lets claims return to the volumes that they had."""
    saved: Mapping[str, bytes] = field(default_factory=dict)
    """What `save` of the running rules has put into the backup. It is empty if no rule saved anything."""
    configurations: list[Obj] = field(default_factory=list)
    """After the loss of all machines, each table of plugins' sections that the backup has. Rules edit them."""
    notes: list[str] = field(default_factory=list)
    """The lines of the plan."""
    warnings: list[str] = field(default_factory=list)
    """What the user must act on."""
    access: list[str] = field(default_factory=list)
    """Who has access after the restore, although it may have been revoked since the backup."""

    def keep_present(self, resource: Resource[ObjView], where: Callable[[ObjView], bool] | None = None) -> list[str]:
        """Leave a resource's objects as they are now, and deleted if they are. Return the names of those that differ.

        `where` selects objects by either of their two versions. An object whose namespace is not restored is left out.
        Without a present state, this does nothing.
        """
        if self.present is None:
            return []
        names = []
        for obj in filter(where, [*self.objects.of(resource), *self.present.of(resource)]):
            current = self.present.counterpart(resource, obj)
            if current == self.objects.counterpart(resource, obj):
                continue
            if current is None:
                self.objects.remove(resource, obj)
            elif not resource.namespaced or self.objects.get(NAMESPACES, obj["metadata"].get("namespace", "")):
                self.objects.put(resource, deepcopy(current))
            else:
                continue
            names.append(self.name_of(obj))
        return sorted(names)

    def keep_existing(self, resource: Resource[ObjView], where: Callable[[ObjView], bool] | None = None) -> list[str]:
        """Work like `keep_present`, but let deleted objects come back."""
        existing = self.present.of(resource) if self.present else []
        names = set(map(self.name_of, filter(where, existing)))
        return self.keep_present(resource, lambda obj: self.name_of(obj) in names)

    def keep_revoked(self, resource: Resource[ObjView], where: Callable[[ObjView], bool] | None = None) -> list[str]:
        """Work like `keep_present` for the backup's credentials or grants, unless the user lets them go back."""
        if self.allows_revoked_access:
            return []
        names = set(map(self.name_of, filter(where, self.objects.of(resource))))
        return self.keep_present(resource, lambda obj: self.name_of(obj) in names)

    def revived(self, resource: Resource[ObjView]) -> list[Obj]:
        """Return the objects that differ from the present ones, or all if those are lost. Use it to fill `access`."""
        present = self.present
        return [obj for obj in self.objects.of(resource) if not present or obj != present.counterpart(resource, obj)]

    def remove_all(self, resource: Resource[ObjView], where: Callable[[ObjView], bool] | None = None) -> list[str]:
        """Leave out a resource's objects, or those that `where` selects. Return their names."""
        found = list(filter(where, self.objects.of(resource)))
        for obj in found:
            self.objects.remove(resource, obj)
        return sorted(map(self.name_of, found))

    def remove_setting(self, section: str, key: str = "") -> bool:
        """Remove `[plugins.config.SECTION]`, or one of its keys, wherever it is set. Return whether it was."""
        removed = [
            sections.get(section, {}).pop(key, None) if key else sections.pop(section, None)
            for sections in self.configurations
        ]
        return any(value is not None for value in removed)

    def note(self, action: str, names: Iterable[str]) -> None:
        """Add the line `ACTION: NAME, NAME` to the plan, unless there are no names."""
        listed = ", ".join(names)
        if listed:
            self.notes.append(f"{action}: {listed}")

    @staticmethod
    def name_of(obj: ObjView) -> str:
        """Return `NAMESPACE/NAME`, or the name of an object without a namespace."""
        metadata = obj["metadata"]
        return "/".join(filter(None, [metadata.get("namespace"), metadata["name"]]))


@dataclass(frozen=True, slots=True)
class RestoreRules:
    """A plugin's part in backups and restores. With only a name, it declares that the plugin needs none.

    Each step is a function, or its name as `module:function`, which is imported when it is needed. Steps may block.
    A restore runs one step of all plugins before the next step. An exception stops it before it has changed anything.
    """

    name: str
    _: KW_ONLY
    save: Callable[[Path], Iterable[tuple[str, bytes]]] | str | None = None
    """Yield the names and contents of files that a backup needs. It gets the data directory, which may be in use.

    If it raises, the backup is written without them, and reports that.
    """
    keep: Callable[[Restore], None] | str | None = None
    """Keep what must not go back in time. It runs in every restore, also without a present state."""
    of_machines: Sequence[Resource[ObjView]] = ()
    """Resources that describe machines. They stay as they are now, and are removed if the machines are lost."""
    forget_machines: Callable[[Restore], None] | str | None = None
    """Remove or replace what belonged to a machine. It runs after the loss of all machines, and in a drill."""
    silence: Callable[[Restore], None] | str | None = None
    """Turn off whatever has an effect outside the cluster. It runs in a drill."""
    load: Callable[[Restore], None] | str | None = None
    """Write the saved files to the data directory, without losing newer data there.

    It runs just before the store is written, and again if the restore is repeated. If it raises, the restore continues
    with a warning.
    """
