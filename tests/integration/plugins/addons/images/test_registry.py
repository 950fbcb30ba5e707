"""The cluster's registry on one API server: the protocol, its limits and who may use it."""

import asyncio
import json
import random
from collections import Counter
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from tests.support.pushed import code_of, image_of
from tests.support.saved_images import entry, layer
from tests.support.waiting import eventually
from windlass import ApiError, ConfigError, ConflictError, ForbiddenError, NotFoundError, Resource, TooLargeError
from windlass.apis.resources import NAMESPACES, NODES, PODS
from windlass.client import HttpRequest
from windlass_images.image import canonical_json, digest_of
from windlass_images.pulling import PushedRepository
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server import routes
from windlass_images.server.maintenance import Maintenance

pytestmark = pytest.mark.asyncio(loop_scope="module")
ROLEBINDINGS = Resource("rbac.authorization.k8s.io", "v1", "rolebindings")


def noise(size, seed=0):
    return layer(entry("noise", random.Random(seed).randbytes(size)))


async def call(client, method, path, body=None, headers=None, **params):
    return await client.transport.request(HttpRequest(method, path, list(params.items()), headers or {}, body))


async def member(plane, namespace, role):
    user = f"{role}-of-{namespace}"
    subjects = [{"kind": "User", "name": user}]
    binding = {"metadata": {"name": user}, "roleRef": {"kind": "ClusterRole", "name": role}, "subjects": subjects}
    await plane.client().create(ROLEBINDINGS, binding, namespace)
    client = plane.client(user)

    async def may_list():
        return (await call(client, "GET", f"/v2/{namespace}/web/tags/list")).status == 200

    await eventually(may_list)
    return client


async def create_pod(client, namespace, name, image, **metadata):
    spec = {"nodeName": "node1", "containers": [{"name": "main", "image": image}]}
    await client.create(PODS, {"metadata": {"name": name, **metadata}, "spec": spec}, namespace)


async def test_only_missing_blobs_are_sent(admin, namespace, tmp_path):
    base = noise(2_500_000)
    first, second = image_of(tmp_path, base, "v1"), image_of(tmp_path, base, "v2")
    pushed = await push_image(admin, namespace, "web", first, tag="1")
    assert pushed.reference == f"windlass.internal/{namespace}/web@{first.digest}"
    assert pushed.sent_bytes == len(first.manifest) + sum(blob.size for blob in first.blobs)
    assert (await push_image(admin, namespace, "team/worker", second)).sent_bytes < 2000
    stored = await call(admin, "GET", f"/v2/{namespace}/team/worker/blobs/{first.blobs[1].digest}")
    assert stored.body == first.blobs[1].path.read_bytes()


async def test_a_tag_moves_and_its_former_digest_stays(admin, namespace, tmp_path):
    old, new = image_of(tmp_path, "old"), image_of(tmp_path, "new")
    await asyncio.gather(*(push_image(admin, namespace, "web", old, tag="1") for _ in range(3)))
    await push_image(admin, namespace, "web", new, tag="1")
    repository = PushedRepository(admin.transport, namespace, "web")
    assert (await repository.manifest("1")).data == new.manifest
    assert (await repository.manifest(old.digest)).data == old.manifest
    assert json.loads((await call(admin, "GET", f"/v2/{namespace}/web/tags/list")).body)["tags"] == ["1"]


async def test_an_index_keeps_its_platforms(admin, namespace, tmp_path):
    image = image_of(tmp_path, "platform")
    await push_image(admin, namespace, "web", image)
    index = canonical_json({"schemaVersion": 2, "manifests": [{"digest": image.digest, "size": len(image.manifest)}]})
    assert (await call(admin, "PUT", f"/v2/{namespace}/web/manifests/all", index)).status == 201
    assert (await call(admin, "DELETE", f"/v2/{namespace}/web/manifests/{image.digest}")).status == 202
    repository = PushedRepository(admin.transport, namespace, "web")
    content = await repository.resolve(await repository.manifest("all"))
    assert [blob.digest for blob in content.layers] == [image.blobs[1].digest]


async def test_an_upload_is_ordered_and_verified(plane, admin, namespace):
    location = (await call(admin, "POST", f"/v2/{namespace}/web/blobs/uploads/")).headers["location"]
    assert (await call(admin, "PATCH", location, b"abc", {"Content-Range": "0-2"})).headers["range"] == "0-2"
    assert (await call(admin, "PATCH", location, b"abc", {"Content-Range": "0-2"})).status == 416
    assert (await call(admin, "GET", location)).headers["range"] == "0-2"
    assert code_of(await call(admin, "PUT", location, b"d", digest=digest_of(b"other"))) == (400, "DIGEST_INVALID")
    assert code_of(await call(admin, "GET", location)) == (404, "BLOB_UPLOAD_UNKNOWN")
    assert not {digest_of(b"other"), digest_of(b"abcd")} & plane.files()


