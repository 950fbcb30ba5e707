"""How long one request keeps the API server's event loop from the others.

    python bench/stalls.py [--sizes 1000,10000] [--rounds 3] [WORD ...]      WORDs select rows by title

The server runs in this process, over SQLite and without TLS. The size is the number of pods, or of items in one body.
Each cell has three CPU times in ms, each the least of all rounds:

    loop    the longest iteration of the event loop, in its own thread
    all     the same in all threads, so it includes waiting for the interpreter lock. A busy machine inflates it
    total   the whole request

Work on many objects does not lengthen the pauses. The size of one object does, up to the store's limit. A thread that
holds the interpreter lock adds to them: rejecting the pod with 20,000 containers blocks the loop for up to 15 ms.
"""

import argparse
import asyncio
import gc
import sys
import tempfile
import time
from itertools import count
from pathlib import Path

import orjson
import uvloop
import yaml
from falcon.testing import ASGIConductor

from windlass.apiserver.composition import compose
from windlass.apiserver.options import ServerOptions
from windlass.apiserver.running import tune_collector
from windlass.auth.pki import CertificateAuthority
from windlass.client.asgi import asgi_scope
from windlass.clock import SystemClock
from windlass.config import load_config
from windlass.logs import configure_logging
from windlass.plugin.loading.manager import PluginManager
from windlass.serving.websocket import PEER_CERTIFICATE
from windlass.store.cache.watchcache import WatchCache
from windlass.store.sqlite import SqliteStore
from windlass.testing.kinds import builtin_scheme

ADMIN = {"subject": ((("organizationName", "system:masters"),), (("commonName", "admin"),))}
NAMESPACE = "/api/v1/namespaces/default"
PODS = f"{NAMESPACE}/pods"
MAPS = f"{NAMESPACE}/configmaps"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
POLICIES = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"
TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
METADATA = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"
MERGE = "application/merge-patch+json"
IDLE_SECONDS = 0.0001
"""A shorter iteration of the loop has run little more than the probe."""
ROW_SECONDS = 300
numbers = count()


async def call(app, method, target, body=b"", *, expect=(200, 201), until=None, **headers):
    """Send a request. With `until`, disconnect once the response has that many lines."""
    body = body if isinstance(body, bytes) else orjson.dumps(body)
    headers = {"content-type": "application/json"} | {name.replace("_", "-"): text for name, text in headers.items()}
    scope = asgi_scope(method, *target.partition("?")[::2], headers, body) | {"extensions": {PEER_CERTIFICATE: ADMIN}}
    events = [{"type": "http.request", "body": body}]
    sent = []
    lines = 0
    done = asyncio.Event()

    async def receive():
        return events.pop() if events else await done.wait() and {"type": "http.disconnect"}

    async def send(message):
        nonlocal lines
        sent.append(message.get("status") or message.get("body", b"")[:300])
        if until:
            lines += message.get("body", b"").count(b"\n")
            if lines >= until:
                done.set()

    await app(scope, receive, send)
    if sent[0] not in expect:
        raise RuntimeError(f"{method} {target}: {sent[:2]}")


async def measure(work):
    """Return the longest loop iteration in this thread and in all threads, and the total CPU time, in seconds."""
    began = time.process_time()
    task = asyncio.ensure_future(work)
    own = 0.0
    every = 0.0
    probing = 0.0
    while not task.done():
        thread_before = time.thread_time()
        process_before = time.process_time()
        await asyncio.sleep(0)
        took = time.thread_time() - thread_before
        own = max(own, took)
        if took < IDLE_SECONDS:
            # A spinning probe would retake the interpreter lock before a waiting thread wakes up, and starve it.
            time.sleep(IDLE_SECONDS)
            probing += time.thread_time() - thread_before
        every = max(every, time.process_time() - process_before)
    task.result()
    return own, every, time.process_time() - began - probing


def pod(name, containers=None):
    container = {
        "name": "app",
        "image": f"example.com/app:{name}",
        "ports": [{"name": "http", "containerPort": 8080}],
        "env": [{"name": f"SETTING_{i}", "value": f"value-{name}-{i}"} for i in range(6)],
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}},
        "readinessProbe": {"httpGet": {"path": "/ready", "port": "http"}},
    }
    listed = [{"name": f"c{i}", "image": "app"} for i in range(containers)] if containers else [container]
    metadata = {"name": name, "labels": {"app": "a"}}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": listed}}


