"""What `windlass volumes` rejects, and how it waits, with a client that returns prepared objects."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tests.support.backup_caches import Caches, mounting
from windlass import ForbiddenError, NotFoundError, WindlassError
from windlass.errors import UnavailableError
from windlass_backups import names
from windlass_backups.commands import backup, move, moving, restore, session

CLAIM = {
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "copy", "namespace": "default", "uid": "new"},
    "spec": {},
}
BOUND = CLAIM | {"spec": {"volumeName": "pv"}, "status": {"phase": "Bound"}}


@pytest.fixture(autouse=True)
def no_delay(monkeypatch):
    monkeypatch.setattr(session, "POLL_SECONDS", 0)


def client_with(*responses, items=()):
    return SimpleNamespace(
        get=AsyncMock(side_effect=responses), list=AsyncMock(return_value={"items": list(items), "metadata": {}})
    )


def failed_restore(owner):
    metadata = {"ownerReferences": [{"uid": owner, "controller": True}]}
    return {"metadata": metadata, "status": {"phase": "Failed", "message": "no space"}}


async def test_restore_waits_for_the_claim_and_fails_only_with_its_own_task():
    await restore._wait_until_restored(client_with(CLAIM, BOUND, items=[failed_restore("earlier")]), CLAIM, None)
    with pytest.raises(WindlassError, match=r"stays Pending.*no space"):
        await restore._wait_until_restored(client_with(CLAIM, BOUND, items=[failed_restore("new")]), CLAIM, None)


async def test_only_a_successful_backup_is_restored():
    failed = {"spec": {"claimName": "data"}, "status": {"phase": "Failed"}}
    with pytest.raises(WindlassError, match="is Failed, and cannot be restored"):
        await restore._named_backup(client_with(failed), "default", "data", "failed")


@pytest.mark.parametrize("response", [NotFoundError("gone"), BOUND | {"metadata": {"uid": "successor"}}])
async def test_wait_ends_when_its_object_is_deleted(response):
    with pytest.raises(WindlassError, match="was deleted before it finished"):
        await restore._wait_until_restored(client_with(response), CLAIM, None)


async def test_wait_outlasts_only_a_short_outage(monkeypatch):
    await restore._wait_until_restored(client_with(UnavailableError("down"), BOUND), CLAIM, None)
    monkeypatch.setattr(session, "OUTAGE_SECONDS", -1)
    with pytest.raises(UnavailableError):
        await restore._wait_until_restored(client_with(UnavailableError("down"), BOUND), CLAIM, None)


def test_progress_is_printed_when_the_step_changes(capsys, monkeypatch):
    monkeypatch.setattr(session, "PROGRESS_SECONDS", 3600)
    follower = session.Follower(None, names.BACKUPS, CLAIM, None)
    for state in ("1 of 9", "1 of 9", "2 of 9", "done"):
        follower.show(state)
    assert [line.partition(": ")[2] for line in capsys.readouterr().err.splitlines()] == ["1 of 9", "done"]


async def test_only_pending_pods_of_the_moved_claims_get_a_warning(capsys, monkeypatch):
    monkeypatch.setattr(moving, "POD_START_SECONDS", -1)
    moved = {"metadata": {"namespace": "default"}, "status": {"volumes": [{"claimName": "data"}]}}
    for claim in ("other", "data"):
        pod = {"metadata": {"name": claim}, "spec": mounting(claim)}
        await moving._wait_for_pods(client_with(items=[pod]), moved)
    assert capsys.readouterr().err == "warning: a pod has not started; run `windlass why pod/data -n default`\n"


async def test_rejected_move_is_a_failure():
    denied = AsyncMock(side_effect=ForbiddenError("no"))
    client = SimpleNamespace(create=denied, list=denied)
    with pytest.raises(WindlassError, match="claim default/data: no"):
        await moving.run_moves(client, [moving.move_request("default", {"claimName": "data"})], None)


async def test_node_that_is_not_ready_is_not_probed():
    client = SimpleNamespace(raw=AsyncMock())
    await move._check_not_running(client, moving.Group("default", [], "node1", is_node_ready=False))
    client.raw.assert_not_called()


@pytest.mark.parametrize(
    ("is_due", "conditions", "printed"),
    [
        ([False], [], ""),
        ([True, False], [{"type": "Ready", "status": "True"}], "backing up the cluster's objects and keys"),
        ([True], [{"type": "Ready", "status": "False", "message": "full"}], "is not backed up: full"),
    ],
)
async def test_backup_waits_until_the_cluster_s_backup_has_its_claim(capsys, monkeypatch, is_due, conditions, printed):
    monkeypatch.setattr(backup, "is_due", Mock(side_effect=is_due))
    repository = CLAIM | {"status": {"conditions": conditions}}
    finished = CLAIM | {
        "spec": {"claimName": "data"},
        "status": {"repository": "main", "startTime": "2026-01-01T00:00:00Z"},
    }
    await backup._wait_for_cluster_backup(client_with(*[repository] * (len(is_due) + 1)), finished, None)
    assert [line.endswith(printed) for line in capsys.readouterr().err.splitlines()] == [True] * bool(printed)


async def test_backup_that_a_fast_clock_has_dated_does_not_wait_for_that_time():
    status = {"repository": "copy", "startTime": "2999-01-01T00:00:00Z"}
    finished = CLAIM | {"spec": {"claimName": "data"}, "status": status}
    repository = CLAIM | {"status": {"lastClusterBackupTime": "2026-01-01T00:00:00Z"}}
    client = client_with(repository, repository, items=[finished])
    await backup._wait_for_cluster_backup(client, finished, None)
    assert client.get.await_count == 2


async def test_claims_of_two_namespaces_never_move_together():
    caches = Caches()
    data = caches.cluster.claims.get("default", "data")
    claims = [data, data | {"metadata": {**data["metadata"], "namespace": "other", "name": "log"}}]
    listed = {"persistentvolumeclaims": claims, "persistentvolumes": caches.cluster.volumes.list()}
    listed["nodes"] = caches.cluster.nodes.list()

    async def list_(resource, *_, **_options):
        return {"items": listed.get(resource.plural, []), "metadata": {}}

    groups = await moving.find_groups(SimpleNamespace(list=list_))
    assert [group.request(force=False)["spec"] for group in groups] == [{"claimName": "data"}, {"claimName": "log"}]


async def test_backup_says_when_the_cluster_s_objects_are_not_saved_again(capsys):
    repository = CLAIM | {"status": {"lastClusterBackupTime": "2020-01-01T00:00:00Z"}}
    status = {"repository": "main", "startTime": "2020-01-01T00:00:30Z"}
    finished = CLAIM | {"spec": {"claimName": "data"}, "status": status}
    await backup._wait_for_cluster_backup(client_with(repository, repository), finished, None)
    assert "saved at 2020-01-01T00:00:00Z, and not again" in capsys.readouterr().err


async def test_a_missing_claim_gets_a_suggestion():
    client = client_with(NotFoundError("not found"), items=[CLAIM, {"metadata": {"name": "db-data--67be85"}}])
    with pytest.raises(NotFoundError) as raised:
        await session.get_claim(client, "db_data", "default")
    assert raised.value.hint == "did you mean db-data--67be85?"
