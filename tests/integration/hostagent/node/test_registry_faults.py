"""A registry that refuses, breaks off, lies and falls silent."""

import gzip
import hashlib
import io
import json
import platform
import tarfile
import threading
import time
from base64 import b64encode
from collections import defaultdict
from http.server import ThreadingHTTPServer

import pytest

from tests.support.threaded_servers import QuietHandler
from windlass.testing.dockerd import busybox_layer

pytestmark = [
    pytest.mark.docker,
    pytest.mark.root,
    pytest.mark.kubectl,
    pytest.mark.busybox,
    pytest.mark.xdist_group("node-faults"),
]

MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
CONFIG = "application/vnd.docker.container.image.v1+json"
LAYER = "application/vnd.docker.image.rootfs.diff.tar.gzip"
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}
USER = "Basic " + b64encode(b"user:secret").decode()
FIRST_BACK_OFF_SECONDS = 10.0
ONE_PULL_SECONDS = 5.0


def digest(data):
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def marker(name):
    """A layer that no other image has: Docker fetches nothing that it has already."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as tar:
        info = tarfile.TarInfo(f"marker-{name}")
        info.size = 4096
        tar.addfile(info, io.BytesIO(hashlib.sha512(name.encode()).digest() * 64))
    return out.getvalue()


class Registry(ThreadingHTTPServer):
    """The pulling half of the distribution API on loopback. What an image is called says what goes wrong with it."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.base = busybox_layer()
        self.blobs, self.manifests = {}, {}
        self.asked = defaultdict(list)
        self.released = threading.Event()
        self.healed = set()
        self.private = False
        self._thread = threading.Thread(target=self.serve_forever)
        self._thread.start()

    def image(self, name):
        """Make an image of busybox and a layer of its own; return its name for a pod."""
        layers = [self.base, marker(name)]
        packed = [gzip.compress(layer, 1, mtime=0) for layer in layers]
        config = json.dumps({
            "architecture": ARCHITECTURES.get(platform.machine(), platform.machine()), "os": "linux",
            "config": {"Cmd": ["sh"]}, "rootfs": {"type": "layers", "diff_ids": [digest(layer) for layer in layers]},
        }).encode()  # fmt: skip
        self.blobs |= {digest(blob): blob for blob in (*packed, config)}
        self.manifests[name] = json.dumps({
            "schemaVersion": 2, "mediaType": MANIFEST,
            "config": {"mediaType": CONFIG, "size": len(config), "digest": digest(config)},
            "layers": [{"mediaType": LAYER, "size": len(blob), "digest": digest(blob)} for blob in packed],
        }).encode()  # fmt: skip
        return f"127.0.0.1:{self.server_port}/{name}:1"

    def own_layer(self, name):
        return json.loads(self.manifests[name])["layers"][-1]["digest"]

    def note(self, name):
        """Note a pull, which may ask more than once."""
        now, asked = time.monotonic(), self.asked[name]
        if not asked or now - asked[-1] > ONE_PULL_SECONDS:
            asked.append(now)

    def close(self):
        """Let go of what stands still, and wait for every connection's thread."""
        self.released.set()
        self.shutdown()
        self._thread.join()
        self.server_close()