def definition(plural, spec):
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": {"type": "object", **spec}}}}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    names = {"plural": plural, "kind": plural.title()}
    spec = {"group": "example.com", "scope": "Cluster", "names": names, "versions": versions}
    return {"metadata": {"name": f"{plural}.example.com"}, "spec": spec}


async def declare(app, plural, spec):
    """Create a CRD and wait until it is served."""
    await call(app, "POST", CRDS, definition(plural, spec))
    while True:
        try:
            return await call(app, "GET", f"/apis/example.com/v1/{plural}")
        except RuntimeError:
            await asyncio.sleep(0.05)


async def fill(app, path, make, size):
    async def work(todo):
        for number in todo:
            await call(app, "POST", path, make(f"p{number}"))

    todo = iter(range(size))
    await asyncio.gather(*(work(todo) for _ in range(32)))


async def load_cache(path):
    store = SqliteStore(path)
    await store.start()
    cache = WatchCache(store, builtin_scheme(), SystemClock())
    following = asyncio.create_task(cache.run())
    await cache.wait_synced()
    following.cancel()
    await asyncio.wait([following])
    await store.close()
    return cache  # so that freeing it is not measured


def reads(app, size, data_dir):
    """Return the rows that read `size` pods."""
    fields = iter(["spec.nodeName", "spec.schedulerName", "status.podIP", "status.phase", "spec.restartPolicy"] * 9)
    enforce = {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "baseline"}}}
    return {
        "list": lambda: call(app, "GET", PODS),
        "list, gzip": lambda: call(app, "GET", PODS, accept_encoding="gzip"),
        "list, pretty": lambda: call(app, "GET", f"{PODS}?pretty=true"),
        "list, table": lambda: call(app, "GET", PODS, accept=TABLE),
        "list, metadata": lambda: call(app, "GET", PODS, accept=METADATA),
        "list, YAML of a tenth": lambda: call(app, "GET", f"{PODS}?limit={size // 10}", accept="application/yaml"),
        "list, first page": lambda: call(app, "GET", f"{PODS}?limit=500"),
        "list, label selector": lambda: call(app, "GET", f"{PODS}?labelSelector=app!%3Da"),
        "list, field selector": lambda: call(app, "GET", f"{PODS}?fieldSelector=status.phase!%3DPending"),
        "list, new field index": lambda: call(app, "GET", f"{PODS}?fieldSelector={next(fields)}%3Dx"),
        "list, pod metrics": lambda: call(app, "GET", "/apis/metrics.k8s.io/v1beta1/pods"),
        "watch, initial events": lambda: call(app, "GET", f"{PODS}?watch=1", until=size),
        "watch, initial table": lambda: call(app, "GET", f"{PODS}?watch=1", until=size, accept=TABLE),
        "watch, history": lambda: call(app, "GET", f"{PODS}?watch=1&resourceVersion={size // 2}", until=size // 2),
        "deletecollection, dry run": lambda: call(app, "DELETE", f"{PODS}?dryRun=All"),
        "enforce pod security": lambda: call(app, "PATCH", f"{NAMESPACE}?dryRun=All", enforce, content_type=MERGE),
        "load the cache": lambda: load_cache(next(data_dir.rglob("*.db"))),
        "/metrics": lambda: call(app, "GET", "/metrics"),
    }


async def writes(app, size):
    """Return the rows whose one object grows with `size`."""
    side = int((size * 20) ** 0.5)
    listed = {"type": "array", "maxItems": side, "items": {"type": "integer"}}
    rules = [{"rule": "self.n.all(a, self.n.all(b, a + b >= 0))"}]
    await declare(app, "costly", {"properties": {"n": listed}, "x-kubernetes-validations": rules})
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["configmaps"]}
    checks = [{"expression": "object.data.all(a, object.data.all(b, a != ''))"}]
    policy = {"matchConstraints": {"resourceRules": [rule]}, "validations": checks}
    await call(app, "POST", f"{POLICIES}ies", {"metadata": {"name": "p"}, "spec": policy})
    binding = {"policyName": "p", "validationActions": ["Deny"]}
    await call(app, "POST", f"{POLICIES}ybindings", {"metadata": {"name": "p"}, "spec": binding})
    large = pod("large", size // 4)
    await call(app, "POST", PODS, large)
    huge = orjson.dumps(pod("huge", 2 * size))
    as_yaml = yaml.safe_dump(large).encode()
    dry = "?dryRun=All"
    invalid = huge.replace(b'"name":"c', b'"name":"C')
    costly = {"metadata": {"name": "c"}, "spec": {"n": [*range(side)]}}
    keys = {"metadata": {"name": "c"}, "data": {f"k{i}": "" for i in range(side)}}
    wide = {"properties": {f"f{i}": {"type": "string", "default": "x", "maxLength": 9} for i in range(size // 2)}}
    one = f"{PODS}/large{dry}"
    strategic = "application/strategic-merge-patch+json"
    label = {"metadata": {"labels": {"a": "b"}}}
    images = {"spec": large["spec"]}

    async def describe(path, **headers):
        await declare(app, f"small{next(numbers)}", {})
        await call(app, "GET", path, **headers)

    return {
        "create, 2 x size containers": lambda: call(app, "POST", PODS + dry, huge, expect=(201, 413)),
        "create, invalid containers": lambda: call(app, "POST", PODS, invalid, expect=(413, 422)),
        "large pod, apply YAML": lambda: call(
            app, "PATCH", f"{one}&fieldManager=m", as_yaml, content_type="application/apply-patch+yaml"
        ),
        "large pod, large patch": lambda: call(app, "PATCH", one, images, content_type=strategic),
        "large pod, small patch": lambda: call(app, "PATCH", one, label, content_type=MERGE),
        "large pod, get as YAML": lambda: call(app, "GET", f"{PODS}/large", accept="application/yaml"),
        "large pod, delete": lambda: call(app, "DELETE", one),
        "CEL rule": lambda: call(app, "POST", f"/apis/example.com/v1/costly{dry}", costly),
        "CEL policy": lambda: call(app, "POST", MAPS + dry, keys),
        "large CRD, until served": lambda: declare(app, f"wide{next(numbers)}", wide),
        "discovery": lambda: describe("/apis"),
        "OpenAPI v2": lambda: describe("/openapi/v2"),
        "OpenAPI v3": lambda: describe("/openapi/v3/apis/example.com/v1"),
    }


async def run(size, rounds, words, data_dir):
    """Return the figures of each row on a new server."""
    CertificateAuthority(data_dir / "pki")
    plugins = PluginManager(load_config(None).plugins, probes_imports=False)
    found = {}
    plugins.load()
    pauses = [0.0]
    options = ServerOptions(data_dir, "sqlite", ("127.0.0.1:6443",))
    app = compose(options, plugins, SystemClock(), on_startup=tune_collector)

    async def take(rows):
        for title, start in rows.items():
            if not words or any(word in title for word in words):
                print(f"size {size}: {title}", file=sys.stderr, flush=True)
                async with asyncio.timeout(ROW_SECONDS):
                    measured = [await measure(start()) for _ in range(rounds)]
                found[title] = [*map(min, zip(*measured, strict=True))]

    def collecting(phase, _info):
        pauses.append(time.thread_time() - (pauses.pop() if phase == "stop" else 0))

    async with ASGIConductor(app):
        await asyncio.sleep(1)
        gc.callbacks.append(collecting)
        await call(app, "POST", f"{NAMESPACE}/serviceaccounts", {"metadata": {"name": "default"}}, expect=(201, 409))
        await fill(app, PODS, pod, size)
        await take(reads(app, size, data_dir))
        await take(await writes(app, size))
    gc.callbacks.remove(collecting)
    return found | {"garbage collection, any round": [max(pauses), max(pauses), sum(pauses)]}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--sizes", default="1000,10000")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("words", nargs="*")
    arguments = parser.parse_args()
    results = {}
    configure_logging("error")
    for size in map(int, arguments.sizes.split(",")):
        with tempfile.TemporaryDirectory(prefix="windlass-bench-") as name:
            results[size] = uvloop.run(run(size, arguments.rounds, arguments.words, Path(name)))
    print(" " * 30 + "".join(f"{f'{size}: loop':>16}{'all':>8}{'total':>8}" for size in results))
    for title in results[size]:
        cells = ("{:>16.1f}{:>8.1f}{:>8.0f}".format(*(1000 * s for s in rows[title])) for rows in results.values())
        print(f"{title:<30}{''.join(cells)}")


if __name__ == "__main__":
    main()
