"""What OCI 1.1 allows besides plain images: artifacts, indexes, referrers, pages and ranges."""

import json
import re
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

import pytest

from tests.support.pushed import code_of, image_of
from windlass.apis.resources import PODS
from windlass.client import HttpRequest
from windlass.testing.clock import FakeClock
from windlass_images.image import MANIFEST_TYPE, canonical_json, digest_of
from windlass_images.pulling import PushedRepository
from windlass_images.pushing import push_image
from windlass_images.references import PUSHED_IMAGES
from windlass_images.server import repositories, routes
from windlass_images.server.maintenance import Maintenance
from windlass_oci.pulls import RegistryError

pytestmark = pytest.mark.asyncio(loop_scope="module")
INDEX_TYPE = "application/vnd.oci.image.index.v1+json"
EMPTY_TYPE = "application/vnd.oci.empty.v1+json"
LAYER_TYPE = "application/vnd.oci.image.layer.v1.tar"


def descriptor(data, media_type=MANIFEST_TYPE, **fields):
    return {"mediaType": media_type, "digest": digest_of(data), "size": len(data), **fields}


class Repository:
    def __init__(self, client, namespace, name="web"):
        self.client, self.namespace, self.path = client, namespace, f"/v2/{namespace}/{name}"

    async def call(self, method, path, body=None, headers=None, **params):
        request = HttpRequest(method, f"{self.path}/{path}", list(params.items()), headers or {}, body)
        return await self.client.transport.request(request)

    async def blob(self, data, media_type, **fields):
        assert (await self.call("POST", "blobs/uploads/", data, digest=digest_of(data))).status == 201
        return descriptor(data, media_type, **fields)

    async def put(self, tag="", media_type=MANIFEST_TYPE, **fields):
        """Push a manifest, check that it is returned unchanged, and return its descriptor."""
        data = canonical_json({"schemaVersion": 2, "mediaType": media_type, **fields})
        pushed = await self.call("PUT", f"manifests/{tag or digest_of(data)}", data)
        assert pushed.status == 201, pushed.body
        assert pushed.headers.get("oci-subject") == fields.get("subject", {}).get("digest")
        pulled = await self.call("GET", f"manifests/{tag or digest_of(data)}", headers={"Accept-Encoding": "gzip"})
        assert (pulled.body == data, pulled.headers["content-type"]) == (True, media_type)
        return descriptor(data, media_type)

    async def artifact(self, kind, tag="", **fields):
        return await self.put(tag, artifactType=kind, config=await self.blob(b"{}", EMPTY_TYPE), **fields)

    async def pages(self, path, key, **params):
        response = await self.call("GET", path, **params)
        page = [json.loads(response.body)[key]]
        if "link" not in response.headers:
            return page
        url = urlsplit(re.fullmatch(r'<(.*)>; rel="next"', response.headers["link"])[1])
        return page + await self.pages(url.path.removeprefix(f"{self.path}/"), key, **dict(parse_qsl(url.query)))

    async def records(self):
        return [item["spec"] for item in (await self.client.list(PUSHED_IMAGES, self.namespace))["items"]]

    async def resolve(self, tag):
        repository = PushedRepository(self.client.transport, self.namespace, "web")
        return await repository.resolve(await repository.manifest(tag))


@pytest.fixture
def web(admin, namespace):
    return Repository(admin, namespace)


async def test_a_node_finds_the_image_in_a_nested_index_with_attestations(web, tmp_path):
    image = image_of(tmp_path, "attested")
    await push_image(web.client, web.namespace, "web", image)
    subject = descriptor(image.manifest)
    statement = await web.blob(b'{"predicate": {}}', "application/vnd.in-toto+json")
    attestation = await web.artifact("application/vnd.docker.attestation", layers=[statement], subject=subject)
    unknown = attestation | {"platform": {"os": "unknown", "architecture": "unknown"}}
    marked = attestation | {"annotations": {"vnd.docker.reference.type": "attestation-manifest"}}
    inner = await web.put(media_type=INDEX_TYPE, manifests=[unknown, marked, subject])
    await web.put("1", INDEX_TYPE, manifests=[inner])
    assert (await web.resolve("1")).configuration == image.blobs[0].path.read_bytes()
    (tagged,) = (spec for spec in await web.records() if spec.get("tag"))
    assert {statement["digest"], image.blobs[1].digest} < set(tagged["blobs"])


