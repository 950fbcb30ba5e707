"""Docker's name for a build is freed before the apply, and given to the new image afterwards."""

import json
from types import SimpleNamespace

import pytest

from windlass_compose.loading import ComposeError
from windlass_compose.locking import ProjectLock
from windlass_compose.naming import docker_tags


@pytest.fixture
def tags(monkeypatch):
    """The names of Docker's only image."""
    tags = []

    def run_docker(_image, verb, _end, name):
        if name not in tags:
            raise ComposeError("no such image")
        if verb == "rm":
            tags.remove(name)
        return json.dumps([{"Id": "sha256:1", "RepoTags": tags}])

    monkeypatch.setattr(docker_tags, "run_docker", run_docker)
    return tags


@pytest.mark.parametrize(
    ("before", "is_free", "after"),
    [([], True, []), (["web", "on-the-node"], True, ["on-the-node"]), (["web"], False, ["web"])],
)
def test_a_name_is_freed_unless_it_is_the_last(tags, before, is_free, after):
    tags.extend(before)
    assert (docker_tags.free_name("web"), tags) == (is_free, after)


@pytest.mark.parametrize(("error", "expected"), [(ComposeError("rejected"), ["old", "new"]), (KeyboardInterrupt(), [])])
def test_postponed_work_follows_in_order_unless_the_user_interrupts(error, expected):
    done = []
    lock = ProjectLock(SimpleNamespace(run_light=done.append), "shop", print)
    lock.postpone("old")
    lock.postpone("new")
    with pytest.raises(type(error)), lock:
        raise error
    assert done == expected
