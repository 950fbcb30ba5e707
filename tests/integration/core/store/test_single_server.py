"""One ZooKeeper server that starts from a snapshot with the trees of release 0.1.0."""

import asyncio
import io
import ssl
from contextlib import asynccontextmanager

import pytest
from kazoo.protocol.serialization import Delete, GetData, SetData

from tests.support import stored
from tests.support.api_server import serving
from tests.support.waiting import eventually
from windlass.auth.pki import CertificateAuthority, CertificateRequest
from windlass.errors import BackupError, StoreUnavailableError, UnusableStoreError
from windlass.store.backup.transfer import back_up, restore
from windlass.store.interface import Change
from windlass.store.memory import MemoryStore
from windlass.store.zookeeper import ZooKeeperStore
from windlass.store.zookeeper.connection import Connection
from windlass.store.zookeeper.layout import Paths
from windlass.store.zookeeper.settings import ZooKeeperSettings
from windlass.testing.clock import FakeClock
from windlass.testing.zookeeper import Ensemble

pytestmark = pytest.mark.zookeeper
PATIENT = ZooKeeperSettings(session_timeout_seconds=60, commit_timeout_seconds=60, read_timeout_seconds=60)
SETTINGS = "[plugins.config.windlass-stores.zookeeper]\nsession_timeout_seconds = 60\nread_timeout_seconds = 60\n"


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    ensemble = Ensemble(tmp_path_factory.mktemp("zk"), 1)
    (snapshot,) = (stored.RELEASE / "zookeeper").iterdir()
    stored.unpack(snapshot, ensemble.servers[0].directory / "data/version-2" / snapshot.stem)
    ensemble.start()
    yield ensemble.hosts
    ensemble.stop()


@pytest.fixture
def config(tmp_path):
    (tmp_path / "windlass.toml").write_text(SETTINGS)
    return tmp_path / "windlass.toml"


@asynccontextmanager
async def opened(address, credentials=stored.CREDENTIALS):
    store = ZooKeeperStore(address, credentials, settings=PATIENT)
    await store.start()
    try:
        yield store
    finally:
        await store.close()


async def send(hosts, request, credentials=stored.CREDENTIALS):
    connection = Connection(hosts, credentials, PATIENT)
    await connection.open()
    try:
        return await connection.call(request)
    finally:
        await connection.close()


@pytest.mark.parametrize("root", ["/windlass", "/restored"])
async def test_a_tree_of_the_release_opens_whole(hosts, root, tmp_path, config):
    async with opened(hosts + root) as store:
        items, newest, replayed = (await store.list("")).items, await store.barrier(), {}
        async for item in store.watch(0):
            if isinstance(item, Change):
                replayed[item.key] = item.value
            if item.revision >= newest:
                break
    assert stored.fingerprints(items) == stored.recorded(root)
    assert [one.key for one in items if replayed[one.key] != one.value] == []
    async with serving(tmp_path, f"zookeeper://{stored.CREDENTIALS}@{hosts}{root}", config) as server:
        await stored.check_served(server, items)


async def test_a_newer_format_is_rejected(hosts):
    async with opened(f"{hosts}/newer"):
        assert (await send(hosts, GetData("/newer/objects", None)))[0] == b'{"offset":0,"version":1}'
    await send(hosts, SetData("/newer/objects", b'{"version":2}', -1))
    with pytest.raises(UnusableStoreError, match="/newer has format version 2"):
        await ZooKeeperStore(f"{hosts}/newer", stored.CREDENTIALS, settings=PATIENT).start()


async def test_clusters_share_a_parent_but_not_their_data(hosts):
    async with opened(f"{hosts}/org/prod/a", "a:one") as first, opened(f"{hosts}/org/prod/b", "b:two") as second:
        await first.create("core/configmaps/ns/c", b"{}")
        assert (await second.list("")).items == []
    for request in (GetData("/org/prod/a", None), Delete("/org/prod/a", -1)):
        with pytest.raises(UnusableStoreError, match="credentials"):
            await send(hosts, request, "b:two")
    with pytest.raises(UnusableStoreError, match="owner of /org/prod/a add `world:anyone:cr`"):
        await ZooKeeperStore(f"{hosts}/org/prod/a/inside", "b:two", settings=PATIENT).start()


