"""A link that a remote volume cannot store is explained with the volume's class."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from tests.support.backup_caches import mounting
from windlass_compose.commands import cp
from windlass_compose.link_diagnosis import examine
from windlass_compose.links import NO_LINKS
from windlass_kinds.objects.volumes import STORAGE_PROVISIONER

CLAIM = {
    "metadata": {"name": "data", "namespace": "shop", "annotations": {STORAGE_PROVISIONER: "windlass.dev/remote"}},
    "spec": {"storageClassName": "files"},
}
POD = {"metadata": {"name": "app", "namespace": "shop"}, "spec": mounting("data")}
FAILED = {"message": f"'current' is a symbolic link, and {NO_LINKS}"}


@pytest.mark.parametrize(
    ("container", "is_reported"),
    [
        ({"state": {"waiting": FAILED}}, True),
        ({"state": {"waiting": {}}, "lastState": {"terminated": FAILED}}, True),
        ({"state": {"running": {}}, "lastState": {"terminated": FAILED}}, False),
        ({"state": {"waiting": {"message": "other"}}}, False),
    ],
)
async def test_why_names_the_class(container, is_reported):
    pod = POD | {"status": {"containerStatuses": [container]}}
    problems = [problem async for problem in examine(pod, SimpleNamespace(get=AsyncMock(return_value=CLAIM)))]
    assert ["claim data has StorageClass files" in problem.cause for problem in problems] == [True] * is_reported


@pytest.mark.parametrize("has_link", [False, True])
def test_failed_cp_of_a_link_names_the_class(tmp_path, monkeypatch, capsys, has_link):
    if has_link:
        (tmp_path / "current").symlink_to("other")
    monkeypatch.setattr(cp, "run_in_container", lambda *_, **__: 1)
    target = SimpleNamespace(scope=SimpleNamespace(items=lambda _resource: [CLAIM]))
    container = SimpleNamespace(pod=POD, key="app", name="app")
    with pytest.raises(OSError, match="tar exited"):
        cp._upload(target, container, str(tmp_path), "/data", keeps_owners=False, follows=False)
    assert ("claim data has StorageClass files" in capsys.readouterr().err) == has_link
