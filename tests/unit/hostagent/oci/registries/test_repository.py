"""Names, manifests, retries and verification in the registry client."""

import asyncio
import json
import re
from dataclasses import replace
from datetime import timedelta
from email.utils import format_datetime

import pytest
from aiohttp import web

from tests.support.registries import INDEX, MANIFEST, FakeRegistry, descriptor, error, sha256
from tests.support.saved_images import ARCHITECTURE, Saved, entry, layer
from windlass import RuntimeDriverError
from windlass.testing.ports import free_port
from windlass_oci.registries import settings
from windlass_oci.registries.errors import RegistryError
from windlass_oci.registries.reference import Reference

DIGEST = f"sha256:{'a' * 64}"


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("nginx", Reference("docker.io", "library/nginx", "latest")),
        ("index.docker.io/team/app:v1.2", Reference("docker.io", "team/app", "v1.2")),
        ("localhost/app", Reference("localhost", "app", "latest")),
        ("Registry:5000/a/b/c", Reference("registry:5000", "a/b/c", "latest")),
        (f"[::1]:5000/app@{DIGEST}", Reference("[::1]:5000", "app", "", DIGEST)),
        (f"r.example/app:1@{DIGEST}", Reference("r.example", "app", "1", DIGEST)),
    ],
)
def test_references(image, expected):
    assert Reference.parse(image) == expected


@pytest.mark.parametrize(
    "image", ["", "App", "r.example/../a", "a:1?b", "a@sha256:1", "r:99999/a", "u@r.example/a", "a\n"]
)
def test_invalid_references(image):
    with pytest.raises(RuntimeDriverError) as raised:
        Reference.parse(image)
    assert raised.value.reason == "InvalidImageName"


def index(registry, *entries):
    manifests = [descriptor(registry.content[name], MANIFEST, **more) for name, more in entries]
    return {"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests}


def on(architecture, **more):
    return {"platform": {"os": "linux", "architecture": architecture, **more}}


async def test_an_index_gives_this_platform(registry, fetch, image):
    registry.push(Saved([layer(entry("other"))]), "other")
    registry.push(replace(image, architecture="s390x"), "cross-built", pack=bytes)
    attestation = {"annotations": {"vnd.docker.reference.type": "attestation-manifest"}}
    others = [on("s390x"), on(ARCHITECTURE, os="windows"), on(ARCHITECTURE, variant="v9"), attestation, {}]
    inner = index(registry, *(("other", one) for one in others), ("cross-built", on(ARCHITECTURE)))
    registry.put(inner, "inner")
    digest = registry.put(index(registry, ("inner", {})), "outer")
    for version in (":inner", ":outer", f":ignored@{digest}"):
        assert await fetch(registry, version=version) == image.layers
    assert INDEX in registry.requests[0].headers["Accept"]


async def test_another_platform_is_named(registry, fetch, image):
    registry.push(replace(image, architecture="s390x"), "single", pack=bytes)
    registry.put(index(registry, ("single", on("s390x"))), "index")
    assert await fetch(registry, version=":single") == image.layers
    with pytest.raises(RegistryError, match=f"platform linux/{ARCHITECTURE}; it has linux/s390x$"):
        await fetch(registry, version=":index")


async def test_keys_match_in_any_case(registry, fetch, image):
    registry.put(re.sub(rb'"\w+":', lambda key: key[0].upper(), registry.content["1"]), "upper")
    listed = json.dumps(index(registry, ("upper", on(ARCHITECTURE))))
    registry.put(re.sub(r'"\w+":', lambda key: key[0].title(), listed).encode(), "1")
    assert await fetch(registry) == image.layers


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"schemaVersion": 1}, "schema 1"),
        ({"config": {"mediaType": "application/vnd.cncf.helm.config.v1+json"}}, "artifact of type .*helm"),
        ({"config": {"digest": DIGEST, "size": 1 << 30}}, "configuration exceeds the limit"),
        ({"config": {}}, "manifest is invalid: it has no 'digest'"),
        ({"layers": [{"digest": "../../other", "size": 1}]}, "invalid digest"),
        ({"layers": [{"digest": DIGEST, "size": "1"}]}, r"`layers\[0\].size` must be an integer"),
        ({"layers": [{"mediaType": "tar+encrypted"}]}, "encrypted layers"),
        ({"layers": [{}] * 200}, "200 layers"),
        ({"layers": []}, "configuration is invalid"),
        ({"manifests": []}, "it has none"),
        ({"padding": "x" * (5 << 20)}, "manifest exceeds the limit"),
    ],
)
async def test_an_unusable_manifest_is_explained(registry, fetch, change, message):
    registry.put(json.loads(registry.content["1"]) | change, "1")
    with pytest.raises(RegistryError, match=message):
        await fetch(registry)


