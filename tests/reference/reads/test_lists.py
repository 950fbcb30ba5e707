"""Lists at older resourceVersions of a short history show what kube-apiserver shows, whole and in pages."""

from itertools import product

import pytest

from tests.reference.session import MERGE

pytestmark = pytest.mark.asyncio(loop_scope="package")
NAMESPACE = "history"
PATH = f"/api/v1/namespaces/{NAMESPACE}/configmaps"
WRITES = (
    *(("POST", name, {"tier": "web"}) for name in "abcd"),
    ("PATCH", "b", {"tier": "db"}),
    ("DELETE", "a", None),
    ("POST", "a", {"tier": "db"}),
    ("PATCH", "b", {"tier": "web"}),
    ("DELETE", "c", None),
    ("POST", "e", {"tier": "web"}),
)
MATCHES = ("", "resourceVersionMatch=Exact", "resourceVersionMatch=NotOlderThan", "resourceVersionMatch=Other")
LIMITS = ("", "limit=1", "limit=3", "limit=9", "limit=-1")
SELECTORS = ("", "labelSelector=tier%3Dweb", "fieldSelector=metadata.name%3Db", "fieldSelector=metadata.name!%3Db")


async def write_history(session):
    """Return the resourceVersion after each write."""
    await session.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
    versions = []
    for method, name, labels in WRITES:
        body = labels and {"metadata": {"name": name, "labels": labels}}
        path, content_type = (
            PATH if method == "POST" else f"{PATH}/{name}",
            MERGE if method == "PATCH" else "application/json",
        )
        code, answer = await session.call(method, path, body, content_type=content_type)
        assert code in (200, 201), answer
        versions.append((await session.call("GET", PATH))[1]["metadata"]["resourceVersion"])
    return versions


async def pages(session, versions, start, rest):
    """Return each page's objects, its remaining count, and the last write that it shows.

    kube-apiserver may end a list with a selector on an empty page.
    """
    found = []
    while start is not None:
        code, page = await session.call("GET", PATH, query=f"{start}&{rest}")
        if code != 200:
            return code
        metadata = page["metadata"]
        objects = [(one["metadata"]["name"], one["metadata"]["labels"]) for one in page["items"]]
        moment = sum(int(one) <= int(metadata["resourceVersion"]) for one in versions)
        if objects or not found:
            found.append((objects, metadata.get("remainingItemCount"), moment))
        start = f"continue={metadata['continue']}" if metadata.get("continue") else None
    return found


async def all_lists(session):
    versions = await write_history(session)
    named = {"unset": "", "any": "0"} | {f"write {index}": versions[index] for index in (0, 3, 5, 7, 9)}
    return {
        (name, match, limit, selector): await pages(
            session, versions, f"resourceVersion={text}&{match}", f"{limit}&{selector}"
        )
        for (name, text), match, limit, selector in product(named.items(), MATCHES, LIMITS, SELECTORS)
    }


async def test_lists_at_each_version(sessions):
    expected, actual = [await all_lists(session) for session in sessions]
    assert [(key, actual[key], expected[key]) for key in expected if actual[key] != expected[key]] == []
