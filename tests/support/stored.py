"""The data that earlier releases stored (see `tests/fixtures/record.py`), and checks that it opens whole."""

import gzip
import hashlib
from pathlib import Path

import orjson

from tests.support.waiting import eventually
from windlass.store import identity
from windlass.store.sqlite import SqliteStore

RELEASE = Path(__file__).parents[1] / "fixtures/0.1.0"
LATER_RELEASE = RELEASE.with_name("0.1.0-last")
"""The last commit that was released as 0.1.0. Only its SQLite file is kept, because the stores' formats are the same."""
RELEASE_0_3_0 = RELEASE.with_name("0.3.0")
"""Without the ZooKeeper snapshot, whose format is still that of 0.1.0."""
RELEASE_0_4_0 = RELEASE.with_name("0.4.0")
"""Also without that snapshot. It is the first with encrypted Secrets (SQLite file version 2), and with `used.tar.gz`."""
RELEASE_0_5_0 = RELEASE.with_name("0.5.0")
RELEASE_0_6_0 = RELEASE.with_name("0.6.0")
CREDENTIALS = "windlass:fixture"
REWRITTEN = (
    "rbac.authorization.k8s.io/clusterrole",
    "core/configmaps/kube-system/extension-apiserver-authentication",
)
"""A starting server updates the default roles and its CA."""
RETIRED = ("/system:aggregated-metrics-reader", "/flowschemas/_/endpoint-controller", "/workload-leader-election")
"""It deletes the defaults that only earlier releases have."""
OWN_ENDPOINTS = ("core/endpoints/default/", "discovery.k8s.io/endpointslices/default/")


def unpack(source, target):
    target.parent.mkdir(parents=True, exist_ok=True)
    target.write_bytes(gzip.decompress(source.read_bytes()))


async def forget_identity(path):
    """Let a server with new keys open a store, because the recorded cluster's keys are not kept."""
    store = SqliteStore(path)
    await store.start()
    await identity.reset(store)
    await store.close()


def recorded(store, release=RELEASE):
    """Return revision, creation revision and hash by key, as the release read them."""
    return orjson.loads(gzip.decompress((release / "contents.json.gz").read_bytes()))[store]


def fingerprints(items):
    return {one.key: [one.revision, one.create_revision, hashlib.sha256(one.value).hexdigest()] for one in items}


def hashes(found):
    return {key: fingerprint[2] for key, fingerprint in found.items()}


def lost_values(stored, served, path=""):
    """Yield the paths at which `served` has another meaning. It may add defaults, and omit zeros in built-in kinds."""
    if isinstance(stored, dict) and isinstance(served, dict | None):
        for name, value in stored.items():
            yield from lost_values(value, (served or {}).get(name), f"{path}.{name}")
    elif isinstance(stored, list) and isinstance(served, list) and len(stored) == len(served):
        for index, pair in enumerate(zip(stored, served, strict=True)):
            yield from lost_values(*pair, f"{path}[{index}]")
    elif stored != served and (stored or served):
        yield path


async def check_served(server, items):
    """Check that the API serves every stored object, and accepts it back unchanged."""

    async def has_custom_kind():
        return (await server.call("GET", "/apis/example.com/v1/widgets")).status == 200

    await eventually(has_custom_kind)
    kinds = set()
    for one in items:
        stored, (_, plural, namespace, name) = orjson.loads(one.value), one.key.split("/", 3)
        if one.key.startswith(("windlass.dev/", *OWN_ENDPOINTS)):  # the former are the Service allocator's records
            continue
        root = "api" if stored["apiVersion"] == "v1" else "apis"
        scope = "" if namespace == "_" else f"/namespaces/{namespace}"
        path = f"/{root}/{stored['apiVersion']}{scope}/{plural}/{name}"
        if one.key.endswith(RETIRED):
            assert (await server.call("GET", path)).status == 404
            continue
        served = await server.ok("GET", path)
        kinds.add(served["kind"])
        assert served["metadata"]["uid"] == stored["metadata"]["uid"]
        if one.key.startswith(REWRITTEN):
            continue
        assert (one.key, list(lost_values(stored, served))) == (one.key, [])
        updated = await server.ok("PUT", f"{path}?dryRun=All", served)
        assert (one.key, updated["metadata"].get("generation")) == (one.key, stored["metadata"].get("generation"))
    assert len(kinds) >= 30
    secret = await server.ok("GET", "/api/v1/namespaces/shop/secrets/password")
    assert secret["data"] == {"password": "bm90LWEtcmVhbC1wYXNzd29yZA==", "binary": "AAH/"}
    widget = await server.ok("GET", "/apis/example.com/v1/namespaces/shop/widgets/full")
    assert widget["spec"] == {"size": 0, "ratio": 0.1, "extra": {"a": [1, None, "", False]}}
    assert (await server.call("GET", "/api/v1/namespaces/shop/configmaps/deleted")).status == 404
    assert "[!]" not in await server.text("/readyz?verbose")
    await server.ok("DELETE", "/api/v1/namespaces/shop/configmaps/large")
