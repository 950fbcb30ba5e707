"""A rollback restores an application's objects and their configuration, and neither data nor changed Secrets."""

import base64

import pytest

from tests.unit.plugins.apiserver.releases.conftest import (
    actions,
    claim,
    declare,
    hook,
    job,
    reads,
    secret,
    server,
    settings,
)
from windlass.client.manifests import ApplySet, ReleaseOptions
from windlass.errors import ConflictError


def password(shop):
    return base64.b64decode(shop.user.get("secrets", "password")["data"]["PASSWORD"]).decode()


def test_a_rollback_restores_all_objects_and_runs_no_job(shop):
    first = (settings("a"), server(1, **reads()), server(1, "legacy"), hook(1), job(1, "seed"))
    shop.release(*first)
    shop.user.wait("jobs", "seed", lambda job: job["status"].get("completionTime"))
    shop.release(settings("b"), server(2, **reads()), server(2, "extra"), hook(2), job(2, "seed"), prune=True)
    expected = {"settings": "configured", "web": "configured", "legacy": "created", "extra": "pruned"}
    expected |= {"migrate": "skipped", "seed": "skipped"}
    assert actions(shop.roll_back(1, dry_run=True)) == expected
    assert (shop.image(), len(shop.phases())) == ("shop:2", 2)
    assert actions(shop.roll_back(1)) == expected
    assert (shop.image(), shop.image("migrate", "jobs"), shop.image("seed", "jobs")) == ("shop:1", "shop:2", "shop:2")
    assert (shop.names("deployments"), shop.user.get("configmaps", "settings")["data"]) == (
        {"web", "legacy"},
        {"MODE": "a"},
    )
    assert shop.user.get("releases", "shop.3")["spec"]["rollbackTo"] == 1
    assert shop.release(*first[:4])["migrate"] == "skipped"
    shop.roll_back(2)
    assert (shop.image(), shop.names("deployments")) == ("shop:2", {"web", "extra"})


def test_a_rollback_neither_deletes_nor_changes_data(shop):
    shop.release(server(1), claim())
    grown = claim()
    grown["metadata"]["labels"] = {"backup": "daily"}
    shop.release(server(2), grown, claim(name="uploads"))
    assert actions(shop.roll_back(1)) == {"web": "configured", "data": "skipped", "uploads": "kept"}
    assert shop.names("persistentvolumeclaims") == {"data", "uploads"}
    assert shop.user.get("persistentvolumeclaims", "data")["metadata"]["labels"]["backup"] == "daily"


def test_a_changed_secret_returns_only_on_request(shop):
    shop.release(server(1), secret("leaked"))
    shop.release(server(2), secret("rotated"))
    assert (actions(shop.roll_back(1))["password"], password(shop)) == ("kept", "rotated")
    assert (actions(shop.roll_back(1, restores_secrets=True))["password"], password(shop)) == ("configured", "leaked")


def test_releases_with_some_of_the_objects_leave_the_others(shop):
    shop.release(server(1), server(1, "worker"), server(1, "db"))
    shop.release(server(2))
    shop.release(server(3), server(3, "worker"), server(1, "db"))
    shop.roll_back(2)
    assert [shop.image(name) for name in ("web", "worker", "db")] == ["shop:2", "shop:1", "shop:1"]


@pytest.mark.parametrize("apply_set", [ApplySet("shop"), None])
def test_a_rollback_deletes_only_what_a_later_release_has_created_and_still_has(shop, apply_set):
    shop.user.create(settings("a", "earlier"))
    shop.release(server(1), apply_set=apply_set)
    added = [settings("a", name) for name in ("earlier", "ours", "recreated", "taken")]
    shop.release(server(2), *added, apply_set=apply_set)
    shop.user.cluster.delete("configmaps", "recreated", shop.user.namespace)
    shop.user.ok("create configmap recreated --from-literal a=b")
    shop.release(settings("a", "taken"), apply_set=ApplySet("other", take_over=True), field_manager="other")
    name = next(name for name in shop.names("releases") if name.endswith(".2"))
    shop.roll_back(1, application=name.removesuffix(".2"))
    assert shop.names("configmaps") == {"earlier", "recreated", "taken"}


def test_a_release_that_was_undone_is_no_target(shop):
    shop.release(server(1))
    shop.apply(server(2, is_broken=True), release=ReleaseOptions(rolls_back_on_failure=True, timeout_seconds=0))
    with pytest.raises(ConflictError, match="is Undone"):
        shop.roll_back(2)


def test_the_history_shows_whether_a_release_became_ready(shop):
    shop.release(server(1), release=ReleaseOptions(records_readiness=True, commit="abc123"))
    record = shop.user.wait("releases", "shop.1", lambda record: record["status"]["phase"] == "Ready")
    assert (record["spec"]["commit"], record["spec"]["images"]) == ("abc123", ["shop:1"])
    shop.release(server(2, is_broken=True), release=ReleaseOptions(records_readiness=True))
    shop.release(server(3, is_broken=True), release=ReleaseOptions(records_readiness=True, timeout_seconds=0))
    shop.user.wait("releases", "shop.2", lambda record: record["status"]["phase"] == "Applied")
    shop.user.wait("releases", "shop.3", lambda record: record["status"]["phase"] == "Failed")