async def test_a_web_page_is_no_manifest(registry, fetch):
    registry.put(b"<html>Sign in to the guest network</html>", "1")
    with pytest.raises(RegistryError, match="manifest is invalid"):
        await fetch(registry)


async def test_a_manifest_must_match_its_digest(registry, fetch):
    registry.content[DIGEST] = manifest = registry.content["1"]
    with pytest.raises(RegistryError, match=f"manifest {DIGEST} is corrupt.* received {sha256(manifest)}"):
        await fetch(registry, version=f"@{DIGEST}")
    registry.intercept = lambda _: web.Response(body=manifest, headers={"Docker-Content-Digest": DIGEST})
    with pytest.raises(RegistryError, match="digest mismatch"):
        await fetch(registry)


@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda data: b"x" + data[1:], "digest mismatch"),
        (lambda data: data[:10], "received 10 of"),
        (lambda data: data + b"x", "exceeds its size"),
    ],
)
async def test_a_corrupt_blob_is_rejected(registry, fetch, damage, message):
    registry.content[registry.layer] = damage(registry.content[registry.layer])
    with pytest.raises(RegistryError, match=f"blob {registry.layer} is corrupt: .*{message}"):
        await fetch(registry)


async def test_retries_wait_as_long_as_the_server_says(registry, fetch, clock, image):
    date = format_datetime(clock.now() + timedelta(seconds=50), usegmt=True)
    failures = [error(429, Retry_After="7"), error(503), error(429, Retry_After=date), error(429, Retry_After="soon")]
    registry.intercept = lambda _: failures.pop(0) if failures else None
    assert await fetch(registry) == image.layers
    assert clock.waits == [7, 2, pytest.approx(30, abs=20), 8]


@pytest.mark.parametrize(
    ("status", "headers", "waits", "message"),
    [
        (429, {}, [1, 2, 4, 8], "429 Too Many Requests: over  \\[2J the limit$"),
        (429, {"Retry_After": "21600"}, [], "retry after 21600 s$"),
        (429, {"RateLimit_Remaining": "0;w=21600"}, [], "429 Too Many Requests"),
        (404, {}, [], "404 Not Found: over"),
        (307, {"Location": "/again"}, [], "redirected more than 10 times"),
        (307, {"Location": "file:///a"}, [], "sent an invalid URL"),
        (307, {"Location": "http://[a"}, [], "sent an invalid URL"),
    ],
)
async def test_retries_end(registry, fetch, clock, *, status, headers, waits, message):
    registry.intercept = lambda _: error(status, "over \x1b[2J the limit", **headers)
    with pytest.raises(RegistryError, match=message):
        await fetch(registry)
    assert clock.waits == waits


async def test_a_download_resumes_for_as_long_as_it_advances(registry, fetch, image):
    async def cut(request):
        if not request.path.endswith(registry.layer):
            return None
        response = await registry.send_part(request, 2000)
        response.force_close()
        return response

    registry.intercept = cut
    assert await fetch(registry) == image.layers
    ranges = [request.headers.get("Range") for request in registry.requests_for(registry.layer)]
    assert ranges == [None, *(f"bytes={start}-" for start in range(2000, len(image.layers[0]), 2000))]


async def test_a_stalled_download_restarts_if_the_server_has_no_ranges(registry, fetch, image):
    async def stall(request):
        if "Range" in request.headers:
            return web.Response(body=image.layers[0])
        if request.path.endswith(registry.layer):
            await registry.send_part(request, 2000)
            await asyncio.Future()
        return None

    registry.intercept = stall
    assert await fetch(registry, stall_seconds=0.3) == image.layers


async def test_an_unreachable_registry_fails_at_once(fetch, clock):
    host = f"127.0.0.1:{free_port()}"
    with pytest.raises(RegistryError, match=f"^cannot connect to {host}: Connection refused$"):
        await fetch(FakeRegistry(host))
    assert clock.waits == []


