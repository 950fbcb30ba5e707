"""The cgroup through which a container is paused."""

from types import SimpleNamespace

import pytest

from windlass_hostagent.pausing import pauses


@pytest.mark.parametrize(
    ("groups", "file"),
    [
        ({"freezer": "/pods/c0ffee", "": "/pods/c0ffee"}, "freezer/pods/c0ffee/freezer.state"),
        ({"": "/pods/c0ffee"}, "pods/c0ffee/cgroup.freeze"),
        ({"freezer": "/", "": "/pods/c0ffee"}, "pods/c0ffee/cgroup.freeze"),
    ],
    ids=["version 1", "version 2", "version 2 beside an unused freezer"],
)
def test_the_containers_own_group_is_used(monkeypatch, tmp_path, groups, file):
    path = tmp_path / file
    path.parent.mkdir(parents=True)
    path.touch()
    path.with_name("cgroup.events").touch()
    monkeypatch.setattr(pauses, "CGROUPS", tmp_path)
    monkeypatch.setattr(pauses, "container_groups", lambda *_: groups)
    assert pauses.freezer_file(SimpleNamespace(pid=1, id="c0ffee", name="main")) == str(path)
