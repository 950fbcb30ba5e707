"""`windlass storage add NAME cluster://`: starts the FileStore, and gives the class a Bucket."""

from base64 import b64decode
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from windlass import AlreadyExistsError, NotFoundError, Obj, WindlassError
from windlass.aio import within
from windlass.apis.resources import NODES, SECRETS
from windlass.client import Client
from windlass.clock import Clock, SystemClock
from windlass.objects import is_being_deleted
from windlass.plugin.interfaces.storage_provider import ProvidedBucket, StorageRequest
from windlass_garage.manifests import is_selected
from windlass_garage.names import BUCKETS, COPIES, PLUGIN, STORE, STORES, SYSTEM
from windlass_images.public import push_dockerfile

OWN_OPTIONS = ("image", "directory", "nodes")
REGISTRY = "windlass.internal"
PUSH_IMAGE = f"run `windlass images push IMAGE garage:2 -n {SYSTEM}`. Then pass `-o image={REGISTRY}/{SYSTEM}/garage:2`"
MOUNT_OPTIONS = {"timeout": "5s"}
"""A mount that waits for a server on a dead machine then tries another one."""


class ClusterStorage:
    """A `StorageProvider`."""

    def __init__(self, client: Client, clock: Clock | None = None) -> None:
        self._client = client
        self._clock = clock or SystemClock()

    async def provide(self, request: StorageRequest) -> ProvidedBucket:
        """Return the class's bucket, once it works."""
        await self._apply_store(request)
        name = _bucket_of(request.name)
        with suppress(AlreadyExistsError):
            await self._client.create(BUCKETS, {"metadata": {"name": name}}, SYSTEM)
        try:
            bucket = await within(self._clock, request.timeout_seconds, self._wait_until_ready(name, request.report))
        except TimeoutError:
            raise WindlassError(
                f"the replicated files are not ready after {request.timeout_seconds:g} s; `windlass why -A` shows the "
                "cause, and the same command continues"
            ) from None
        secret = await self._client.get(SECRETS, bucket["status"]["secretName"], SYSTEM)
        values = {key: b64decode(value).decode() for key, value in secret["data"].items()}
        given = {key: value for key, value in request.options.items() if key not in OWN_OPTIONS}
        return ProvidedBucket(
            name=values["BUCKET_NAME"],
            endpoint=values["AWS_ENDPOINT_URL"],
            access_key_id=values["AWS_ACCESS_KEY_ID"],
            secret_access_key=values["AWS_SECRET_ACCESS_KEY"],
            options={"region": values["AWS_REGION"], **MOUNT_OPTIONS, **given},
        )

    async def release(self, name: str) -> None:
        """Revoke a class's key."""
        with suppress(NotFoundError):
            await self._client.delete(BUCKETS, _bucket_of(name), SYSTEM)

    async def _apply_store(self, request: StorageRequest) -> None:
        try:
            stores = (await self._client.list(STORES))["items"]
        except NotFoundError:
            raise WindlassError(f"the cluster lacks {PLUGIN}; install it with `plugins install --cluster`") from None
        spec = (stores[0]["spec"] if stores else {}) | _spec_of(request)
        nodes = [node for node in (await self._client.list(NODES))["items"] if is_selected(node, spec)]
        if len(nodes) < COPIES:
            raise WindlassError(f"three copies need {COPIES} nodes, and the cluster has {len(nodes)} for them")
        if "image" not in spec:
            spec["image"] = await self._build_image(request.report)
        if not stores:
            await self._client.create(STORES, {"metadata": {"name": STORE}, "spec": spec})
        elif spec != stores[0]["spec"]:
            replacement = [{"op": "replace", "path": "/spec", "value": spec}]
            await self._client.patch(STORES, STORE, replacement, patch_type="application/json-patch+json")

    async def _build_image(self, report: Callable[[str], None]) -> str:
        report("building Garage's image with Docker")
        directory = Path(__file__).with_name("image")
        try:
            return await push_dockerfile(self._client, SYSTEM, "garage", directory)
        except WindlassError as error:
            raise WindlassError(f"{error}\nOr build {directory} elsewhere, and {PUSH_IMAGE}") from error

    async def _wait_until_ready(self, name: str, report: Callable[[str], None]) -> Obj:
        report("waiting for Garage")
        while True:
            status = (await self._client.get(STORES, STORE)).get("status", {})
            bucket = await self._client.get(BUCKETS, name, SYSTEM)
            if is_being_deleted(bucket):
                raise WindlassError(f"Bucket {SYSTEM}/{name} is still being deleted; run the command again")
            if bucket.get("status", {}).get("isReady") and status.get("readyServers", 0) >= COPIES - 1:
                return bucket
            await self._clock.sleep(0.5)


def _bucket_of(class_name: str) -> str:
    return f"storage-{class_name}"


def _spec_of(request: StorageRequest) -> Obj:
    spec: Obj = {key: request.options[key] for key in ("image", "directory") if key in request.options}
    image = spec.get("image", "")
    if image.startswith(f"{REGISTRY}/") and not image.startswith(f"{REGISTRY}/{SYSTEM}/"):
        raise WindlassError(f"--option image: Garage's pods cannot pull from another namespace, so {PUSH_IMAGE}")
    if "nodes" in request.options:
        pairs = [text.partition("=") for text in request.options["nodes"].split(",") if text]
        if not all(separator for _, separator, _ in pairs):
            raise WindlassError("--option nodes: expected labels, such as nodes=disk=large")
        spec["nodeSelector"] = {key: value for key, _, value in pairs}
    return spec
