"""Hints for an apiVersion and kind that the server does not serve."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from windlass.apimachinery.parsing.manifests import Manifest
from windlass.apimachinery.types import Obj
from windlass_api.manifests.hints.spelling import nearest

REMOVED = {
    "PodSecurityPolicy": "Kubernetes has removed PodSecurityPolicy; label the Namespace with "
    "`pod-security.kubernetes.io/enforce` instead",
}
CHANGED_SINCE_BETA = {
    **dict.fromkeys(("Deployment", "DaemonSet", "ReplicaSet", "StatefulSet"), "requires `spec.selector`"),
    "Ingress": "requires `pathType`, and a backend is written `service: {name: web, port: {number: 80}}`",
    "CustomResourceDefinition": "requires `spec.versions`, each with a `schema`",
}


class Served(NamedTuple):
    """A kind in one version. `names` are its kind, plural and short names."""

    group: str
    version: str
    kind: str
    names: Sequence[str]

    @property
    def api_version(self) -> str:
        """The value of `apiVersion`."""
        return f"{self.group}/{self.version}".removeprefix("/")


def served_kinds(discovery: Obj) -> Iterator[Served]:
    """Yield the kinds of an aggregated discovery document, preferred versions first."""
    for group in discovery.get("items") or ():
        for version in group.get("versions") or ():
            for entry in version.get("resources") or ():
                kind = (entry.get("responseKind") or {}).get("kind")
                if kind:
                    names = (kind, entry["resource"], *(entry.get("shortNames") or ()))
                    yield Served(group["metadata"].get("name", ""), version["version"], kind, names)


def kind_hints(manifest: Manifest, served: Sequence[Served]) -> list[str]:
    """Return the hints, each with its line. CPU-bound: call it in a thread."""
    if manifest.kind in REMOVED:
        return [f"line {manifest.line_of('kind')}: {REMOVED[manifest.kind]}"]
    meant = _meant(manifest, served)
    if meant is None:
        return []
    hints = []
    if meant.api_version != manifest.api_version:
        change = CHANGED_SINCE_BETA.get(meant.kind) if "beta" in manifest.api_version else None
        hint = f"write `apiVersion: {meant.api_version}`" + (f", which {change}" if change else "")
        hints.append(f"line {manifest.line_of('apiVersion')}: {hint}")
    if meant.kind != manifest.kind:
        hints.append(f"line {manifest.line_of('kind')}: write `kind: {meant.kind}`")
    return hints


def _meant(manifest: Manifest, served: Sequence[Served]) -> Served | None:
    """Return the served kind that the author most likely meant, or None."""
    group = manifest.api_version.rpartition("/")[0]
    # Another project's group needs its CRD: Knative's Service is no misspelling of Kubernetes'.
    if "." in group:
        known = nearest(group, {kind.group for kind in served}, cutoff=0.9)
        served = [kind for kind in served if known and kind.group == known]
    name = nearest(manifest.kind, (name for kind in served for name in kind.names))
    matching = [kind for kind in served if name in kind.names]
    return min(matching, key=lambda kind: (kind.api_version != manifest.api_version, kind.group != group), default=None)