async def test_other_content_is_stored_and_a_node_rejects_it(web):
    layers = [await web.blob(b"zstd", f"{LAYER_TYPE}+zstd"), await web.blob(b"", "text/plain")]
    await web.artifact("application/x-model", "model", layers=layers * 100)
    await web.artifact("application/x-note", "bare", annotations={"note": "x" * ((4 << 20) - 400)})
    await web.put("chart", config=await web.blob(b"chart", "application/x-chart"), layers=[])
    await web.put("cache", INDEX_TYPE, manifests=layers)
    await web.put("empty", INDEX_TYPE, manifests=[])
    await web.put("null", INDEX_TYPE, manifests=None)
    for tag, message in (
        ("model", "not a container image, but an artifact of type application/x-model"),
        ("chart", "not a container image, but an artifact of type application/x-chart"),
        ("cache", "not a container image, but an index of other content"),
        ("empty", "it has none"),
    ):
        with pytest.raises(RegistryError, match=message):
            await web.resolve(tag)
    (cache,) = (spec for spec in await web.records() if spec.get("tag") == "cache")
    assert set(cache["blobs"]) == {cache["digest"], *(layer["digest"] for layer in layers)}


async def test_external_layers_are_kept_only_if_they_were_uploaded(web):
    uploaded = await web.blob(b"uploaded", LAYER_TYPE, urls=["https://example.com/uploaded"])
    absent = [
        descriptor(b"foreign", LAYER_TYPE, urls=["https://example.com/foreign"]),
        descriptor(b"licensed", "application/vnd.oci.image.layer.nondistributable.v1.tar"),
    ]
    manifest = await web.artifact("application/x-base", layers=[*absent, uploaded])
    assert set((await web.records())[0]["blobs"]) == {manifest["digest"], digest_of(b"{}"), uploaded["digest"]}


async def test_the_manifests_of_an_index_are_limited(web, monkeypatch):
    child = await web.artifact("application/x-child")
    monkeypatch.setattr(repositories, "MAX_INDEXED_BYTES", child["size"] - 1)
    assert code_of(await web.call("PUT", "manifests/1", canonical_json({"manifests": [child]}))) == (
        413,
        "SIZE_INVALID",
    )


async def test_referrers_are_listed_filtered_and_paged(web, plane, monkeypatch):
    subject = descriptor(b"not pushed yet")
    path = f"referrers/{subject['digest']}"
    empty = await web.call("GET", path)
    assert (empty.headers["content-type"], json.loads(empty.body)["manifests"]) == (INDEX_TYPE, [])
    assert "oci-filters-applied" not in empty.headers
    signature = await web.artifact("a/sig+json", "tagged", subject=subject, annotations={"by": "me"})
    signature |= {"artifactType": "a/sig+json", "annotations": {"by": "me"}}
    by_config = await web.put(config=await web.blob(b"sbom", "a/sbom"), subject=subject) | {"artifactType": "a/sbom"}
    index = await web.put(media_type=INDEX_TYPE, manifests=[], subject=subject)
    await web.artifact("a/sbom", subject=descriptor(b"another image"))
    await Repository(web.client, web.namespace, "other").artifact("a/sbom", subject=subject)
    expected = sorted([signature, by_config, index], key=lambda entry: entry["digest"])
    assert await web.pages(path, "manifests") == [expected]
    filtered = await web.call("GET", path, artifactType="a/sig+json")
    assert json.loads(filtered.body)["manifests"] == [signature]
    assert filtered.headers["oci-filters-applied"] == "artifactType"
    assert (await Repository(plane.client("stranger"), web.namespace).call("GET", path)).status == 403
    monkeypatch.setattr(routes, "MAX_MANIFEST_BYTES", 0)
    assert await web.pages(path, "manifests") == [[entry] for entry in expected]
    await web.call("DELETE", f"manifests/{signature['digest']}")
    assert await web.pages(path, "manifests", artifactType="a/sig+json") == [[]]


async def test_the_fallback_tag_is_not_the_image(web):
    image = await web.artifact("a/image")
    tag = image["digest"].replace(":", "-")
    assert code_of(await web.call("GET", f"manifests/{tag}")) == (404, "MANIFEST_UNKNOWN")
    await web.put(tag, INDEX_TYPE, manifests=[])
    assert (await web.call("DELETE", f"manifests/{tag}")).status == 202
    assert [spec["digest"] for spec in await web.records()] == [image["digest"]]


