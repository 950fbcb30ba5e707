"""What authorisers and admission read of the caches."""

import orjson

from windlass.registry.backend import CacheReader
from windlass.store.cache.cached import CachedObject, Draft
from windlass.store.cache.watchcache import WatchCache
from windlass.testing.kinds import builtin_scheme


def test_objects_are_parsed_only_on_access(monkeypatch):
    """A node asks for a token per pod: to parse all its pods for each made that grow with their square."""
    scheme, parsed = builtin_scheme(), []
    cache = WatchCache(None, scheme, None)
    pods = cache.kind_cache(scheme.by_resource("", "v1", "pods"))
    for name in ("a", "b", "c"):
        obj = orjson.loads(b'{"metadata":{"namespace":"default","name":"%b"}}' % name.encode())
        pods.put(f"default/{name}", CachedObject(Draft(obj, {}), 1, 1))
    bare = CachedObject.bare.fget
    monkeypatch.setattr(CachedObject, "bare", property(lambda cached: parsed.append(cached.name) or bare(cached)))
    found = CacheReader(cache, scheme).list("pods")
    assert len(found) == 3
    assert next(iter(found))["metadata"]["name"] == "a"
    assert parsed == ["a"]
    assert [pod["metadata"]["name"] for pod in found[1:]] == ["b", "c"]
