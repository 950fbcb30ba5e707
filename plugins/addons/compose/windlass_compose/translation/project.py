"""Translates a whole project, in five phases whose order follows from what each one reads.

1. `_prepare` settles the inputs that depend on other services: which services run, where data is, who shares a pod.
2. `_assemble` builds each service's pod, with its claims and its published ports.
3. `_connect` adds what needs all pods: names, shared pods and shared nodes. It is the last phase that edits a pod.
4. `build_workload` hashes each pod's template into a revision. Another revision replaces the service's containers.
5. `_record` notes facts for later commands. It writes outside of the templates, so it replaces nothing.

So a step that only notes a fact belongs in the last phase. One that changes the templates of deployed services needs a
new `Edition`, or the next apply would replace their containers; see `editions`.
"""

from collections.abc import Mapping
from graphlib import CycleError, TopologicalSorter

from windlass import Obj
from windlass_compose.names import namespace_of
from windlass_compose.translation.checking import check_keys
from windlass_compose.translation.drafts import Draft, Project
from windlass_compose.translation.editions import changed_services, earlier_editions, record_editions
from windlass_compose.translation.health import add_readiness
from windlass_compose.translation.images import apply_images, record_images
from windlass_compose.translation.inputs import Facts, LocalReader, Translation, TranslationError
from windlass_compose.translation.network.discovery import add_names
from windlass_compose.translation.network.groups import find_groups, merge_groups, record_guests
from windlass_compose.translation.network.networks import add_networks, namespace_manifest
from windlass_compose.translation.network.ports import add_waiting
from windlass_compose.translation.network.presence import add_presence
from windlass_compose.translation.placement import add_placement, colocate
from windlass_compose.translation.plugin_keys import add_plugin_keys, plugin_manifests
from windlass_compose.translation.process import add_lifecycle, add_process
from windlass_compose.translation.resources import add_resources
from windlass_compose.translation.security import add_security
from windlass_compose.translation.storage.choice import choose_storage
from windlass_compose.translation.storage.mounts import add_mounts
from windlass_compose.translation.storage.record import record_manifests
from windlass_compose.translation.storage.spares import record_saved_paths
from windlass_compose.translation.takeover.volumes import take_over
from windlass_compose.translation.traefik.ingresses import add_routers, record_option
from windlass_compose.translation.workloads import add_metadata, build_workload, choose_kind

MAX_SERVICES = 250
MAX_MESSAGES = 1000


def translate(
    model: Obj,
    *,
    namespace: str = "",
    images: Mapping[str, str] | None = None,
    local: LocalReader | None = None,
    facts: Facts | None = None,
) -> Translation:
    """Return the manifests of the loader's model.

    `namespace` replaces the one that is named after the project. `images` has the images of the services that were
    built. Without `local`, a key that needs the user's files or variables is rejected. Raises TranslationError.
    """
    facts = facts or Facts()
    editions = earlier_editions(facts)
    # A service keeps the rules of its earlier edition only while it is unchanged. Moving one to the latest rules can
    # change others, so repeat until none moves.
    while True:
        project = Project(model, namespace or namespace_of(model), local, facts, editions=editions)
        _check(project, namespace)
        manifests, workloads = _manifests(project, images or {})
        changed = changed_services(workloads, facts)
        if changed.isdisjoint(editions):
            break
        editions = {service: edition for service, edition in editions.items() if service not in changed}
    _raise_errors(project)
    return Translation(
        [*manifests, *workloads], _summarized(project.warnings, "warnings"), project.uploads, project.spares
    )


def _check(project: Project, namespace: str) -> None:
    if len(project.model.get("services") or ()) > MAX_SERVICES:
        project.reject("services", f"a project can have at most {MAX_SERVICES}; split it")
    if not namespace and project.namespace.startswith("kube-"):
        project.reject("name", f"the namespace {project.namespace} is reserved for the cluster; choose another name")
    check_keys(project)
    _raise_errors(project)


