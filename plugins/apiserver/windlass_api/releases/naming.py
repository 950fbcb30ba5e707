"""Which application some files are. Pure."""

import re
from collections.abc import Sequence

from windlass.apimachinery.apply.batches import defined_types
from windlass_api.manifests.application import significance_of
from windlass_api.manifests.applyset import short_hash
from windlass_api.manifests.hooks import is_hook
from windlass_api.manifests.options import Options
from windlass_api.manifests.ownership import Ownership
from windlass_api.manifests.results import Result
from windlass_api.releases.history import Application
from windlass_api.releases.plan import Plan

CLUSTER_NAMESPACE = "kube-system"
"""Has the releases of files without a namespaced object."""
HASH_LENGTH = 5
_HASH_OF_PATHS = re.compile(r"(^|-)[0-9a-f]{16}$")


def may_record(plan: Plan, application: Application) -> bool:
    """Return whether the check has shown that the caller can write where the release would be recorded.

    A skipped hook is not checked, and an existing Namespace needs no permission.
    """
    if plan.rollback_to or any(
        one.namespace == application.namespace and one.action != "skipped" for one in plan.results
    ):
        return True
    return (
        bool(plan.changes)
        and application.namespace == CLUSTER_NAMESPACE
        and not any(one.namespace for one in plan.results)
    )


def application_of_files(options: Options, ownership: Ownership | None, results: Sequence[Result]) -> Application:
    """Return the application. Its namespace is one of the objects'."""
    namespaced = _namespaced(results)
    ordinary = [result for result in namespaced if not is_hook(result.manifest)]
    namespaces = {result.namespace or options.namespace for result in ordinary or namespaced}
    is_at_home = options.namespace in namespaces or not results
    namespace = options.namespace if is_at_home else min(namespaces, default=CLUSTER_NAMESPACE)
    if ownership is None:
        main = max((result.identity for result in results), key=significance_of)
        words = re.findall(r"[a-z0-9]+", main.name.lower()[:40])
        return Application(namespace, "-".join([*words, short_hash(*main, length=HASH_LENGTH)]))
    apply_set = ownership.apply_set
    if apply_set.is_named or ownership.is_project or not results:
        return Application(namespace, apply_set.name)
    suffix = short_hash(apply_set.id, ownership.application_id, length=HASH_LENGTH)
    return Application(namespace, f"{_HASH_OF_PATHS.sub('', apply_set.name)}-{suffix}".removeprefix("-"))


def _namespaced(results: Sequence[Result]) -> list[Result]:
    """Include the objects of a namespaced kind that is not served yet, because the files define it."""
    defined = set()
    for result in results:
        types = defined_types(result.manifest.obj)
        if types and result.manifest.obj["spec"].get("scope") == "Namespaced":
            defined.update(types)

    def is_namespaced(result: Result) -> bool:
        if result.resource:
            return result.resource.namespaced
        return (result.manifest.api_version, result.manifest.kind) in defined

    return list(filter(is_namespaced, results))
