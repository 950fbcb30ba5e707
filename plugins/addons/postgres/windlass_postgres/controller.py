"""The operator's loop: read a database's objects, plan, and carry the plan out."""

import json
from contextlib import suppress
from dataclasses import replace

from windlass import NotFoundError, Obj, Resource
from windlass.apis.resources import (
    CONFIGMAPS,
    ENDPOINTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PODDISRUPTIONBUDGETS,
    PODS,
    ROLEBINDINGS,
    ROLES,
    SECRETS,
    SERVICEACCOUNTS,
    SERVICES,
    STATEFULSETS,
)
from windlass.client import Client
from windlass.objects import annotations_of, apply_merge_patch, labels_of
from windlass.operators import Handling, Operator, TemporaryError
from windlass_postgres import credentials, manifests
from windlass_postgres.metrics import add_gauges
from windlass_postgres.names import DATABASES, LAST_SPEC, SCOPE_LABEL, Names, database_of
from windlass_postgres.observing import Observed, pod_state, record_state
from windlass_postgres.parameters import check_parameters
from windlass_postgres.planning import Plan, plan
from windlass_postgres.status import hopeless_standbys, status_of

LAG_SECONDS = 15
OUT_OF_SERVICE = "node.kubernetes.io/out-of-service"
OWNED = (
    CONFIGMAPS,
    PODDISRUPTIONBUDGETS,
    ROLEBINDINGS,
    ROLES,
    SERVICEACCOUNTS,
    SERVICES,
    SECRETS,
    STATEFULSETS,
)

operator = Operator("postgres", DATABASES, owns=OWNED)
operator.watch(PODS, database_of, label_selector=SCOPE_LABEL, relevant=pod_state)
operator.watch(ENDPOINTS, database_of, label_selector=SCOPE_LABEL, relevant=record_state)
operator.watch(PERSISTENTVOLUMECLAIMS, database_of, label_selector=SCOPE_LABEL)
add_gauges(operator)


@operator.reconcile
@operator.timer(seconds=LAG_SECONDS)
async def sync(it: Handling[Obj]) -> None:
    """Take the next step. The timer is for the lag, the duration of a stall, and lost nodes."""
    now = it.context.clock.now()
    observed = await _observe(it.context.client, it.obj)
    checked = await check_parameters(it.context.client, it.context.clock, observed)
    observed = replace(observed, database=apply_merge_patch(it.obj, {"status": checked}))
    it.status.update(checked | status_of(observed, now))
    step = plan(observed, hopeless_standbys(it.status, now))
    try:
        await _provide(it, observed, step)
    except TemporaryError as error:  # a name is taken
        it.status["conditions"][0] |= {"status": "False", "reason": "NameTaken", "message": f"{error}."}
        raise
    await _change_instances(it, step)


async def _observe(client: Client, database: Obj) -> Observed:
    """Read from the API server. With a cache, a pod that was just deleted could still count as a standby."""
    names = Names.of(database)

    async def labelled(resource: Resource) -> dict[str, Obj]:
        found = await client.list(resource, names.namespace, label_selector=names.selector)
        return {obj["metadata"]["name"]: obj for obj in found["items"]}

    stateful_sets = await labelled(STATEFULSETS)
    claims = await labelled(PERSISTENTVOLUMECLAIMS)
    claims = {name: claim for name, claim in claims.items() if names.is_claim(name)}
    pods = await labelled(PODS)
    records = await labelled(ENDPOINTS)
    observed = Observed(database, stateful_sets.get(names.scope), pods, claims, records)
    nodes = {instance.node for instance in observed.instances if instance.node and not instance.is_up}
    return replace(observed, lost_nodes={node for node in nodes if await _is_lost(client, node)})


async def _is_lost(client: Client, name: str) -> bool:
    try:
        node = await client.get(NODES, name)
    except NotFoundError:
        return True
    return any(taint["key"] == OUT_OF_SERVICE for taint in node["spec"].get("taints") or ())


async def _provide(it: Handling[Obj], observed: Observed, step: Plan) -> None:
    names = observed.names
    client = it.context.client

    async def own(resource: Resource, manifest: Obj, *, is_data: bool = False) -> Obj:
        metadata = {"name": names.scope, "labels": names.labels, **manifest.get("metadata", {})}
        return await it.own(resource, {**manifest, "metadata": metadata}, keep=is_data, once=is_data)

    for resource, manifest in manifests.supporting_objects(names, step.ordinals):
        await own(resource, manifest)
    for name in names.records:
        if name not in observed.records:
            await own(ENDPOINTS, {"kind": "Endpoints", "metadata": {"name": name}}, is_data=True)
    if step.config != observed.config:
        changes = {"metadata": {"annotations": {"config": json.dumps(step.config)}}}
        await client.patch(ENDPOINTS, f"{names.scope}-config", changes, names.namespace)
    server = await own(SECRETS, credentials.server_secret(names, it.context.clock.now()), is_data=True)
    last_spec = json.dumps(it.obj["spec"], sort_keys=True)
    if annotations_of(server).get(LAST_SPEC) != last_spec:
        changes = {"metadata": {"annotations": {LAST_SPEC: last_spec}}}
        await client.patch(SECRETS, names.server_secret, changes, names.namespace)
    await own(SECRETS, credentials.application_secret(names, server))
    for ordinal in step.ordinals:
        if names.claim(ordinal) not in observed.claims:
            await _check_claim(client, names, names.claim(ordinal))
    spec = manifests.stateful_set_spec(it.obj, step.ordinals, observed.stateful_set)
    await own(STATEFULSETS, {"kind": "StatefulSet", "spec": spec})


async def _check_claim(client: Client, names: Names, name: str) -> None:
    """Raise TemporaryError for a user's claim, because a StatefulSet uses any claim of that name."""
    with suppress(NotFoundError):
        claim = await client.get(PERSISTENTVOLUMECLAIMS, name, names.namespace)
        if labels_of(claim).get(SCOPE_LABEL) != names.scope:
            raise TemporaryError(f"PersistentVolumeClaim {name} already exists, and this operator has not created it")


async def _change_instances(it: Handling[Obj], step: Plan) -> None:
    client = it.context.client

    async def delete(resource: Resource, obj: Obj | None) -> None:
        if obj:
            metadata = obj["metadata"]
            with suppress(NotFoundError):
                await client.delete(resource, metadata["name"], metadata["namespace"], uid=metadata["uid"])

    if step.rebuild:
        message = f"Replacing {step.rebuild.name} of node {step.rebuild.node} with a new copy of the primary"
        it.context.recorder.event(it.obj, "Normal", "Rebuilding", message)
        await delete(PERSISTENTVOLUMECLAIMS, step.rebuild.claim)
        await delete(PODS, step.rebuild.pod)
    if step.restart:
        it.context.recorder.event(it.obj, "Normal", "Restarting", f"Restarting {step.restart.name} for the new spec")
        await delete(PODS, step.restart.pod)
    for claim in step.surplus_claims:
        await delete(PERSISTENTVOLUMECLAIMS, claim)
    for claim in step.small_claims:
        larger = {"spec": {"resources": {"requests": {"storage": it.obj["spec"]["size"]}}}}
        await client.patch(PERSISTENTVOLUMECLAIMS, claim["metadata"]["name"], larger, claim["metadata"]["namespace"])
