"""An index of role bindings by user and group, updated incrementally from the watch cache."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

from windlass.apis.resources import CLUSTERROLEBINDINGS, ROLEBINDINGS
from windlass.plugin.interfaces.authn import ACCOUNT_PREFIX, Decision, ObjectReader, UserInfo
from windlass_auth.rbac.v1 import ACCOUNT

BINDINGS = (CLUSTERROLEBINDINGS.qualified, ROLEBINDINGS.qualified)
MAX_NAMESPACES = 10_000
Name = tuple[str, str]
"""A namespace and a name. The namespace of a cluster-scoped object is ''."""


class Grant(NamedTuple):
    """One subject's grant from one binding: the role, and the decision whose reason names the binding."""

    role: Name
    decision: Decision


def changes_since(seen: dict[str, int], reader: ObjectReader) -> Iterator[tuple[str, Iterable[Name] | None]]:
    """Yield each collection that changed since the last call, with the changed names, or None if they are unknown."""
    for resource, before in seen.items():
        now, changed = reader.changed(resource, before)
        if now != before:
            seen[resource] = now
            yield resource, changed


class Bindings:
    """The bindings of the namespaces that have been queried.

    Synchronous, so the index cannot change during a lookup.
    """

    def __init__(self) -> None:
        self._seen = dict.fromkeys(BINDINGS, -1)
        self._known: dict[str, _Namespace] = {}

    def of(self, user: UserInfo, namespace: str, reader: ObjectReader) -> Iterator[Grant]:
        """Yield a user's grants: the cluster-wide ones, then those in a namespace."""
        for where in ("", namespace) if namespace else ("",):
            yield from (self._known.get(where) or self._load(where, reader)).of(user)

    def follow(self, reader: ObjectReader) -> None:
        """Apply the changes since the last call. Usually there are none."""
        for resource, changed in changes_since(self._seen, reader):
            if changed is None:
                self._known.clear()
            for namespace, name in changed or ():
                if namespace in self._known:
                    self._known[namespace].put(name, reader.get(resource, namespace, name))

    def _load(self, namespace: str, reader: ObjectReader) -> _Namespace:
        if len(self._known) >= MAX_NAMESPACES:
            self._known.clear()
        loaded = self._known[namespace] = _Namespace(namespace)
        for binding in reader.list((ROLEBINDINGS if namespace else CLUSTERROLEBINDINGS).qualified, namespace):
            loaded.put(binding["metadata"]["name"], binding)
        return loaded


class _Namespace:
    """The bindings of one namespace, or of the whole cluster."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._grants: dict[tuple[str, str], dict[str, Grant]] = {}
        self._subjects: dict[str, set[tuple[str, str]]] = {}

    def of(self, user: UserInfo) -> Iterator[Grant]:
        """Yield a user's grants in this namespace."""
        for key in (("User", user.name), *(("Group", group) for group in user.groups)):
            if key in self._grants:
                yield from self._grants[key].values()

    def put(self, name: str, binding: Mapping[str, Any] | None) -> None:
        """Replace a binding in the index, or remove it if it is None."""
        for key in self._subjects.pop(name, ()):
            del self._grants[key][name]
            if not self._grants[key]:
                del self._grants[key]
        if binding is None:
            return
        reference = binding["roleRef"]
        keys = self._subjects.setdefault(name, set())
        role = (self._name if reference["kind"] == "Role" else "", reference["name"])
        for subject in binding.get("subjects") or ():
            kind = subject["kind"]
            subject_name = subject["name"]
            described = f'{kind} "{subject_name}"'
            if kind == ACCOUNT:
                account_namespace = subject.get("namespace") or self._name
                described = f'{kind} "{subject_name}/{account_namespace}"'
                kind = "User"
                subject_name = f"{ACCOUNT_PREFIX}{account_namespace}:{subject_name}"
            keys.add((kind, subject_name))
            grant = Grant(role, Decision(True, f"RBAC: allowed by {self._shown(name, reference)} to {described}"))
            self._grants.setdefault((kind, subject_name), {})[name] = grant

    def _shown(self, name: str, role: Mapping[str, str]) -> str:
        binding = f'RoleBinding "{name}/{self._name}"' if self._name else f'ClusterRoleBinding "{name}"'
        return f'{binding} of {role["kind"]} "{role["name"]}"'
