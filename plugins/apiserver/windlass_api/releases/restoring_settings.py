"""Find and restart the workloads whose pods have read the settings of a release that is undone.

Reverting a template replaces the release's own pods. But a container of the earlier template may also have started
during the release, after a crash or in an unfinished rollout, and would keep the reverted values.
"""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field

import orjson

from windlass.apimachinery.selectors import format_label_selector
from windlass.apimachinery.types import Obj
from windlass.apis.resources import CONTROLLERREVISIONS, PODS, REPLICASETS
from windlass.client.client import MERGE_PATCH
from windlass.client.messages import HttpRequest, path_of
from windlass.errors import ApiError
from windlass.objects import labels_of
from windlass_api.manifests import settings
from windlass_api.manifests.applyset import RECORD_MANAGER, Identity
from windlass_api.manifests.results import Result
from windlass_api.manifests.subrequests import Subrequests
from windlass_api.releases.plan import Change

RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"
"""As for `rollout restart`. No apply owns it, so none removes it or conflicts with it."""
_TEMPLATE_HASH = "pod-template-hash"
_STARTING = ("ContainerCreating", "PodInitializing")


@dataclass(slots=True)
class Exposure:
    """The settings that a release has changed, not before the time `since`."""

    subrequests: Subrequests
    since: str
    _keys: dict[Identity, set[str]] = field(default_factory=dict)
    _versions: list[int] = field(default_factory=list)
    """Those of the release's writes. They order what happened within one second."""

    async def add(self, result: Result, change: Change) -> None:
        """Note a ConfigMap or Secret, before it is reverted."""
        if result.error or not change.before:
            return
        keys = settings.changed_keys(change.before, change.after or result.manifest.obj)
        if not keys:
            return
        self._keys[result.identity] = keys
        written = change.before
        with suppress(ApiError):
            stored = await self.subrequests.get(_path(result))
            written = stored if settings.changed_keys(written, stored) else written
        self._versions.append(int(written["metadata"]["resourceVersion"]))

    async def has_reached(self, result: Result, change: Change | None) -> bool:
        """Return whether pods that the undo leaves have read the settings. Call it before the workload is reverted."""
        if not self._keys or result.identity.group_kind not in settings.ROLLING_KINDS or not result.resource:
            return False
        with suppress(ApiError):  # it is missing, or the caller may not read it
            workload = change.before if change else await self.subrequests.get(_path(result))
            if workload and settings.outdated_settings(workload, workload, self._keys):
                return any(map(self._has_started_since, await self._pods_of_template(workload)))
        return False

    async def _pods_of_template(self, workload: Obj) -> list[Obj]:
        namespace = workload["metadata"]["namespace"]
        query = [("labelSelector", format_label_selector(workload["spec"]["selector"]))]
        is_deployment = workload["kind"] == "Deployment"
        history = path_of(REPLICASETS if is_deployment else CONTROLLERREVISIONS, namespace)
        revisions = (await self.subrequests.get(history, query))["items"]
        template = _without_marks(workload["spec"]["template"])
        names = [
            revision["metadata"]["name"]
            for revision in revisions
            if _without_marks(revision.get("data", revision).get("spec", {}).get("template", {})) == template
        ]
        label = _TEMPLATE_HASH if is_deployment else "controller-revision-hash"
        pods = (await self.subrequests.get(path_of(PODS, namespace), query))["items"]
        pods = [pod for pod in pods if label in labels_of(pod) and not pod["metadata"].get("deletionTimestamp")]
        return [pod for pod in pods if any(name.endswith(labels_of(pod)[label]) for name in names)]

    def _has_started_since(self, pod: Obj) -> bool:
        status = pod["status"]
        containers = [*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())]
        states = [state for container in containers for state in container["state"].values()]
        if not states or any(state.get("reason") in _STARTING for state in states):
            return bool(pod["spec"].get("nodeName"))  # its node reports a start only afterwards
        has_changed = int(pod["metadata"]["resourceVersion"]) > min(self._versions)
        return has_changed and any((state.get("startedAt") or "") >= self.since for state in states)


async def restart(subrequests: Subrequests, result: Result, now: str) -> None:
    """Replace a workload's pods by its update strategy. Raises ApiError."""
    patch = {"spec": {"template": {"metadata": {"annotations": {RESTARTED_AT: now}}}}}
    params = [("fieldManager", RECORD_MANAGER)]
    await subrequests.send(
        HttpRequest("PATCH", _path(result), params, {"Content-Type": MERGE_PATCH}, orjson.dumps(patch))
    )


def _path(result: Result) -> str:
    assert result.resource is not None
    return path_of(result.resource, result.namespace, result.manifest.name)


def _without_marks(template: Mapping[str, Obj]) -> tuple[Obj, Obj, Obj]:
    """Return the parts of a template, without what a controller adds to its copy."""
    metadata = template.get("metadata", {})
    labels = {key: value for key, value in metadata.get("labels", {}).items() if key != _TEMPLATE_HASH}
    return labels, metadata.get("annotations", {}), template.get("spec", {})