async def test_referrers_stay_as_long_as_their_subject(web, plane):
    async def collect(*days):
        for day in days:
            clock = FakeClock(datetime.now(UTC) + timedelta(days=day))
            await Maintenance(replace(plane.server, clock=clock), plane.root).collect()
        return {spec["digest"] for spec in await web.records()}

    platform, unused = await web.artifact("a/platform"), await web.artifact("a/unused")
    index = await web.put("1", INDEX_TYPE, manifests=[platform])
    tag = index["digest"].replace(":", "-")
    sbom = await web.artifact("a/sbom", subject=platform)
    kept = [index, sbom, await web.artifact("a/signature", subject=sbom)]
    kept += [await web.artifact("a/cosign", f"{tag}.sig"), await web.put(tag, INDEX_TYPE, manifests=[])]
    await web.artifact("a/signature", subject=unused)
    await Repository(web.client, web.namespace, "other").artifact("a/elsewhere", subject=index)
    spec = {"containers": [{"name": "main", "image": f"windlass.internal/{web.namespace}/web:{tag}"}]}
    await web.client.create(PODS, {"metadata": {"name": "web"}, "spec": spec}, web.namespace)
    assert await collect(0, 2) == {entry["digest"] for entry in kept}
    await web.client.delete(PODS, "web", web.namespace)
    assert await collect(2, 4) == {entry["digest"] for entry in kept}
    await web.client.raw("DELETE", f"/v2/{web.namespace}/web/manifests/1")
    assert await collect(4, 6) == set()


async def test_tags_are_paged(web):
    for tag in ("b", "a", "C", "10", "9"):
        await web.artifact("a/any", tag)
    assert await web.pages("tags/list", "tags", n="2") == [["10", "9"], ["C", "a"], ["b"]]
    assert await web.pages("tags/list", "tags", n="5") == [["10", "9", "C", "a", "b"]]
    assert await web.pages("tags/list", "tags", last="B") == [["C", "a", "b"]]
    assert await web.pages("tags/list", "tags", n="0") == [[]]


@pytest.mark.parametrize(
    ("wanted", "status", "content_range", "body"),
    [
        ("bytes=2-4", 206, "bytes 2-4/10", b"234"),
        ("bytes=0-0", 206, "bytes 0-0/10", b"0"),
        ("bytes=7-", 206, "bytes 7-9/10", b"789"),
        ("bytes=8-99", 206, "bytes 8-9/10", b"89"),
        ("bytes=-2", 206, "bytes 8-9/10", b"89"),
        ("bytes=-99", 206, "bytes 0-9/10", b"0123456789"),
        ("bytes=0-1,4-5", 200, None, b"0123456789"),
        ("bytes=10-", 416, "bytes */10", None),
        ("bytes=5-2", 416, "bytes */10", None),
    ],
)
async def test_a_range_of_a_blob_is_returned(admin, wanted, status, content_range, body):
    web = Repository(admin, "default")
    blob = await web.blob(b"0123456789", LAYER_TYPE)
    response = await web.call("GET", f"blobs/{blob['digest']}", headers={"Range": wanted})
    assert (response.status, response.headers.get("content-range")) == (status, content_range)
    assert int(response.headers["content-length"]) == len(response.body)
    assert response.body == body if body else code_of(response) == (416, "SIZE_INVALID")


async def test_errors_have_the_codes_of_the_protocol(web):
    sha512 = f"sha512:{'0' * 128}"
    about_sha512 = canonical_json({"manifests": [], "subject": {"digest": sha512}})
    for method, path, body, params, expected in (
        ("GET", "referrers/latest", None, {}, (400, "DIGEST_INVALID")),
        ("GET", "manifests/sha256:wrong", None, {}, (400, "DIGEST_INVALID")),
        ("GET", f"blobs/{sha512}", None, {}, (400, "DIGEST_INVALID")),
        ("POST", "blobs/uploads/", None, {"digest-algorithm": "sha512"}, (400, "DIGEST_INVALID")),
        ("GET", "manifests/.invalid", None, {}, (404, "NAME_INVALID")),
        ("GET", "tags/list", None, {"n": "-1"}, (400, "UNSUPPORTED")),
        ("PUT", "manifests/1", about_sha512, {}, (400, "MANIFEST_INVALID")),
        ("PUT", "manifests/1", b'{"schemaVersion": 1, "manifests": []}', {}, (400, "MANIFEST_INVALID")),
    ):
        assert (path, code_of(await web.call(method, path, body, **params))) == (path, expected)
