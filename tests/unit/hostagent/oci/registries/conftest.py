import io
from contextlib import AsyncExitStack

import pytest

from tests.support.registries import ImpatientClock, fake_registry, issue_certificate
from tests.support.saved_images import Saved, entry, layer
from windlass_oci.registries.reference import Reference
from windlass_oci.registries.repository import Download, Repository
from windlass_oci.registries.settings import RegistrySettings
from windlass_oci.registries.transport import Network


@pytest.fixture(scope="session")
def certificates(tmp_path_factory):
    return issue_certificate(tmp_path_factory.mktemp("registry-pki"))


@pytest.fixture(autouse=True)
def no_system_cas(monkeypatch):
    """Loading them would take most of each test's time."""
    monkeypatch.setenv("SSL_CERT_FILE", "/dev/null")


@pytest.fixture
def image():
    return Saved([layer(entry("file", bytes(range(256)) * 64))])


@pytest.fixture
async def start_registry(certificates, image):
    """Start a registry that has `image` under the tag 1, with its one layer uncompressed."""

    async def start(*, tls=False):
        registry = await stack.enter_async_context(fake_registry(*(certificates[1:] if tls else ())))
        _, (registry.layer,) = registry.push(image, pack=bytes)
        return registry

    async with AsyncExitStack() as stack:
        yield start


@pytest.fixture
async def registry(start_registry):
    return await start_registry()


@pytest.fixture
def clock():
    return ImpatientClock()


@pytest.fixture
def fetch(clock, certificates):
    """Return the layers of `team/app` in a registry."""

    async def fetch(registry, auth=None, *, version=":1", stall_seconds=60, **settings):
        trust = {"ca_files": {registry.host: certificates[0]}} if registry.scheme == "https" else {}
        plain = {"plain_http": [registry.host]} if registry.scheme == "http" else {}
        network = Network(RegistrySettings(**{**trust, **plain, **settings}), clock, stall_seconds)
        reference = Reference.parse(f"{registry.host}/team/app{version}")
        (endpoint,) = network.settings.endpoints(reference.registry)
        async with Repository.opened(network, endpoint, reference, auth) as repository:
            downloads = [Download(blob, io.BytesIO()) for blob in (await repository.resolve()).manifest.layers]
            for download in downloads:
                await repository.download(download)
        return [download.file.getvalue() for download in downloads]

    return fetch