def test_a_conflict_names_its_remedy(shop):
    shop.release(settings("a"))
    shop.release(settings("b"))
    shop.user.cluster.patch("configmaps", "settings", {"data": {"MODE": "by-hand"}}, shop.user.namespace)
    assert "--force-conflicts" in shop.roll_back(1)[0].hint
    assert actions(shop.roll_back(1, force=True)) == {"settings": "configured"}


def test_a_rollback_to_a_partial_release_restores_the_pruned_settings_of_the_others(shop):
    shop.release(server(1), settings("a", "settings-a"), server(1, "worker", **reads("settings-a")))
    shop.release(server(2))
    shop.release(server(2), settings("b", "settings-b"), server(1, "worker", **reads("settings-b")))
    shop.user.ok("delete configmap settings-a")
    assert actions(shop.roll_back(2)).items() >= {("worker", "configured"), ("settings-a", "created")}


def test_a_generated_secret_returns_only_on_request(shop):
    def release(version, name):
        shop.release(server(version, **reads(name, "secretRef")), secret(str(version), name), prune=True)

    def read_secret():
        return shop.template()["spec"]["containers"][0]["envFrom"][0]["secretRef"]["name"]

    leaked, rotated, latest = (f"password-{letter * 10}" for letter in "bcd")
    release(1, leaked)
    release(2, rotated)
    assert actions(shop.roll_back(1))[rotated] == "kept"
    assert (shop.image(), read_secret()) == ("shop:1", rotated)
    release(4, latest)
    shop.roll_back(3)
    assert (shop.image(), read_secret()) == ("shop:1", latest)
    shop.roll_back(1, restores_secrets=True)
    assert read_secret() == leaked


@pytest.mark.parametrize("names", [("password", "password"), ("password-bbbbbbbbbb", "password-cccccccccc")])
def test_a_rollback_is_rejected_if_a_kept_secret_lacks_a_key(shop, names):
    shop.release(server(1), secret("a", names[0]))
    shop.release(server(2), secret("a", names[1]) | {"stringData": {"RENAMED": "a"}})
    with pytest.raises(ConflictError, match="no longer has the keys PASSWORD"):
        shop.roll_back(1)
    assert shop.image() == "shop:2"
    assert actions(shop.roll_back(1, restores_secrets=True))["web"] == "configured"


def test_the_command_repeats_a_rollback_that_has_failed(shop):
    shop.release(server(1, is_broken=True))
    shop.release(server(2))
    shop.roll_back(1, release=ReleaseOptions(records_readiness=True, timeout_seconds=0))
    shop.user.wait("releases", "shop.3", lambda record: record["status"]["phase"] == "Failed")
    assert "return to release 1 of shop" in shop.user.ok("rollback shop --dry-run")


def test_a_rollback_does_not_restore_uploaded_files_as_empty(shop):
    project = ApplySet("shop", prune=True, origin={"name": "shop"})
    shop.release(server(1), declare("v1", "Secret", "files"), apply_set=project)
    shop.release(server(2), apply_set=project)
    with pytest.raises(ConflictError, match="secret/files was pruned"):
        shop.roll_back(1)


def test_an_undone_release_does_not_decide_which_secret_is_current(shop):
    good, undone = "password-bbbbbbbbbb", "password-cccccccccc"
    for version in (1, 2):
        shop.release(server(version, **reads(good, "secretRef")), secret("a", good))
    failing = ReleaseOptions(rolls_back_on_failure=True, timeout_seconds=0)
    shop.apply(server(3, is_broken=True, **reads(undone, "secretRef")), secret("b", undone), release=failing)
    shop.release(server(4))
    shop.roll_back(1)
    assert shop.template()["spec"]["containers"][0]["envFrom"] == reads(good, "secretRef")["envFrom"]


def test_a_secret_is_renamed_only_in_its_own_namespace(shop):
    old, new = "password-bbbbbbbbbb", "password-cccccccccc"
    elsewhere = settings(old, shop.user.namespace)
    elsewhere["metadata"]["namespace"] = "default"
    shop.release(server(1), secret("a", old), elsewhere)
    shop.release(server(2), secret("b", new), elsewhere)
    assert actions(shop.roll_back(1))[shop.user.namespace] == "unchanged"
    assert shop.names("secrets") == {old, new}


def test_without_a_set_another_tools_object_of_the_same_name_stays(shop):
    shop.release(server(1), apply_set=None)
    shop.release(server(2), settings("ours"), apply_set=None)
    name = next(name for name in shop.names("releases") if name.endswith(".2"))
    shop.user.cluster.delete("configmaps", "settings", shop.user.namespace)
    shop.release(settings("theirs"), apply_set=None, field_manager="other")
    assert actions(shop.roll_back(1, application=name.removesuffix(".2")))["settings"] == "kept"
