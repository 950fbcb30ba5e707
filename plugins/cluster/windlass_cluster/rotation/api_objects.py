"""The API objects that contain the old keys or would outlive them."""

from collections.abc import Mapping
from contextlib import suppress

from windlass import Resource
from windlass.apimachinery.meta import annotations_of
from windlass.apimachinery.types import Obj, ObjView
from windlass.apis.resources import CERTIFICATESIGNINGREQUESTS, CONFIGMAPS, NODES, SECRETS
from windlass.auth.pki import FRONT_PROXY, authority_hashes
from windlass.auth.service_accounts.keys import KEY_FILE
from windlass.cli.local.output import report
from windlass.client import Client, list_pages
from windlass.errors import NotFoundError
from windlass_auth.authenticators.bootstrap_tokens import NAMESPACE, SECRET_TYPE
from windlass_cluster.joining.bootstrap import INFO_NAME, INFO_NAMESPACE, REPLACED_CAS, cluster_info
from windlass_cluster.rotation.staging import Staging
from windlass_kinds.core.v1.nodes.annotations import JOIN_KEY

TOKEN_SECRETS = "type=kubernetes.io/service-account-token"  # noqa: S105 - a field selector
BOOTSTRAP_SECRETS = f"type={SECRET_TYPE}"
AGGREGATION_SETTINGS = "extension-apiserver-authentication"


async def list_all(client: Client, resource: Resource, namespace: str = "", selector: str = "") -> list[Obj]:
    """Return the objects that match a field selector."""
    return [
        obj async for page in list_pages(client, resource, namespace, field_selector=selector) for obj in page["items"]
    ]


async def update_join_keys(client: Client, node_keys: Mapping[str, str]) -> None:
    """Let each node's new key join again, instead of its old one."""
    for node in await list_all(client, NODES):
        name = node["metadata"]["name"]
        known = annotations_of(node).get(JOIN_KEY)
        if known and known != node_keys.get(name, known):
            await client.patch(NODES, name, {"metadata": {"annotations": {JOIN_KEY: node_keys[name]}}})


async def clean_up(client: Client, staging: Staging, server: str) -> None:
    """Remove what leads from the old keys to the new ones. Call it once no old credential can undo that."""
    for secret in await list_all(client, SECRETS, NAMESPACE, BOOTSTRAP_SECRETS):
        await _delete(client, SECRETS, secret, "bootstrap token")  # the control-plane keys are deleted with it
    for request in filter(is_waiting, await list_all(client, CERTIFICATESIGNINGREQUESTS)):
        await _delete(client, CERTIFICATESIGNINGREQUESTS, request, "approved signing request")
    if (staging.directory / KEY_FILE).exists():
        for secret in await list_all(client, SECRETS, selector=TOKEN_SECRETS):
            with suppress(NotFoundError):  # the manager fills in a new token
                await client.patch(
                    SECRETS, secret["metadata"]["name"], {"data": {"token": None}}, secret["metadata"]["namespace"]
                )
    await _publish_authorities(client, staging)
    await _publish_cluster_info(client, staging, server)


def is_waiting(request: ObjView) -> bool:
    """Return whether a signing request would be signed as soon as the rotation ends."""
    status = request.get("status") or {}
    decisions = {condition["type"] for condition in status.get("conditions") or ()}
    is_built_in = request["spec"]["signerName"].startswith("kubernetes.io/")
    return is_built_in and "Approved" in decisions and "Failed" not in decisions and not status.get("certificate")


async def _delete(client: Client, resource: Resource, obj: Obj, what: str) -> None:
    metadata = obj["metadata"]
    with suppress(NotFoundError):
        # A finalizer would keep the object, and with it the access that it grants.
        await client.patch(
            resource, metadata["name"], {"metadata": {"finalizers": None}}, metadata.get("namespace", "")
        )
        await client.delete(resource, metadata["name"], metadata.get("namespace", ""))
    report(f"deleted the {what} {metadata['name']}")


async def _publish_authorities(client: Client, staging: Staging) -> None:
    """Replace the CAs that aggregated API servers trust. API servers only ever add to them."""
    files = {"client-ca-file": "ca.crt", "requestheader-client-ca-file": f"{FRONT_PROXY}/ca.crt"}
    data = {key: (staging.pki / name).read_text() for key, name in files.items()}
    with suppress(NotFoundError):
        await client.patch(CONFIGMAPS, AGGREGATION_SETTINGS, {"data": data}, NAMESPACE)


async def _publish_cluster_info(client: Client, staging: Staging, server: str) -> None:
    """Publish the new CA and the hashes of earlier ones, by which a node that missed this recognizes its cluster."""
    try:
        known = (await client.get(CONFIGMAPS, INFO_NAME, INFO_NAMESPACE)).get("data") or {}
    except NotFoundError:
        return  # no machine has ever joined
    replaced = {*known.get(REPLACED_CAS, "").split(), *authority_hashes((staging.previous / "ca.crt").read_bytes())}
    data = cluster_info(server, staging.authority)["data"] | {REPLACED_CAS: " ".join(sorted(replaced))}
    await client.patch(CONFIGMAPS, INFO_NAME, {"data": data}, INFO_NAMESPACE)
