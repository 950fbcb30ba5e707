"""Lets the next apply roll a service forward after `rollout undo`.

An undo makes its command the owner of the old template's fields. A server-side apply would conflict with kubectl's, and
keep those that the new version does not have, such as a volume. So this controller returns them to the file's manager.
"""

from contextlib import suppress

from windlass import NotFoundError, Obj
from windlass.apis.resources import DAEMONSETS, DEPLOYMENTS
from windlass.client import KeyedLoop, split_key
from windlass.plugin.interfaces.controller import ControllerContext
from windlass_compose.markers import REVISION, template_revision

RESOURCES = {"Deployment": DEPLOYMENTS, "DaemonSet": DAEMONSETS}


def returned_fields(entries: list[Obj]) -> list[Obj] | None:
    """Return `managedFields` with the fields of an undo merged into the apply's, or None if there was no undo. Pure."""
    undos = [entry for entry in entries if entry["operation"] == "Update" and _owns_revision(entry)]
    applies = [entry for entry in entries if entry["operation"] == "Apply" and "f:template" in _spec(entry)]
    if not (undos and applies):
        return None
    fields = applies[0]["fieldsV1"]
    for undo in undos:
        fields = _merged(fields, undo["fieldsV1"])
    return [applies[0] | {"fieldsV1": fields}, *(entry for entry in entries if entry not in (applies[0], *undos))]


def _spec(entry: Obj) -> Obj:
    return (entry.get("fieldsV1") or {}).get("f:spec") or {}


def _owns_revision(entry: Obj) -> bool:
    return f"f:{REVISION}" in _spec(entry).get("f:template", {}).get("f:metadata", {}).get("f:annotations", {})


def _merged(first: Obj, second: Obj) -> Obj:
    return {key: _merged(first.get(key, {}), second.get(key, {})) for key in first | second}


def _key_if_ours(workload: Obj) -> list[str]:
    key = "{kind}:{metadata[namespace]}/{metadata[name]}".format_map(workload)
    return [key] if template_revision(workload) else []


class UndoController:
    """Reads a workload from the API once for each new revision, because the caches have no managed fields."""

    def __init__(self, context: ControllerContext) -> None:
        self._client = context.client
        self._informers = {kind: context.informers.informer(resource) for kind, resource in RESOURCES.items()}
        self._checked: dict[str, str] = {}
        self._loop = KeyedLoop("windlass-compose-undo", context.clock)
        for informer in self._informers.values():
            self._loop.feed(informer, _key_if_ours, optional=True)

    async def run(self) -> None:
        """Reconcile until cancelled."""
        await self._loop.run(self.reconcile)

    async def reconcile(self, key: str) -> None:
        """Return the fields of one workload. After a conflict, the loop tries again."""
        kind, _, path = key.partition(":")
        namespace, name = split_key(path)
        cached = self._informers[kind].get(namespace, name)
        if cached is None:
            self._checked.pop(key, None)
        elif self._checked.get(key) != template_revision(cached):
            with suppress(NotFoundError):
                metadata = (await self._client.get(RESOURCES[kind], name, namespace))["metadata"]
                entries = returned_fields(metadata.get("managedFields") or [])
                if entries:
                    patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "managedFields": entries}}
                    await self._client.patch(RESOURCES[kind], name, patch, namespace)
            self._checked[key] = template_revision(cached)
