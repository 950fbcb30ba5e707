"""What authorisers and admission read of the caches."""

from windlass.registry.backend import CacheReader
from windlass.testing.kinds import builtin_scheme

PODS = "/api/v1/namespaces/default/pods"


async def test_a_selector_finds_few_of_many(api, make):
    for number in range(3):
        await api.ok("POST", PODS, make.pod(f"p{number}", nodeName=f"n{number % 2}"))
    reader = CacheReader(api.cache, builtin_scheme())
    await api.get(PODS)

    def names(*where):
        return [pod["metadata"]["name"] for pod in reader.list("pods", *where)]

    assert names("default") == ["p0", "p1", "p2"]
    assert names("default", "spec.nodeName=n0") == ["p0", "p2"]
    assert names("", "spec.nodeName=n1") == ["p1"]
    assert names("other", "spec.nodeName=n1") == []


async def test_what_is_listed_at_each_write_follows_changes(api):
    classes, reader = "/apis/scheduling.k8s.io/v1/priorityclasses", CacheReader(api.cache, builtin_scheme())

    async def described():
        await api.get(classes)
        return [one["description"] for one in reader.list("priorityclasses.scheduling.k8s.io") if one["value"] == 7]

    made = await api.ok("POST", classes, {"metadata": {"name": "seven"}, "value": 7, "description": "old"})
    assert await described() == ["old"]
    await api.ok("PUT", f"{classes}/seven", {**made, "description": "new"})
    assert await described() == ["new"]
    await api.ok("DELETE", f"{classes}/seven")
    assert await described() == []