async def test_tls_problems_name_the_setting(start_registry, fetch, certificates, tmp_path):
    secure, plain = await start_registry(tls=True), await start_registry()
    with pytest.raises(RegistryError, match=r"not trusted: unable to get local issuer.*registries\.ca_files"):
        await fetch(secure, ca_files={})
    with pytest.raises(RegistryError, match=r"cannot load the CA file .*: No such file"):
        await fetch(secure, ca_files={secure.host: tmp_path / "missing"})
    with pytest.raises(RegistryError, match=r"TLS handshake .*registries\.plain_http"):
        await fetch(plain, plain_http=[], ca_files={plain.host: certificates[0]})


async def test_only_a_registry_on_this_machine_may_lack_tls(registry, fetch, image, monkeypatch):
    assert await fetch(registry, plain_http=[]) == image.layers
    monkeypatch.setattr("windlass_oci.registries.repository.is_loopback", lambda _: False)
    with pytest.raises(RegistryError, match="TLS handshake"):
        await fetch(registry, plain_http=[])


async def copy(reader, writer):
    while data := await reader.read(1 << 16):
        writer.write(data)
    writer.close()


@pytest.mark.parametrize(("scheme", "tls"), [("socks5", True), ("socks5h", False)])
async def test_requests_go_through_a_socks_proxy(start_registry, fetch, image, monkeypatch, scheme, tls):
    monkeypatch.setattr(settings, "is_loopback", lambda _: False)
    registry = await start_registry(tls=tls)
    logins = []

    async def tunnel(reader, writer):
        await reader.read(100)
        writer.write(b"\x05\x02")
        logins.append(await reader.read(100))
        if not logins[-1].endswith(b"s@cret"):
            writer.write(b"\x01\x01")
            writer.close()
            return
        writer.write(b"\x01\x00")
        port = int.from_bytes((await reader.read(100))[-2:])
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"\x05\x00\x00\x01" + bytes(6))
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))

    async with await asyncio.start_server(tunnel, "127.0.0.1", 0) as server:
        address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        proxies = {registry.scheme: f"{scheme}://me:s%40cret@{address}"}
        assert await fetch(registry, proxies=proxies, no_proxy=[registry.host]) == image.layers
        assert not logins
        assert await fetch(registry, proxies=proxies) == image.layers
        assert logins
        with pytest.raises(RegistryError, match=f"^the proxy did not connect to {registry.host}: .*authentication"):
            await fetch(registry, proxies={registry.scheme: f"{scheme}://me:wrong@{address}"})
        if tls:
            with pytest.raises(RegistryError, match="is not trusted"):
                await fetch(registry, proxies=proxies, ca_files={})
    with pytest.raises(RegistryError, match=f"^cannot connect to the proxy {address}: Connection refused$"):
        await fetch(registry, proxies=proxies)
    with pytest.raises(RegistryError, match=r"the proxy's URL or the server's name is invalid$"):
        await fetch(registry, proxies={registry.scheme: f"{scheme}://me:s/cret@{address}"})
    with pytest.raises(RegistryError, match="must start with http://"):
        await fetch(registry, proxies={registry.scheme: f"socks4://{address}"})


async def test_requests_go_through_the_proxy(start_registry, fetch, image, monkeypatch):
    monkeypatch.setattr(settings, "is_loopback", lambda _: False)
    registry, heads = await start_registry(tls=True), []

    async def tunnel(reader, writer):
        heads.append(await reader.readuntil(b"\r\n\r\n"))
        if b"Proxy-Authorization: Basic bWU6c2VjcmV0" not in heads[-1]:
            writer.write(b"HTTP/1.1 407 No\r\nContent-Length: 0\r\n\r\n")
            writer.close()
            return
        far_reader, far_writer = await asyncio.open_connection(*registry.host.split(":"))
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))

    async with await asyncio.start_server(tunnel, "127.0.0.1", 0) as server:
        address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        assert await fetch(registry, proxies={"https": f"http://me:secret@{address}"}) == image.layers
        assert heads[0].startswith(f"CONNECT {registry.host} ".encode())
        with pytest.raises(RegistryError, match=f"^the proxy did not connect to {registry.host}: 407 [A-Za-z ]+$"):
            await fetch(registry, proxies={"https": f"http://me:wrong@{address}"})
    with pytest.raises(RegistryError, match=f"^cannot connect to the proxy {address}: Connection refused$"):
        await fetch(registry, proxies={"https": f"http://me:secret@{address}"})