def _manifests(project: Project, images: Mapping[str, str]) -> tuple[list[Obj], list[Obj]]:
    """Return the objects that precede the workloads, and the workloads. Errors are left in `project`."""
    services = project.model.get("services") or {}
    project.drafts.update({name: Draft(project, name, source) for name, source in services.items()})
    _prepare(project)
    for draft in project.drafts.values():
        _assemble(draft, images.get(draft.name, ""))
    persistent_volumes = take_over(project)  # it binds the claims that the mounts have added
    shared_names = _connect(project)
    # A workload's gate depends on the revisions of its dependencies, so those are built first. The order is computed
    # again because `merge_groups` has rewritten `depends_on`. A guest has no workload: it runs in its host's pod.
    built: dict[str, Obj] = {}
    workloads = [build_workload(draft, built) for draft in _in_start_order(project) if not draft.host]
    _record(project, workloads, built)
    own_namespace = namespace_manifest(project)
    add_presence(project, own_namespace)  # it adds its grants to the Namespace's labels
    manifests = [
        own_namespace,
        *record_manifests(project),
        *persistent_volumes,
        *project.claims.values(),
        *project.archives.values(),
        *shared_names,
        *plugin_manifests(project),
        *(manifest for draft in project.drafts.values() for manifest in draft.objects),
    ]
    return manifests, workloads


def _prepare(project: Project) -> None:
    """Decide what `_assemble` reads, but cannot decide for one service alone."""
    add_routers(project)  # first, because it may remove Traefik's own service
    choose_storage(project)  # nested paths get the same storage, whichever services mount them
    apply_images(project)  # an image's volumes and health check then count like those of the file
    find_groups(project)  # a service that shares a pod is never a Job, and may borrow its host's network


def _assemble(draft: Draft, built_image: str) -> None:
    """Build one service's pod. A guest gets its own too, which `_connect` moves into its host's."""
    choose_kind(draft)  # first, because it sets `is_one_off` and the initial `stops_first`
    add_metadata(draft)
    add_process(draft, built_image)
    add_plugin_keys(draft)
    add_security(draft)
    add_resources(draft)
    add_mounts(draft)
    add_networks(draft)
    add_placement(draft)  # the mounts decide whether it writes, and which node has its data
    # These depend on whether the steps above have set `stops_first`.
    add_readiness(draft)
    add_lifecycle(draft)


def _connect(project: Project) -> list[Obj]:
    """Finish the pods with what depends on all of them. Return the Services of names that several services share."""
    shared_names = add_names(project)
    add_waiting(project)  # it annotates the Services, including those that `add_names` has added
    merge_groups(project, _in_start_order(project))  # it empties the guests' pods, and redirects their Services
    colocate(project)  # a host's pod now has its guests' claims too
    return shared_names


def _record(project: Project, workloads: list[Obj], built: Mapping[str, Obj]) -> None:
    """Add labels and annotations to the workloads' own metadata. No step here depends on another."""
    record_guests(workloads)
    record_saved_paths(project, built)
    record_images(project, workloads)
    record_option(project, workloads)
    record_editions(project, workloads)


def _in_start_order(project: Project) -> list[Draft]:
    """Return the services, each after its dependencies. An optional one may be missing, if its profile is off."""
    graph = {
        name: [dependency for dependency in draft.section("depends_on") if dependency in project.drafts]
        for name, draft in project.drafts.items()
    }
    try:
        return [project.drafts[name] for name in TopologicalSorter(graph).static_order()]
    except CycleError as error:
        cycle = error.args[1]
        project.drafts[cycle[0]].reject("depends_on", f"remove one step of the cycle {' -> '.join(cycle)}")
        return []


def _raise_errors(project: Project) -> None:
    if project.errors:
        raise TranslationError("\n".join(_summarized(project.errors, "errors")))


def _summarized(messages: list[str], noun: str) -> list[str]:
    distinct = list(dict.fromkeys(messages))
    excess = len(distinct) - MAX_MESSAGES
    if excess > 0:
        return [*distinct[:MAX_MESSAGES], f"services: {excess} more {noun} are not shown"]
    return distinct
