"""ApplySets (KEP-3659): which objects belong to the same files.

An object belongs to the files that created it, whether or not they were applied with `prune`. The specification's label
cannot show that, and controllers and exports copy it to other objects. So an object has these records as well:

- `CREATED`: an apply created this very object. See `creation`.
- `MARK`: the set was the last to apply it, as its creator or only to configure it. Any other apply removes the mark.
- `APPLICATION` and `ORIGIN`: its owner, if unrelated files get the same set name. See `application` and `origin`.

They are labels, so that applying needs no permission beyond the objects themselves. Pruning also writes the set's
parent, the ConfigMap `windlass-applyset-NAME`, and needs permission to list the objects.
"""

import base64
import hashlib
import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import NamedTuple

from windlass import __version__
from windlass.apimachinery.selectors import parse_label_selector
from windlass.apimachinery.types import Obj
from windlass.errors import BadRequestError, ConflictError
from windlass.objects import annotations_of, labels_of
from windlass.wording import shortened

PART_OF = "applyset.kubernetes.io/part-of"
MARK = "windlass.dev/applyset-member"
"""Which set last applied the object."""
CREATED = "windlass.dev/applyset-created"
"""An apply created the object, as opposed to only configuring it."""
APPLICATION = "windlass.dev/applyset-application"
"""Which application the object belongs to, among sets of the same name."""
ORIGIN = "windlass.dev/applyset-origin"
"""Where the object's files came from, among sets of the same name."""
RECORDS = (PART_OF, MARK, CREATED, APPLICATION, ORIGIN)
SETTINGS_REVISION = "windlass.dev/settings-revision"
"""An annotation of pod templates. See `settings`."""
RECORD_MANAGER = "windlass-applyset"
ID = "applyset.kubernetes.io/id"
TOOLING = "applyset.kubernetes.io/tooling"
KINDS = "applyset.kubernetes.io/contains-group-kinds"
NAMESPACES = "applyset.kubernetes.io/additional-namespaces"
PARENT_PREFIX = "windlass-applyset-"
"""Without a prefix, a set could get the ID of one of kubectl's, which would then prune its members."""
MAX_LISTED = 5
_NAME = re.compile(r"[a-z0-9]([-a-z0-9]{0,198}[a-z0-9])?")


class Identity(NamedTuple):
    """Names an object in any version of its group."""

    group: str
    kind: str
    namespace: str
    name: str

    @property
    def group_kind(self) -> str:
        """The kind as a parent lists it: `Deployment.apps`."""
        return f"{self.kind}.{self.group}".removesuffix(".")


@dataclass(frozen=True, slots=True)
class ApplySet:
    """The set that a request names, and what to do with the members that its files do not contain."""

    name: str
    namespace: str
    prune: bool = False
    delete_data: bool = False
    selector: str = ""
    take_over: bool = False
    is_named: bool = False
    """Whether the user chose the name. All members are then one application's, as with kubectl."""

    def __post_init__(self) -> None:
        if not _NAME.fullmatch(self.name):
            raise BadRequestError(f"ApplySet {self.name[:200]!r}: use at most 200 lowercase letters, digits and '-'")
        try:
            parse_label_selector(self.selector)
        except BadRequestError as error:
            raise BadRequestError(f"pruneSelector: {error}") from None

    @property
    def parent_name(self) -> str:
        """The name of the ConfigMap that stands for the set."""
        return PARENT_PREFIX + self.name

    @property
    def id(self) -> str:
        """The ID that the specification derives from the parent's name, namespace, kind and (empty) group."""
        digest = hashlib.sha256(f"{self.parent_name}.{self.namespace}.ConfigMap.".encode()).digest()
        return f"applyset-{base64.urlsafe_b64encode(digest).decode().rstrip('=')}-v1"

    def parent(self, members: Iterable[Identity]) -> Obj:
        """Return the parent of a set with these members."""
        members = list(members)
        namespaces = {member.namespace for member in members} - {"", self.namespace}
        annotations = {
            TOOLING: f"windlass/v{__version__}",
            KINDS: ",".join(sorted({member.group_kind for member in members})),
            NAMESPACES: ",".join(sorted(namespaces)),
        }
        metadata = {"name": self.parent_name, "namespace": self.namespace}
        metadata_of_set = {"labels": {ID: self.id}, "annotations": annotations}
        return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata | metadata_of_set}

    def is_parent(self, stored: Obj) -> bool:
        """Return whether a ConfigMap is this set's parent, and is managed by Windlass."""
        tool = annotations_of(stored).get(TOOLING, "").partition("/")[0]
        return tool == "windlass" and labels_of(stored).get(ID) == self.id

    def check_parent(self, stored: Obj) -> None:
        """Raise 409 if the parent's name is taken by another tool's set, or by an ordinary ConfigMap."""
        if stored and not self.is_parent(stored):
            raise ConflictError(
                f'ConfigMap "{self.parent_name}" in namespace "{self.namespace}" is not an ApplySet of Windlass; '
                "choose another name for the ApplySet"
            )


def listed_in(parent: Obj, annotation: str) -> set[str]:
    """Return the kinds or the namespaces that a parent lists. The parent is {} if there is none."""
    return set(filter(None, annotations_of(parent).get(annotation, "").split(","))) if parent else set()


def mark_of(set_id: str, identity: Identity, *, configured: bool) -> str:
    """Return the value of a member's mark."""
    digest = hashlib.sha256("/".join((set_id, *identity)).encode()).hexdigest()[:12]
    return f"configured-{digest}" if configured else digest


def is_configured(identity: Identity, obj: Obj) -> bool:
    """Return whether an object's set has only configured it."""
    labels = labels_of(obj)
    return labels.get(MARK) == mark_of(labels.get(PART_OF, ""), identity, configured=True)


def short_hash(*parts: str, length: int) -> str:
    """Return a hash for a label's value, with 5 bits in each character."""
    return base64.b32encode(hashlib.sha256("\0".join(parts).encode()).digest()).decode().lower()[:length]


def listed(identities: Collection[Identity]) -> str:
    """Return the first few objects for a message: `Secret shop/password, Node one and 2 more`."""
    names = [f"{kind} {f'{namespace}/{name}'.removeprefix('/')}" for _, kind, namespace, name in identities]
    return shortened(names, MAX_LISTED)
