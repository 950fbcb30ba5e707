"""`windlass releases` and `windlass rollback`."""

import json

import pytest

from tests.support.terminal import on_terminal
from tests.support.waiting import wait_until
from tests.unit.plugins.apiserver.releases.conftest import Shop, secret, server, settings
from windlass import WindlassError
from windlass.client.manifests import ApplySet, ReleaseOptions
from windlass_cli.release_history import Application, failed_since, previous_release


@pytest.fixture
def shop(user, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Shop(user)


def mode(shop):
    return shop.user.get("configmaps", "settings")["data"]["MODE"]


def release_modes(shop, *modes, name="shop"):
    for value in modes:
        shop.release(settings(value), apply_set=ApplySet(name, is_named=True))


def history(text):
    """`Ready>2` is a rollback to release 2."""
    entries = (word.partition(">") for word in text.split())
    return [
        {"spec": {"number": number} | ({"rollbackTo": int(target)} if target else {}), "status": {"phase": phase}}
        for number, (phase, _, target) in enumerate(entries, 1)
    ]


@pytest.mark.parametrize(
    ("releases", "expected"),
    [
        ("Ready Applied Ready", 2),
        ("Ready Failed", 1),
        ("Ready Waiting", 1),
        ("Ready Running", 1),
        ("Ready Failed Undone Ready", 1),
        ("Ready Ready Ready Ready>2", 1),
        ("Ready Ready Ready Ready>2 Ready", 4),
        ("Ready Ready Ready Ready>2 Ready Ready>4", 1),
    ],
)
def test_the_default_target(releases, expected):
    assert previous_release(Application("prod", "shop"), history(releases))["spec"]["number"] == expected


@pytest.mark.parametrize(
    ("releases", "expected"),
    [("Ready Failed Undone Ready", [2]), ("Ready Failed", []), ("Ready Ready Failed Ready>2", [])],
)
def test_the_failed_releases_that_a_rollback_skips(releases, expected):
    assert failed_since(history(releases), 1) == expected


@pytest.mark.parametrize(
    ("releases", "message"),
    [
        ("Ready", "no successful release before 1"),
        ("Failed Ready", "no successful release before 2"),
        ("Ready Ready Ready>1", "no successful release before 1"),
        ("Undone", "already undone release 1$"),
        ("Ready Ready Undone", "already undone release 3; .* `windlass rollback shop -n prod 1`"),
    ],
)
def test_no_default_target(releases, message):
    with pytest.raises(WindlassError, match=message):
        previous_release(Application("prod", "shop"), history(releases))


def test_the_history_is_listed(shop):
    shop.release(server(1), release=ReleaseOptions(commit="0123456789abcdef"))
    shop.apply(server(2, is_broken=True), release=ReleaseOptions(rolls_back_on_failure=True, timeout_seconds=1))
    done = shop.user("releases shop")
    assert done.rows[0] == ["APPLICATION", "RELEASE", "TIME", "USER", "COMMIT", "RESULT", "IMAGES"]
    assert [row[:2] + row[4:] for row in done.rows[1:3]] == [
        ["shop", "1", "0123456", "Applied", "shop:1"],
        ["shop", "2", "-", "Undone", "shop:2"],
    ]
    assert "Release 2 of shop has failed:\n  timed out" in done.out
    assert len(shop.user("releases").rows) == 3
    assert [shop.user.namespace, "shop", "2"] in [row[:3] for row in shop.user.run("releases -A").rows]
    assert [item["spec"]["number"] for item in json.loads(shop.user.ok("releases -o json"))["items"]] == [1, 2]


def test_each_rollback_goes_further_back(shop):
    release_modes(shop, "a", "b", "c")
    assert "configmap/settings configured (dry run)" in shop.user.ok("rollback --dry-run")
    assert mode(shop) == "c"
    assert shop.user.ok("rollback shop").endswith("Rolled back to release 2 of shop.\n")
    assert mode(shop) == "b"
    shop.user.ok("rollback --wait")
    assert mode(shop) == "a"
    shop.user.ok("rollback 3")
    assert mode(shop) == "c"
    assert "Applied (rollback to 3)" in shop.user.ok("releases")
    assert "has no release 9, only 1, 2, 3, 4, 5, 6" in shop.user("rollback shop 9").err


def test_a_skipped_release_is_named(shop):
    shop.release(server(1))
    shop.apply(server(2, is_broken=True), release=ReleaseOptions(records_readiness=True, timeout_seconds=1))
    wait_until(lambda: "Failed" in shop.user.ok("releases"))
    shop.release(server(3))
    command = f"windlass rollback shop -n {shop.user.namespace} 2"
    assert f"Skipping the failed release 2. To use it, run `{command}`." in shop.user.ok("rollback --dry-run")
    assert "Skipping" not in shop.user.ok("rollback 1 --dry-run")


def test_a_changed_secret_returns_only_on_request(shop):
    shop.release(secret("old"))
    shop.release(secret("new"))
    done = shop.user("rollback")
    assert "secret/password kept (dry run): it has changed since; --secrets" in done.out
    assert (done.code, "differs only in Secrets" in done.err) == (1, True)
    assert shop.user.ok("rollback 1").endswith("No object would change.\n")
    shop.user.ok("rollback --secrets")
    assert shop.user.get("secrets", "password")["data"] == {"PASSWORD": "b2xk"}


def test_a_derived_name_needs_no_hash(shop, tmp_path):
    shop.release(secret("other"))
    for value in "ab":
        (tmp_path / "site.yaml").write_text(json.dumps(settings(value)))
        shop.user.ok("apply -f site.yaml")
    assert "there are several applications" in shop.user("rollback").err
    assert "no application sit has releases" in shop.user("rollback sit").err
    assert shop.user("rollback", "").code == 2  # an unset variable in a script
    shop.user.ok("rollback site")
    assert mode(shop) == "a"


def test_an_application_of_another_namespace_is_only_named(shop):
    release_modes(shop, "a", "b", name="elsewhere")
    done = shop.user.run("rollback elsewhere")
    assert done.code == 1
    assert f"did you mean `elsewhere -n {shop.user.namespace}`?" in done.err
    assert mode(shop) == "b"


def test_a_compose_project_is_found_by_its_name_or_directory(shop, tmp_path):
    project = shop.user.namespace
    release_modes(shop, "a", "b", "c", name=f"compose-{project}")
    assert shop.user.run(f"rollback {project}").code == 0
    assert mode(shop) == "b"
    (tmp_path / "compose.yaml").write_text("name: undeployed\nservices: {web: {image: web}}")
    assert "has no releases; name an application" in shop.user("rollback").err
    (tmp_path / "compose.yaml").write_text(f"name: {project}\nservices: {{web: {{image: web}}}}")
    assert shop.user.run("rollback").code == 0
    assert mode(shop) == "a"


@pytest.mark.long
@pytest.mark.parametrize(("reply", "expected"), [("n", "b"), ("y", "a")])
def test_a_terminal_is_asked(shop, reply, expected):
    release_modes(shop, "a", "b")
    on_terminal(["rollback", "-n", shop.user.namespace], ("Return to release 1 of shop?", f"{reply}\n"), fresh=True)
    assert mode(shop) == expected