async def test_invalid_manifests_are_rejected(admin, namespace, tmp_path):
    image, absent = image_of(tmp_path, "present"), image_of(tmp_path, "absent")
    await push_image(admin, namespace, "web", image)
    wrong_size = image.manifest.replace(b'"size":', b'"size":1')
    for version, body, expected in (
        ("1", b"[", (400, "MANIFEST_INVALID")),
        ("1", b"{}", (400, "MANIFEST_INVALID")),
        ("1", b"null", (400, "MANIFEST_INVALID")),
        ("1", image.manifest.replace(b"sha256:", b"../"), (400, "MANIFEST_INVALID")),
        ("1", wrong_size, (400, "MANIFEST_INVALID")),
        ("1", absent.manifest, (400, "MANIFEST_BLOB_UNKNOWN")),
        ("1", b" " * ((4 << 20) + 1), (413, "SIZE_INVALID")),
        (absent.digest, image.manifest, (400, "DIGEST_INVALID")),
        ("-", image.manifest, (400, "NAME_INVALID")),
    ):
        assert code_of(await call(admin, "PUT", f"/v2/{namespace}/web/manifests/{version}", body)) == expected
    assert len((await admin.list(PUSHED_IMAGES, namespace))["items"]) == 1


async def test_a_push_needs_a_valid_name_and_a_namespace(admin, tmp_path):
    image = image_of(tmp_path, "file")
    with pytest.raises(ConfigError, match="not a valid image name"):
        await push_image(admin, "default", "Web", image)
    with pytest.raises(NotFoundError, match='namespaces "later" not found'):
        await push_image(admin, "later", "web", image)
    await push_image(admin, "later", "web", image, create_namespace=True)


