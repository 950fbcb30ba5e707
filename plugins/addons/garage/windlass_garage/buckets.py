"""The operator of Buckets. Garage has the keys, so nothing that a tenant can edit decides about access."""

import hashlib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from windlass import NotFoundError, Obj
from windlass.apis.resources import NAMESPACES, SECRETS
from windlass.client import Client
from windlass.objects import is_condition_true, parse_quantity
from windlass.operators import Handling, Operator, TemporaryError
from windlass_garage.admin import Admin, GarageError, bracketed, find_admins
from windlass_garage.names import BUCKETS, REGION, S3_PORT, STORE, STORES

RETRY_SECONDS = 3
NO_STORE = "the cluster has no FileStore"


def _store_state(store: Obj) -> object:
    status = store.get("status", {})
    return status.get("address"), bool(status.get("fullNodes"))


operator = Operator("garage-buckets", BUCKETS, owns=[SECRETS])
operator.watch(STORES, relevant=_store_state)


@operator.reconcile
async def follow_store(it: Handling[Obj]) -> None:
    """Create the bucket and its key. While a node is short of space, keep the bucket from growing."""
    client = it.context.client
    status = it.obj.get("status", {})
    store = await _find_store(client)
    if store is None:
        it.status.update(isReady=False, message=NO_STORE, applied=None)
        return
    quota = quota_of(it.obj, store)
    applied = f"{store['metadata']['uid']}/{quota}"
    if status.get("applied") == applied and await _has_secret(it):
        return
    name = await _bucket_name(client, it.obj)
    async with _any_server(it) as admin:
        bucket = await _find_bucket(admin, name) or await admin.call("CreateBucket", {"globalAlias": name})
        await admin.call("UpdateBucket", {"quotas": {"maxSize": quota}}, id=bucket["id"])
        key = await _ensure_key(admin, it.obj)
        grant = {"bucketId": bucket["id"], "accessKeyId": key["accessKeyId"]}
        await admin.call("AllowBucketKey", grant | {"permissions": {"read": True, "write": True, "owner": False}})
    secret = await it.own(SECRETS, _secret(it.obj, name, store["status"]["address"], key))
    it.status.update(bucketName=name, secretName=secret["metadata"]["name"], applied=applied)
    it.status.update(isReady=True, message=None)


@operator.on_delete
async def revoke(it: Handling[Obj]) -> None:
    """Delete the key, and the bucket if it is empty."""
    client = it.context.client
    if await _find_store(client) is None:
        return
    name = await _bucket_name(client, it.obj)
    async with _any_server(it) as admin:
        for key_id in await _key_ids(admin, it.obj):
            await admin.call("DeleteKey", {}, id=key_id)
        bucket = await _find_bucket(admin, name)
        if bucket and not await _delete_if_empty(admin, bucket):
            message = f"bucket {name} keeps its objects; a new Bucket of this name gets them"
            it.context.recorder.event(it.obj, "Normal", "ObjectsKept", message)


def quota_of(bucket: Obj, store: Obj) -> int | None:
    """Return the most bytes that a bucket may have. Above its quota, objects can still be deleted or shrink."""
    if store.get("status", {}).get("fullNodes"):
        return 0
    size = bucket.get("spec", {}).get("size")
    return int(parse_quantity(size)) if size else None


async def _find_store(client: Client) -> Obj | None:
    try:
        return await client.get(STORES, STORE)
    except NotFoundError:
        return None


async def _has_secret(it: Handling[Obj]) -> bool:
    try:
        await it.context.client.get(SECRETS, it.obj["status"]["secretName"], it.obj["metadata"]["namespace"])
    except NotFoundError:
        return False
    return True


async def _bucket_name(client: Client, bucket: Obj) -> str:
    """Return the name in the S3 API. A new namespace with the same name does not get the former one's objects."""
    name = bucket["metadata"]["name"]
    namespace = await client.get(NAMESPACES, bucket["metadata"]["namespace"])
    digest = hashlib.sha256(f"{namespace['metadata']['uid']}/{name}".encode()).hexdigest()
    return f"b-{name.replace('.', '-')[:28]}-{digest[:32]}"


@asynccontextmanager
async def _any_server(it: Handling[Obj]) -> AsyncIterator[Admin]:
    try:
        admins = await find_admins(it.context.client)
        ready = [admin for admin in admins if is_condition_true(admin.pod["status"].get("conditions"), "Ready")]
        if not ready:
            raise GarageError("no server of the FileStore is ready")  # noqa: TRY301 - it is reported like the others
        yield ready[0]
    except (GarageError, NotFoundError) as error:
        it.status["message"] = str(error)
        raise TemporaryError(str(error), delay_seconds=RETRY_SECONDS) from error


async def _find_bucket(admin: Admin, name: str) -> Obj | None:
    try:
        return dict(await admin.call("GetBucketInfo", globalAlias=name))
    except GarageError as error:
        if error.code != "NoSuchBucket":
            raise
        return None


async def _delete_if_empty(admin: Admin, bucket: Obj) -> bool:
    try:
        await admin.call("DeleteBucket", {}, id=bucket["id"])
    except GarageError as error:
        if error.code != "BucketNotEmpty":
            raise
        return False
    return True


async def _key_ids(admin: Admin, bucket: Obj) -> list[str]:
    """Return a Bucket's keys. A call that has timed out may have left a second one."""
    return sorted(key["id"] for key in await admin.call("ListKeys") if key["name"] == bucket["metadata"]["uid"])


async def _ensure_key(admin: Admin, bucket: Obj) -> Obj:
    ids = await _key_ids(admin, bucket)
    if ids:
        return dict(await admin.call("GetKeyInfo", id=ids[0], showSecretKey="true"))
    return dict(await admin.call("CreateKey", {"name": bucket["metadata"]["uid"]}))


def _secret(bucket: Obj, name: str, address: str, key: Obj) -> Obj:
    values = {
        "AWS_ACCESS_KEY_ID": key["accessKeyId"],
        "AWS_SECRET_ACCESS_KEY": key["secretAccessKey"],
        "AWS_ENDPOINT_URL": f"http://{bracketed(address)}:{S3_PORT}",
        "AWS_REGION": REGION,
        "BUCKET_NAME": name,
    }
    return {"kind": "Secret", "metadata": {"name": f"{bucket['metadata']['name']}-bucket"}, "stringData": values}