class Handler(QuietHandler):
    """One request on a connection of its own, so that none outlives what it was for."""

    def answer(self, code, body=b"", **headers):
        self.send_response(code)
        for name, value in {"Content-Length": str(len(body)), **headers}.items():
            self.send_header(name.replace("_", "-"), value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_HEAD(self):
        self.do_GET()

    def do_GET(self):
        _, _, name, what, reference = [*self.path.split("/"), "", "", ""][:5]
        fault = "" if name in self.server.healed else name
        if self.server.private and self.headers.get("Authorization") != USER:
            self.answer(401, b"{}", WWW_Authenticate='Basic realm="registry"')
        elif not name:
            self.answer(200, b"{}", Docker_Distribution_Api_Version="registry/2.0")
        elif what == "manifests":
            self.manifest(name, fault)
        else:
            self.blob(name, fault, reference)

    def manifest(self, name, fault):
        self.server.note(name)
        if fault == "error":
            self.answer(500, b'{"errors": [{"code": "UNKNOWN", "message": "out of order"}]}')
        elif name not in self.server.manifests:
            self.answer(404, b'{"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]}')
        else:
            body = self.server.manifests[name]
            self.answer(200, body, Content_Type=MANIFEST, Docker_Content_Digest=digest(body))

    def blob(self, name, fault, reference):
        body = self.server.blobs[reference]
        if reference != self.server.own_layer(name):
            fault = ""
        if fault == "mismatch":
            body = gzip.compress(marker("another"), 1, mtime=0)
        if fault not in ("truncated", "stalled"):
            self.answer(200, body)
            return
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[: len(body) // 2])
        self.wfile.flush()
        if fault == "stalled":
            self.server.released.wait()


@pytest.fixture
def registry():
    server = Registry()
    yield server
    server.close()


def waiting(machine, name):
    return (machine.main(name).get("state") or {}).get("waiting") or {}


def backing_off(machine, name):
    """Return why the next pull waits, None while none does: a moment later it may have begun."""
    found = waiting(machine, name)
    return found["message"] if found.get("reason") == "ImagePullBackOff" else None


def create(machine, name, image, policy="Always", **spec):
    main = {"name": "main", "image": image, "imagePullPolicy": policy, "command": ["sleep", "1000"]}
    machine.create(name, main, terminationGracePeriodSeconds=0, **spec)


FAULTS = {
    "error": "received unexpected HTTP status: 500",
    "missing": "manifest unknown",
    "truncated": "expected HTTP 206",  # Docker asks for the rest, and gets half of the whole again
    "mismatch": "filesystem layer verification failed",
}


@pytest.mark.long
def test_a_faulty_registry_costs_only_those_who_want_its_images(machine, registry):
    """Each pod says what is wrong with its image, backs off and tries again; all others pull meanwhile."""
    images = {name: registry.image(name) for name in ("stalled", *FAULTS, "good")}
    del registry.manifests["missing"]
    create(machine, "stalled", images["stalled"])
    machine.wait(lambda: registry.asked["stalled"])
    for name in FAULTS:
        create(machine, name, images[name])
    create(machine, "good", images["good"])
    machine.wait(lambda: machine.is_ready("good"))
    for name, problem in FAULTS.items():
        assert problem in machine.wait(lambda name=name: backing_off(machine, name))
        assert len(machine.containers(name)) == 1, "only the sandbox: what was not verified is never run"
    assert waiting(machine, "stalled")["reason"] == "ContainerCreating"

    registry.healed |= {"error", "mismatch"}
    machine.wait(lambda: machine.is_ready("error") and machine.is_ready("mismatch"))
    machine.wait(lambda: len(registry.asked["missing"]) > 1)
    first, second, *_ = registry.asked["missing"]
    assert second - first >= FIRST_BACK_OFF_SECONDS
    registry.released.set()
    machine.wait(lambda: waiting(machine, "stalled").get("reason") in ("ErrImagePull", "ImagePullBackOff"))
    machine.kubectl("delete", "pod", "--all", "--timeout=60s")


def test_a_private_image_is_pulled_with_the_pods_secret_only(machine, registry):
    registry.private = True
    image = registry.image("private")
    server = f"127.0.0.1:{registry.server_port}"
    login = ["--docker-username=user", "--docker-password=secret", f"--docker-server={server}"]
    machine.kubectl("create", "secret", "docker-registry", "login", *login)
    create(machine, "stranger", image)
    create(machine, "known", image, imagePullSecrets=[{"name": "login"}])
    machine.wait(lambda: machine.is_ready("known"))
    assert "no basic auth credentials" in machine.wait(lambda: backing_off(machine, "stranger"))

    by_digest = f"{image}@{digest(registry.manifests['private'])}"
    create(machine, "known-by-digest", by_digest, imagePullSecrets=[{"name": "login"}])
    create(machine, "by-digest", by_digest)
    create(machine, "from-cache", image, policy="IfNotPresent")
    machine.wait(lambda: machine.is_ready("known-by-digest"))
    for name, reason in (("by-digest", "no basic auth credentials"), ("from-cache", "a Secret that this pod lacks")):
        machine.wait(lambda name=name, reason=reason: reason in waiting(machine, name).get("message", ""))
    machine.kubectl("delete", "pod", "--all", "--timeout=60s")
    machine.kubectl("delete", "secret/login")
