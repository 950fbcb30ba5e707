"""Who may read what in the cluster's registry, and which requests it rejects."""

import errno
import json

import pytest

from tests.support.pushed import image_of
from windlass import InvalidError, TooLargeError
from windlass.apis.resources import NAMESPACES, PODS
from windlass.client import HttpRequest
from windlass_images.image import digest_of
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server import blobs, repositories, routes

pytestmark = pytest.mark.asyncio(loop_scope="module")
ABSENT = digest_of(b"absent")
NODE = ("system:node:node1", "system:nodes")


async def request(client, method, path, body=None, **params):
    return await client.transport.request(HttpRequest(method, f"/v2/{path}", list(params.items()), {}, body))


async def status(client, method, path, body=None, **params):
    return (await request(client, method, path, body, **params)).status


async def run_on_node(admin, namespace, image, field="containers"):
    """Create a pod on node1 that has the image in one of its lists of containers, or in its volumes."""
    spec = {"nodeName": "node1", "containers": [{"name": "main", "image": "other:1"}]}
    wanted = {field: [{"name": "wanted", "image": {"reference": image} if field == "volumes" else image}]}
    if field == "ephemeralContainers":
        pod = await admin.create(PODS, {"metadata": {"name": "web"}, "spec": spec}, namespace)
        await admin.update(PODS, {**pod, "spec": pod["spec"] | wanted}, subresource="ephemeralcontainers")
    else:
        await admin.create(PODS, {"metadata": {"name": "web"}, "spec": spec | wanted}, namespace)
    await admin.list(PODS)  # it waits until the server's cache is current


@pytest.mark.parametrize("field", ["containers", "initContainers", "ephemeralContainers", "volumes"])
async def test_a_node_reads_the_image_of_every_kind_of_container(plane, admin, namespace, tmp_path, field):
    image = image_of(tmp_path, field)
    await push_image(admin, namespace, "web", image, tag="1")
    paths = ["manifests/1", f"manifests/{image.digest}", *(f"blobs/{blob.digest}" for blob in image.blobs)]
    node = plane.client(*NODE)
    assert {await status(node, "GET", f"{namespace}/web/{path}") for path in paths} == {403}
    await run_on_node(admin, namespace, f"windlass.internal/{namespace}/web:1", field)
    assert {await status(node, "GET", f"{namespace}/web/{path}") for path in paths} == {200}


async def test_a_pod_gives_only_its_node_access_and_only_to_read_that_repository(plane, admin, namespace, tmp_path):
    image = image_of(tmp_path, "shared")
    for name in ("web", "other"):
        await push_image(admin, namespace, name, image, tag="1")
    await run_on_node(admin, namespace, f"windlass.internal/{namespace}/web:1")
    node, tag = plane.client(*NODE), f"{namespace}/web/manifests/1"
    assert await status(node, "GET", f"{namespace}/other/blobs/{image.blobs[1].digest}") == 403
    assert await status(node, "PUT", tag, image.manifest) == 403
    assert await status(node, "DELETE", tag, force="true") == 403
    for impostor in (plane.client("system:node:node1"), plane.client("node1", "system:nodes")):
        assert await status(impostor, "GET", tag) == 403


async def test_an_image_of_another_namespace_opens_none_of_the_same_name(plane, admin, namespace, tmp_path):
    image = image_of(tmp_path, "own")
    await push_image(admin, namespace, "web", image, tag="1")
    await run_on_node(admin, namespace, "windlass.internal/default/web:1")
    assert await status(plane.client(*NODE), "GET", f"{namespace}/web/blobs/{image.blobs[1].digest}") == 403


async def test_a_node_learns_that_its_pods_image_was_never_pushed(plane, admin, namespace):
    await run_on_node(admin, namespace, f"windlass.internal/{namespace}/web:1")
    assert await status(plane.client(*NODE), "GET", f"{namespace}/web/manifests/1") == 404
    assert await status(plane.client(*NODE), "GET", f"{namespace}/web/blobs/{ABSENT}") == 403


async def test_repositories_and_digests_are_kept_apart(admin, namespace, tmp_path):
    first, second = image_of(tmp_path, "first"), image_of(tmp_path, "second")
    await push_image(admin, namespace, "web", first, tag="1")
    await push_image(admin, namespace, "web", second, tag="2")
    await push_image(admin, namespace, "other", second, tag="3")
    assert await status(admin, "GET", f"{namespace}/other/manifests/{first.digest}") == 404
    assert await status(admin, "DELETE", f"{namespace}/web/manifests/{first.digest}") == 202
    assert json.loads((await request(admin, "GET", f"{namespace}/web/tags/list")).body)["tags"] == ["2"]


