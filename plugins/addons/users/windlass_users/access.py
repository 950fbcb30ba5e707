"""Grants and removes access. Labels and annotations record what `add` created, and `remove` touches nothing else."""

from contextlib import AsyncExitStack, suppress

import click

from windlass import NotFoundError, Obj, Resource, WindlassError
from windlass.apis import resources as api
from windlass.client import Client, HttpResponse
from windlass.objects import annotations_of, labels_of
from windlass_kinds.objects.access import CREATED_FOR, account_namespaces
from windlass_users.namespaces import MEMBER, binding_for, namespace_for
from windlass_users.tokens import PREFIX, SYSTEM, TYPE, User, user_of

QUEUES = Resource("scheduling.windlass.dev", "v1", "queues", namespaced=False)
GRANTS = "windlass.dev/user-grants"
"""Annotation of a Queue: the namespaces that `users add` has added to it."""
READER = "view"
"""The role that can run nothing."""


async def find(client: Client, resource: Resource, name: str, namespace: str = "") -> Obj:
    """Return an object, or {} if it does not exist."""
    with suppress(NotFoundError):
        return await client.get(resource, name, namespace)
    return {}


async def set_label(client: Client, namespace: str, key: str, value: str | None) -> HttpResponse:
    """Write a label of a namespace, or with None remove it. The response has the API server's warnings."""
    headers = {"Content-Type": "application/merge-patch+json"}
    patch = {"metadata": {"labels": {key: value}}}
    return await client.raw("PATCH", f"/api/v1/namespaces/{namespace}", body=patch, headers=headers)


async def stored_users(client: Client) -> dict[str, User]:
    """Return all users by name."""
    secrets = (await client.list(api.SECRETS, SYSTEM, field_selector=f"type={TYPE}"))["items"]
    return {user.name: user for user in map(user_of, secrets)}


async def bindings_of(client: Client, name: str) -> str:
    """Return the names of all bindings of a user, or ''."""
    names = []
    for kind in (api.ROLEBINDINGS, api.CLUSTERROLEBINDINGS):
        for binding in (await client.list(kind))["items"]:
            if ("User", name) in _subjects(binding):
                metadata = binding["metadata"]
                names.append(f"{metadata.get('namespace', '(cluster)')}/{metadata['name']}")
    return ", ".join(names)


def _subjects(binding: Obj) -> list[tuple[str, str]]:
    return [(subject["kind"], subject["name"]) for subject in binding.get("subjects") or ()]


async def others_in(client: Client, user_name: str, namespace: str) -> str:
    """Return the other users and the groups that have a role in a user's namespace, or ''."""
    bindings = (await client.list(api.ROLEBINDINGS, namespace))["items"]
    others = {subject for binding in bindings for subject in _subjects(binding)} - {("User", user_name)}
    return ", ".join(sorted(name for kind, name in others if kind != "ServiceAccount"))


async def check(client: Client, user: User, options: Obj, *, is_new: bool) -> None:
    """Raise an error if `add` lacks something, or would give a user more than its options name."""
    await client.get(api.CLUSTERROLES, user.role)
    if is_new and options["renew"]:
        raise WindlassError(f"there is no user {user.name} to renew; `windlass users list` shows the users")
    if user.namespace == SYSTEM:
        raise WindlassError(f"a role in {SYSTEM} can control the cluster; choose another --namespace")
    if is_new and not options["keep_roles"]:
        # RBAC knows only names, so the new user would get the roles of anyone else who has had this one.
        bindings = await bindings_of(client, user.name)
        if bindings:
            raise WindlassError(
                f"{user.name} already has roles, from {bindings}; for the same person, pass --keep-roles"
            )
    namespace = await find(client, api.NAMESPACES, user.namespace)
    if namespace:
        _check_existing_namespace(namespace, user, options, is_new=is_new)
        if is_new and user.role != READER and not options["keep_roles"]:
            await _check_accounts(client, user)


async def _check_accounts(client: Client, user: User) -> None:
    """Raise an error if a namespace's ServiceAccounts, whose tokens its users can get, have cluster-wide roles."""
    bindings = (await client.list(api.CLUSTERROLEBINDINGS))["items"]
    names = [binding["metadata"]["name"] for binding in bindings if user.namespace in account_namespaces([binding])]
    if names:
        raise WindlassError(
            f"{user.name} would get the cluster-wide roles of the ServiceAccounts in namespace {user.namespace}, from "
            f"{', '.join(names)}; to accept that, pass --keep-roles"
        )


