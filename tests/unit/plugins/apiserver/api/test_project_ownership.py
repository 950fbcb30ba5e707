"""Which objects belong to a project, whose format names its origin."""

import json
from urllib.parse import quote

import pytest

from tests.unit.plugins.apiserver.api.test_manifest_ownership import (
    DEPLOYMENTS,
    apply_as_0_3_0,
    failing,
    intercept,  # noqa: F401 - a fixture
    old_map,
    rejection,
    warnings,
    web,
)
from tests.unit.plugins.apiserver.api.test_manifest_pruning import (
    ANCHOR,
    APP,
    MAPS,
    PRUNE,
    exists,
    submit,
)
from tests.unit.plugins.apiserver.api.test_manifests import NAMESPACE, config_map, send


def project(name, query=APP, /, **origin):
    return f"{query}&origin={quote(json.dumps({'label': f'project={name}', **origin}))}"


def member(project_name, name="data", value="a"):
    return old_map(name, value, labels={"project": project_name})


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ({"directory": "a"}, {"directory": "a"}, True),
        ({"directory": "a"}, {"directory": "b"}, False),
        ({"directory": "a", "content": "1"}, {"directory": "b", "content": "1"}, True),
        ({"directory": "a", "content": "1"}, {"directory": "a", "content": "2", "repository": "r"}, True),
        ({"directory": "a", "repository": "r"}, {"directory": "b", "repository": "r"}, True),
        ({"directory": "a", "repository": "r"}, {"directory": "a", "repository": "s"}, False),
        ({"name": "n", "repository": "r"}, {"name": "n", "repository": "s"}, True),
        ({"name": "n"}, {"directory": "a"}, True),
    ],
)
async def test_the_origin_identifies_a_project(api, first, second, is_same):
    await submit(api, member("shop"), member("shop", "old"), query=project("shop", **first))
    query = project("shop", PRUNE, **second)
    if not is_same:
        assert "another directory or repository" in await rejection(api, member("shop"), query=query)
        query += "&takeOver=true"
    assert await submit(api, member("shop"), query=query) == {"old": "pruned"}
    assert await submit(api, query=project("shop", PRUNE, **second), method="DELETE") == {"data": "deleted"}


async def test_a_project_does_not_overwrite_what_others_have_created(api):
    await submit(api, NAMESPACE, member("blog"), query=project("blog", "applySet=blog", directory="blog"))
    await submit(api, config_map("plain"), query="applySet=plain")
    wiki = project("wiki", directory="wiki")
    assert 'default/data of the project "blog"' in await rejection(api, ANCHOR, member("wiki"), query=wiki)
    assert "default/plain of other files" in await rejection(api, member("wiki", "plain"), query=wiki)
    await api.ok("POST", MAPS, {"metadata": {"name": "found"}})
    assert "it existed before" in await warnings(api, NAMESPACE, member("wiki", "found"), query=wiki)


async def test_files_are_not_applied_while_their_objects_cannot_be_read(api, intercept):  # noqa: F811
    intercept(failing(lambda request: (request.method, request.path) == ("GET", f"{MAPS}/data")))
    assert (await send(api, member("wiki"), query=project("wiki"))).status == 503
    assert not await exists(api, "data")
    assert (await send(api, member("wiki"), query=APP)).status == 503
    assert not await exists(api, "data")


async def test_projects_of_0_3_0_keep_their_objects(api):
    for document in (member("my_app"), member("my_app", "web"), member("my_app", "old"), member("my-app", "other")):
        await apply_as_0_3_0(api, MAPS, document)
    uid = (await api.get(f"{MAPS}/data"))["metadata"]["uid"]
    assert 'of the project "my_app"' in await rejection(api, member("my-app"), query=project("my-app"))
    await submit(api, member("wiki"), query="")  # what another project did in 0.3.0
    await submit(api, member("my_app"), member("my_app", "web"), query=project("my_app"))
    assert (await api.get(f"{MAPS}/data"))["metadata"]["uid"] == uid
    deleted = await submit(api, query=project("my_app", PRUNE), method="DELETE")
    assert deleted == dict.fromkeys(("data", "web", "old"), "deleted")


async def test_a_project_with_other_services_does_not_get_the_data(api):
    data = member("shop")
    await submit(api, data, web("first"), query=project("shop"))
    assert "other services" in await rejection(api, data, web("second"), query=project("shop"))
    await api.ok("DELETE", f"{DEPLOYMENTS}/first")
    query = project("shop", PRUNE, selector="service in (first)")
    assert await submit(api, query=query, method="DELETE") == {"data": "deleted"}


async def test_a_project_continues_with_other_profiles_and_after_it_was_down(api):
    query = project("shop", selector="service in (a,b,c,d,e,f)")
    for name in "ab":
        assert await warnings(api, member("shop"), web(name, labels={"service": name}), query=query) == ""
    renamed = project("shop", selector="service in (new)")
    assert "other services" in await rejection(api, member("shop"), web("new"), query=renamed)
    await api.ok("DELETE", DEPLOYMENTS)
    assert await warnings(api, member("shop"), web("new"), query=renamed) == ""


async def test_a_named_set_follows_its_project_and_leaves_others(api):
    named = "applySet=app&named=true"
    await submit(api, member("blog", "theirs"), query=project("blog", named))
    await submit(api, member("shop"), web("first"), query=project("shop", named, repository="a"))
    moved = project("shop", f"{named}&prune=true", repository="b")
    assert await submit(api, member("shop"), web("second"), query=moved) == {"first": "pruned"}


async def test_deleting_a_project_leaves_another_with_its_name(api):
    first, second = (web(name, labels={"service": name}) for name in ("first", "second"))
    await submit(api, first, config_map("settings"), query=project("shop"))
    query = project("shop", PRUNE, selector="service in (second)")
    assert "too little in common" in await rejection(api, query=query, method="DELETE")
    await submit(api, second, query=project("shop"))
    assert await submit(api, query=query, method="DELETE") == {"second": "deleted"}