async def test_sizes_are_limited(plane, admin, namespace, tmp_path):
    with pytest.raises(TooLargeError, match="a layer exceeds `max_image_bytes`"):
        await push_image(admin, namespace, "web", image_of(tmp_path, noise(4_500_000)))
    with pytest.raises(TooLargeError, match=r"the image has \d+ bytes"):
        await push_image(admin, namespace, "web", image_of(tmp_path, noise(2_200_000, 1), noise(2_200_000, 2)))
    with pytest.raises(TooLargeError, match="`max_namespace_bytes`"):
        await push_image(admin, namespace, "web", image_of(tmp_path, noise(2_200_000, 3)))
    owner = (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    assert not list((plane.root / owner).glob("upload-*"))


async def test_the_reserve_stays_free(admin, namespace, tmp_path, monkeypatch):
    monkeypatch.setattr("shutil.disk_usage", lambda _path: type("Usage", (), {"free": 10_000}))
    with pytest.raises(ApiError, match="10000 bytes of free disk space"):
        await push_image(admin, namespace, "web", image_of(tmp_path, noise(20_000)))


async def test_access_follows_the_namespace(plane, admin, namespace, tmp_path):
    secret = image_of(tmp_path, "secret")
    blob = secret.blobs[1].digest
    await push_image(await member(plane, namespace, "edit"), namespace, "web", secret, tag="1")
    other = (await admin.create(NAMESPACES, {"metadata": {"name": "other"}}))["metadata"]["name"]
    tenant, viewer = await member(plane, other, "admin"), await member(plane, namespace, "view")
    for client in (tenant, viewer):
        for method, path in (("GET", "manifests/1"), ("GET", f"blobs/{blob}"), ("DELETE", "manifests/1")):
            assert code_of(await call(client, method, f"/v2/{namespace}/web/{path}")) == (403, "DENIED")
        with pytest.raises(ForbiddenError, match='cannot create resource "pushedimages/content"'):
            await push_image(client, namespace, "web", secret)
    assert (await call(tenant, "GET", f"/v2/other/web/blobs/{blob}")).status == 404
    mount = {"mount": blob, "from": f"{namespace}/web"}
    assert (await call(tenant, "POST", "/v2/other/web/blobs/uploads/", **mount)).status == 202
    assert (await call(admin, "POST", f"/v2/{namespace}/api/blobs/uploads/", **mount)).status == 201
    assert code_of(await call(tenant, "PUT", "/v2/other/web/manifests/1", secret.manifest))[0] == 400
    owner = (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    assert (await call(tenant, "GET", f"/v2/_replicas/{owner}/{blob}")).status == 403
    assert (await call(plane.client(""), "GET", "/v2/")).status == 401


async def test_a_node_reads_only_what_its_pods_need(plane, admin, namespace, tmp_path):
    needed, unneeded = image_of(tmp_path, "needed"), image_of(tmp_path, "unneeded")
    await push_image(admin, namespace, "web", needed, tag="1")
    await push_image(admin, namespace, "web", unneeded, tag="2")
    await admin.create(NODES, {"metadata": {"name": "node1"}})
    await admin.create(NODES, {"metadata": {"name": "node2"}})
    mirror = {"annotations": {"kubernetes.io/config.mirror": "hash"}}
    await create_pod(admin, namespace, "mirror", f"windlass.internal/{namespace}/web:2", **mirror)
    await create_pod(admin, "default", "elsewhere", f"windlass.internal/{namespace}/web:2")
    await create_pod(admin, namespace, "web", f"windlass.internal/{namespace}/web:1")
    await admin.list(PODS)

    async def statuses(node, tag, image):
        client = plane.client(f"system:node:{node}", "system:nodes")
        paths = (f"manifests/{tag}", f"manifests/{image.digest}", f"blobs/{image.blobs[1].digest}")
        return {(await call(client, "GET", f"/v2/{namespace}/web/{path}")).status for path in paths}

    assert await statuses("node1", "1", needed) == {200}
    assert await statuses("node1", "2", unneeded) == {403}
    assert await statuses("node2", "1", needed) == {403}
    with pytest.raises(ForbiddenError):
        await push_image(plane.client("system:node:node1", "system:nodes"), namespace, "web", needed, tag="1")


async def test_deleting_spares_what_is_in_use(admin, namespace, tmp_path):
    image = image_of(tmp_path, "file")
    for tag in ("1", "2", "3"):
        await push_image(admin, namespace, "web", image, tag=tag)
    await create_pod(admin, namespace, "web", f"windlass.internal/{namespace}/web:1")

    async def delete(version, **params):
        await admin.raw("DELETE", f"/v2/{namespace}/web/manifests/{version}", params=params)
        return sorted(item["spec"].get("tag", "") for item in (await admin.list(PUSHED_IMAGES, namespace))["items"])

    assert await delete("3") == ["", "1", "2"]
    assert await delete("2") == ["", "1"]
    for version in ("1", image.digest):
        with pytest.raises(ConflictError, match="--force"):
            await delete(version)
    assert await delete("1", force="true") == []
    assert code_of(await call(admin, "GET", f"/v2/{namespace}/web/manifests/1")) == (404, "MANIFEST_UNKNOWN")


async def test_stalled_uploads_hold_no_seat_and_are_limited(plane, namespace, monkeypatch):
    client, stalled, resumed = await member(plane, namespace, "edit"), [], asyncio.Event()
    path = f"/v2/{namespace}/web/blobs/uploads/"

    async def stall(req):
        stalled.append(req.connection.ticket)
        await resumed.wait()
        yield b"late"

    monkeypatch.setattr(routes, "_body", stall)
    async with asyncio.TaskGroup() as group:
        uploads = [group.create_task(call(client, "POST", path)) for _ in range(routes.MAX_REQUESTS_PER_USER)]
        await eventually(lambda: len(stalled) == len(uploads))
        assert not any(ticket.has_seat for ticket in stalled)
        assert code_of(await call(client, "POST", path)) == (429, "TOOMANYREQUESTS")
        assert (await client.list(PODS, namespace))["items"] == []
        resumed.set()
    assert {upload.result().status for upload in uploads} == {202}


async def test_only_the_registry_authorizes_itself(plane):
    stranger = plane.client("stranger")
    assert (await call(stranger, "GET", "/v2/")).status == 200
    for path in ("/v2x", "/metrics", "/api/v1/secrets"):
        assert (await call(stranger, "GET", path)).status == 403


async def test_a_push_costs_the_same_in_a_fuller_namespace(plane, admin, namespace, tmp_path, monkeypatch):
    owner = (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    operations = Counter()
    monkeypatch.setattr(Maintenance, "_needed_blobs", AsyncMock(side_effect=OSError))  # it runs in the background

    def count(target, name, applies):
        original = getattr(target, name)

        def counted(*arguments, **options):
            operations[name] += applies(arguments)
            return original(*arguments, **options)

        monkeypatch.setattr(target, name, counted)

    async def cost_of_push(content):
        image, path = image_of(tmp_path, content), f"/v2/{namespace}/web/manifests"
        await call(admin, "HEAD", f"{path}/absent")  # it reads the earlier pushes from the cache
        operations.clear()
        assert (await call(admin, "HEAD", f"{path}/{image.digest}")).status == 404
        await push_image(admin, namespace, "web", image, tag=content)
        return +operations

    for name in ("stat", "glob", "iterdir"):
        count(Path, name, lambda arguments: owner in arguments[0].parts)
    for reader in (type(plane.server.reader), type(admin)):
        count(reader, "list", lambda arguments: "pushedimages" in str(arguments[1]) and namespace in arguments)
    await cost_of_push("first")
    before = await cost_of_push("second")
    for number in range(10):
        await push_image(admin, namespace, "web", image_of(tmp_path, f"other-{number}"), tag=str(number))
        await call(admin, "POST", f"/v2/{namespace}/web/blobs/uploads/", b"unfinished")
    assert await cost_of_push("last") == before
    assert set(before) == {"stat"}