async def test_malformed_and_unknown_requests_are_rejected(admin, namespace):
    owner = (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    for method, path, body, params, expected in (
        ("POST", f"{namespace}/web/blobs/uploads/", None, {"mount": "../../pki/ca.key"}, 400),
        ("PUT", f"{namespace}/web/blobs/uploads/{'0' * 32}", None, {}, 400),
        ("DELETE", f"{namespace}/web/blobs/{ABSENT}", None, {}, 405),
        ("DELETE", f"{namespace}/web/manifests/absent", None, {}, 404),
        ("HEAD", f"{namespace}/web/blobs/{ABSENT}", None, {}, 404),
        ("GET", f"_replicas/{owner}/{ABSENT}", None, {}, 404),
        ("POST", f"_replicas/{owner}", b'["../../pki/ca.key"]', {}, 400),
        ("POST", f"_replicas/{owner}", json.dumps([ABSENT]).encode(), {}, 503),
        ("POST", f"_replicas/{owner}", b"[]", {}, 204),
    ):
        assert (path, await status(admin, method, path, body, **params)) == (path, expected)


async def test_a_manifest_needs_a_known_type_and_sha256_digests(admin, namespace, tmp_path):
    image = image_of(tmp_path, "file")
    await push_image(admin, namespace, "web", image)
    manifest = json.loads(image.manifest)
    for changes, message in (
        ({"mediaType": "text/html"}, b"is not supported"),
        ({"config": manifest["config"] | {"digest": f"sha512:{'0' * 128}"}}, b"not sha256"),
    ):
        response = await request(admin, "PUT", f"{namespace}/web/manifests/1", json.dumps(manifest | changes).encode())
        assert (response.status, message in response.body) == (400, True), response.body


async def test_a_record_cannot_name_a_file_outside_the_registry(admin, namespace, tmp_path):
    await push_image(admin, namespace, "web", image_of(tmp_path, "file"))
    record = (await admin.list(PUSHED_IMAGES, namespace))["items"][0]
    record["spec"]["blobs"].append("../../pki/ca.key")
    with pytest.raises(InvalidError, match="must be a sha256 digest"):
        await admin.update(PUSHED_IMAGES, record)


async def test_a_layer_is_not_read_as_a_manifest_and_a_lost_one_is_an_outage(
    plane, admin, namespace, tmp_path, monkeypatch
):
    image = image_of(tmp_path, "layer")
    await push_image(admin, namespace, "web", image)
    await admin.list(PUSHED_IMAGES)
    layer = image.blobs[1]
    monkeypatch.setattr(repositories, "MAX_MANIFEST_BYTES", layer.size - 1)
    assert b"too large" in (await request(admin, "GET", f"{namespace}/web/manifests/{layer.digest}")).body
    owner = (await admin.get(NAMESPACES, namespace))["metadata"]["uid"]
    (plane.root / owner / layer.path.name).unlink()
    assert await status(admin, "GET", f"{namespace}/web/blobs/{layer.digest}") == 503


@pytest.mark.parametrize(
    ("limit", "message"),
    [
        ("repositories.MAX_RECORDS", "tags and digests"),
        ("repositories.MAX_BLOBS", "the image has more than 1 blobs"),
        ("blobs.MAX_FILES", "blobs and uploads"),
    ],
)
async def test_counts_are_limited(admin, namespace, tmp_path, monkeypatch, limit, message):
    await push_image(admin, namespace, "web", image_of(tmp_path, "first"))
    await admin.list(PUSHED_IMAGES)
    monkeypatch.setattr(f"windlass_images.server.{limit}", 1)
    with pytest.raises(TooLargeError, match=message):
        await push_image(admin, namespace, "web", image_of(tmp_path, "second"))


async def test_a_full_disk_is_reported_as_such(admin, namespace, monkeypatch):
    def full(_upload, _data):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(blobs.Upload, "write", full)
    assert b"disk is full" in (await request(admin, "POST", f"{namespace}/web/blobs/uploads/", b"data")).body


async def test_api_servers_are_exempt_from_the_limit_on_requests(plane, admin, monkeypatch):
    monkeypatch.setattr(routes, "MAX_REQUESTS_PER_USER", 0)
    assert (await status(admin, "GET", ""), await status(plane.client("user"), "GET", "")) == (200, 429)