async def test_an_unreadable_znode_is_reported_and_a_restore_replaces_it(hosts, tmp_path, config):
    url, key, backup = (
        f"zookeeper://{stored.CREDENTIALS}@{hosts}/damaged",
        "core/namespaces/_/kube-public",
        io.BytesIO(),
    )
    async with serving(tmp_path, url, config), opened(f"{hosts}/damaged") as store:
        await back_up(store, backup, FakeClock())
    await send(hosts, SetData(Paths("/damaged").object(key), b"garbage", -1))
    async with serving(tmp_path, url, config) as server:
        assert f"(1): '{key}'" in await server.text("/readyz?verbose")
    async with opened(f"{hosts}/damaged") as store:
        await restore(store, backup, force=True)
        assert (await store.get(key)) is not None


async def test_a_lost_tree_is_not_served_as_a_new_cluster(hosts, tmp_path, config):
    (tmp_path / "used-stores").write_text("zookeeper /wiped\n")
    with pytest.raises(UnusableStoreError, match=r"the store \(zookeeper /wiped\) is empty"):
        async with serving(tmp_path, f"zookeeper://{hosts}/wiped", config):
            pass


async def test_size_limit(hosts, tmp_path, config):
    path = "/api/v1/namespaces/default"
    async with serving(tmp_path, f"zookeeper://{hosts}/sizes", config) as server:
        await server.ok("POST", f"{path}/configmaps", {"metadata": {"name": "a"}, "data": {"a": "x" * 1_000_000}})
        await server.ok("POST", f"{path}/secrets", {"metadata": {"name": "a"}, "stringData": {"a": "x" * 775_000}})
        secret = {"metadata": {"name": "b"}, "stringData": {"a": "x" * 1_000_000}}
        rejected = await server.call("POST", f"{path}/secrets", secret)
    assert rejected.status == 413
    assert b"in base64; the limit of this cluster's store is 1040384" in rejected.body


async def test_a_backup_with_a_larger_object_changes_nothing(hosts):
    source, backup = MemoryStore(), io.BytesIO()
    await source.create("core/secrets/ns/large", bytes(1_400_000))
    await back_up(source, backup, FakeClock())
    async with opened(f"{hosts}/small") as store:
        await store.create("core/configmaps/ns/kept", b"{}")
        with pytest.raises(BackupError, match="core/secrets/ns/large has 1400000 bytes"):
            await restore(store, backup, force=True)
        assert [one.key for one in (await store.list("")).items] == ["core/configmaps/ns/kept"]


@asynccontextmanager
async def tls_proxy(hosts, pki, name):
    """Yield the address of a TLS endpoint for the server. It has a certificate for `name` and requires a client's."""
    authority, tasks = CertificateAuthority(pki), set()
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=authority.certificate_path)
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(*authority.issue("zookeeper", CertificateRequest("zookeeper", hosts=(name,))))

    async def pipe(reader, writer):
        try:
            while data := await reader.read(65536):
                writer.write(data)
        finally:
            writer.transport.abort()

    async def forward(reader, writer):
        tasks.add(asyncio.current_task())
        far_reader, far_writer = await asyncio.open_connection(*hosts.split(":"))
        await asyncio.gather(pipe(reader, far_writer), pipe(far_reader, writer), return_exceptions=True)

    async with await asyncio.start_server(forward, "127.0.0.1", 0, ssl=context) as server:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        await asyncio.gather(*tasks)


@pytest.mark.parametrize(("name", "setting"), [("127.0.0.1", ""), ("other.example", "verify_hostname = false")])
async def test_tls_from_the_configuration_file(hosts, tmp_path, config, name, setting):
    pki = tmp_path / "tls"
    cert, key = CertificateAuthority(pki).issue("client", CertificateRequest("windlass"))
    config.write_text(f'{SETTINGS}ca = "{pki}/ca.crt"\ncert = "{cert}"\nkey = "{key}"\n{setting}')
    async with tls_proxy(hosts, pki, name) as address:
        async with serving(tmp_path, f"zookeeper://{address}/tls-{name}", config) as server:
            assert (await server.ok("GET", "/api/v1/namespaces/default"))["status"]["phase"] == "Active"


async def test_tls_rejects_a_certificate_for_another_host(hosts, tmp_path):
    async def reason():
        with pytest.raises(StoreUnavailableError) as raised:
            await store.ping()
        return "last tried" in str(raised.value) and str(raised.value)

    async with tls_proxy(hosts, tmp_path, "other.example") as address:
        settings = ZooKeeperSettings(session_timeout_seconds=60, commit_timeout_seconds=60, ca=str(tmp_path / "ca.crt"))
        store = ZooKeeperStore(address, "a:b", settings=settings)
        starting = asyncio.create_task(store.start())
        try:
            assert "certificate is not valid for '127.0.0.1'" in await eventually(reason)
        finally:
            starting.cancel()
            await asyncio.wait((starting,))