def _check_existing_namespace(namespace: Obj, user: User, options: Obj, *, is_new: bool) -> None:
    labels = labels_of(namespace)
    subject = f"namespace {user.namespace}"
    # Without --namespace, it is named after the user, and an unrelated namespace may have that name.
    if is_new and not options["namespace"] and labels.get(CREATED_FOR) != user.name:
        raise WindlassError(f"{subject} exists; to give the user a role there, pass --namespace {user.namespace}")
    if MEMBER not in labels:
        risk = f"the pods of {subject} can use any priority, and what Queues guarantee to others"
        click.echo(f"warning: {risk}; to prevent that, give it the label {MEMBER}=true", err=True)


async def grant(client: Client, user: User, level: str | None, undo: AsyncExitStack) -> None:
    """Create what is missing of a user's Queue grant, namespace and binding. `undo` gets the reverse of each step."""
    queue = await client.get(QUEUES, user.queue) if user.queue else {}
    if queue and not {user.namespace, "*"} & set(queue["spec"]["namespaces"]):
        await _set_grant(client, queue, user.namespace, is_granted=True)
        undo.push_async_callback(release_queues, client, user.namespace, user.queue)
    if not await find(client, api.NAMESPACES, user.namespace):
        await client.create(api.NAMESPACES, namespace_for(user, user.namespace, level))
        undo.push_async_callback(client.delete, api.NAMESPACES, user.namespace)
    found = await find(client, api.ROLEBINDINGS, PREFIX + user.name, user.namespace)
    is_bound = found and CREATED_FOR in labels_of(found) and found["roleRef"]["name"] == user.role
    if not is_bound:  # another binding of this name makes the creation fail, and is not overwritten
        await client.create(api.ROLEBINDINGS, binding_for(user), user.namespace)
        undo.push_async_callback(client.delete, api.ROLEBINDINGS, PREFIX + user.name, user.namespace)


async def _set_grant(client: Client, queue: Obj, namespace: str, *, is_granted: bool) -> None:
    """Change a grant and its record in one conditional write."""
    granted = [name for name in queue["spec"]["namespaces"] if name != namespace]
    recorded = [name for name in annotations_of(queue).get(GRANTS, "").split() if name != namespace]
    if is_granted:
        granted.append(namespace)
        recorded.append(namespace)
    annotations = {GRANTS: " ".join(recorded) or None}
    metadata = {"resourceVersion": queue["metadata"]["resourceVersion"], "annotations": annotations}
    await client.patch(QUEUES, queue["metadata"]["name"], {"metadata": metadata, "spec": {"namespaces": granted}})


async def release_queues(client: Client, namespace: str, only: str = "") -> list[str]:
    """Take back the grants that `grant` made for a namespace, and return a line about each."""
    lines = []
    selector = f"metadata.name={only}" if only else ""
    with suppress(NotFoundError):  # the cluster has no Queues
        for queue in (await client.list(QUEUES, field_selector=selector))["items"]:
            if namespace in annotations_of(queue).get(GRANTS, "").split():
                if queue["spec"]["namespaces"] == [namespace]:
                    lines.append(f"Queue {queue['metadata']['name']} keeps the namespace, since it has no other")
                else:
                    await _set_grant(client, queue, namespace, is_granted=False)
                    lines.append(f"namespace {namespace} can no longer use Queue {queue['metadata']['name']}")
    return lines


async def revoke_account_tokens(client: Client, namespace: str) -> None:
    """Give each ServiceAccount a new UID, which is the only way to revoke its tokens."""
    for account in (await client.list(api.SERVICEACCOUNTS, namespace))["items"]:
        kept = {key: account["metadata"].get(key) for key in ("name", "namespace", "labels", "annotations")}
        # A finalizer would keep the account, and so its tokens.
        await client.patch(api.SERVICEACCOUNTS, kept["name"], {"metadata": {"finalizers": None}}, namespace)
        await client.delete(api.SERVICEACCOUNTS, kept["name"], namespace)
        copy = account | {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": kept}
        await client.apply(api.SERVICEACCOUNTS, copy, field_manager="windlass-users")
