"""Image registries on loopback: one in this process whose responses a test can replace, and Debian's docker-registry."""

import asyncio
import base64
import gzip
import json
import ssl
import subprocess
from contextlib import asynccontextmanager, closing, contextmanager
from dataclasses import dataclass, field
from http.client import HTTPSConnection
from pathlib import Path

from aiohttp import web

from tests.support.saved_images import digest
from tests.support.waiting import is_listening, wait_until
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.clock import SystemClock
from windlass.testing.ports import free_port

USER, PASSWORD = "ann", "secret"
BASIC = f"Basic {base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}"
HTPASSWD = "ann:$2b$05$C3KQewf/11nIAJpwo95G/eeMPJ8B.e0jo00FisrLShW8KzJ8HTTE.\n"
MANIFEST, INDEX = "application/vnd.oci.image.manifest.v1+json", "application/vnd.oci.image.index.v1+json"
CONFIG, LAYER = "application/vnd.oci.image.config.v1+json", "application/vnd.oci.image.layer.v1.tar+gzip"


def sha256(data):
    return f"sha256:{digest(data)}"


def descriptor(data, media_type, **more):
    return {"mediaType": media_type, "digest": sha256(data), "size": len(data), **more}


def manifest_of(config, layers):
    found = {"config": descriptor(config, CONFIG), "layers": [descriptor(blob, LAYER) for blob in layers]}
    return json.dumps({"schemaVersion": 2, "mediaType": MANIFEST, **found}).encode()


def packed(tar):
    return gzip.compress(tar, 1, mtime=0)


def issue_certificate(folder, host="127.0.0.1", names=()):
    """Return the files of a new CA, and of a server's certificate and key."""
    authority = CertificateAuthority(folder)
    request = CertificateRequest("registry", hosts=[host, *names])
    return authority.certificate_path, *authority.issue("server", request)


def error(status, message="", **headers):
    body = {"errors": [{"code": "UNKNOWN", "message": message}]} if message else {}
    return web.json_response(body, status=status, headers={k.replace("_", "-"): v for k, v in headers.items()})


class ImpatientClock(SystemClock):
    """Records each wait instead of waiting."""

    def __init__(self):
        self.waits = []

    async def sleep(self, seconds):
        self.waits.append(seconds)


@dataclass
class FakeRegistry:
    """Serves the same tags in every repository. `intercept(request)` may return a response instead, or None."""

    host: str = ""
    scheme: str = "http"
    content: dict = field(default_factory=dict)
    requests: list = field(default_factory=list)
    intercept: object = None

    @property
    def url(self):
        return f"{self.scheme}://{self.host}"

    def push(self, image, tag="1", pack=packed):
        """Store a `Saved` image. Return its manifest's digest, and those of its layers."""
        layers = [pack(tar) for tar in image.layers]
        self.content |= {sha256(blob): blob for blob in (image.image_config, *layers)}
        return self.put(manifest_of(image.image_config, layers), tag), [sha256(blob) for blob in layers]

    def put(self, manifest, tag):
        data = manifest if isinstance(manifest, bytes) else json.dumps(manifest).encode()
        self.content |= {tag: data, sha256(data): data}
        return sha256(data)

    def requests_for(self, name):
        return [request for request in self.requests if request.path.endswith(name)]

    def serve(self, request):
        data = self.content.get(request.path.rpartition("/")[2])
        if data is None:
            return error(404, "manifest unknown")
        if "Range" in request.headers:
            return web.Response(status=206, body=data[request.http_range])
        return web.Response(body=data, headers={"Docker-Content-Digest": sha256(data)})

    def serve_with_type(self, request):
        """An `intercept` for Docker and containerd, which need a manifest's media type."""
        response = self.serve(request)
        response.content_type = MANIFEST
        return response

    async def send_part(self, request, size):
        """Start the usual response, but send only `size` bytes of it."""
        whole = self.serve(request)
        response = web.StreamResponse(status=whole.status, headers={"Content-Length": str(len(whole.body))})
        await response.prepare(request)
        await response.write(whole.body[:size])
        return response

    async def handle(self, request):
        self.requests.append(request)
        response = self.intercept(request) if self.intercept else None
        response = await response if asyncio.iscoroutine(response) else response
        return self.serve(request) if response is None else response


@asynccontextmanager
async def fake_registry(certificate=None, key=None):
    registry, context = FakeRegistry(), None
    if certificate:
        registry.scheme, context = "https", ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(certificate, key)
    runner = web.ServerRunner(web.Server(registry.handle, handler_cancellation=True), shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context).start()
        registry.host = f"127.0.0.1:{runner.addresses[0][1]}"
        yield registry
    finally:
        await runner.cleanup()


@dataclass(frozen=True)
class DockerRegistry:
    """Debian's registry, with TLS and the password of `USER`."""

    host: str
    ca_file: Path

    def push(self, repository, tag, config, layers):
        """Upload an image's configuration and its compressed layers."""
        for blob in (config, *layers):
            location = self._send("POST", f"/v2/{repository}/blobs/uploads/")
            self._send("PUT", f"{location}&digest={sha256(blob)}", blob)
        self._send("PUT", f"/v2/{repository}/manifests/{tag}", manifest_of(config, layers), MANIFEST)
        return f"{self.host}/{repository}:{tag}"

    def _send(self, method, path, body=b"", media_type="application/octet-stream"):
        with closing(HTTPSConnection(self.host, context=ssl.create_default_context(cafile=self.ca_file))) as connection:
            connection.request(method, path, body, {"Authorization": BASIC, "Content-Type": media_type})
            response = connection.getresponse()
            assert response.status in (201, 202), response.read()
            return response.headers["Location"]

    @property
    def pull_secret(self):
        login = json.dumps({"auths": {self.host: {"username": USER, "password": PASSWORD}}})
        kind = {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/dockerconfigjson"}
        return {**kind, "metadata": {"name": "login"}, "stringData": {".dockerconfigjson": login}}


@contextmanager
def docker_registry(folder, *, needs_password=True, address="127.0.0.1", port=None, names=()):
    """`names` are further hosts for its certificate."""
    folder.mkdir(parents=True, exist_ok=True)
    ca_file, certificate, key = issue_certificate(folder, address, names)
    port = port or free_port()
    (folder / "htpasswd").write_text(HTPASSWD)
    config = {
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": str(folder / "storage")}},
        "auth": {"htpasswd": {"realm": "test", "path": str(folder / "htpasswd")}} if needs_password else {},
        "http": {
            "addr": f"{address}:{port}",
            "relativeurls": True,
            "tls": {"certificate": str(certificate), "key": str(key)},
        },
    }
    (folder / "config.yml").write_text(json.dumps(config))
    command = ["docker-registry", "serve", folder / "config.yml"]
    with (folder / "log").open("wb") as log, subprocess.Popen(command, stdout=log, stderr=log) as process:
        try:
            wait_until(lambda: is_listening(port, address), details=(folder / "log").read_text)
            yield DockerRegistry(f"{address}:{port}", ca_file)
        finally:
            process.kill()
