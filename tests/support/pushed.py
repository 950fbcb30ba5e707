"""Images for the cluster's registry, and API servers that share a store but not a disk."""

import gzip
import json
import shutil
from contextlib import asynccontextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from unittest import mock

from tests.support.saved_images import Saved, entry, layer
from tests.support.waiting import eventually
from windlass.apiserver import composition
from windlass.apiserver.context import Server
from windlass.apiserver.options import ServerOptions
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.client import Client, HttpRequest, InProcessTransport
from windlass.clock import SystemClock
from windlass.config import PluginsConfig
from windlass.plugin.loading.manager import PluginManager
from windlass.serving.api_servers import SERVER_NAME
from windlass.testing.cluster.serving import listening_socket, served
from windlass_images.image import Blob, Image
from windlass_images.server.activation import DIRECTORY

HOST = "127.0.0.1"


def image_of(directory, *layers, claims=None, config=None):
    """Return an image. A layer is a tar, or the name of its only file. `claims` are the layers that its configuration lists."""
    tars = [layer(entry(item, item.encode())) if isinstance(item, str) else item for item in layers]
    described = Saved(claims or tars, config=config or {"Cmd": ["/bin/sh"]})
    blobs = [Blob.stored(gzip.compress(tar, 1, mtime=0), directory) for tar in tars]
    return Image.of(Blob.stored(described.image_config, directory), blobs)


@dataclass
class ControlPlane:
    server: Server
    root: Path

    def client(self, user="admin", *groups):
        groups = ("system:masters",) if user == "admin" else groups
        return Client(InProcessTransport(self.server.app, user=user, groups=groups))

    def files(self):
        return {path.name.replace("-", ":") for path in self.root.glob("*/*")}


@asynccontextmanager
async def control_plane(cluster_dir, name, **config):
    """Yield a ready API server on loopback. All that have the same `cluster_dir` are one cluster."""
    authority = CertificateAuthority(cluster_dir / "pki")
    authority.issue("apiserver", CertificateRequest("kube-apiserver", hosts=(HOST, SERVER_NAME)))
    authority.issue("apiserver-kubelet-client", CertificateRequest("system:apiserver", ("system:masters",)))
    data_dir = cluster_dir / name
    shutil.copytree(authority.directory, data_dir / "pki", dirs_exist_ok=True)
    (data_dir / "used-stores").unlink(missing_ok=True)  # a restart would look for the database in this directory
    section = {"reserve_bytes": 0, **config}
    plugins = PluginManager(PluginsConfig(config={"windlass-images": section}), probes_imports=False)
    plugins.load()
    listener = listening_socket(HOST)
    bind = (f"{HOST}:{listener.getsockname()[1]}",)
    options = ServerOptions(data_dir, "sqlite", bind, workers=2, advertise_address=HOST)
    store = composition._store(replace(options, data_dir=cluster_dir), plugins)
    with (
        mock.patch.object(composition, "_store", return_value=store),
        mock.patch.object(composition, "Lifespan", wraps=composition.Lifespan) as lifespan,
    ):
        app = composition.compose(options, plugins, SystemClock())
    plane = ControlPlane(lifespan.call_args.args[0], data_dir / DIRECTORY)
    plane.server.config = plugins.section("windlass-images")

    async def is_ready():
        return (await plane.client().transport.request(HttpRequest("GET", "/readyz"))).status == 200

    async with served(app, listener, data_dir / "pki"):
        await eventually(is_ready)
        # The first server has created a token key. Each writes its own home file, perhaps at this moment.
        own_files = shutil.ignore_patterns("*backup-home*")
        shutil.copytree(data_dir / "pki", authority.directory, dirs_exist_ok=True, ignore=own_files)
        yield plane


def code_of(response):
    return response.status, json.loads(response.body)["errors"][0]["code"]
