"""The page of volume backups. No controller runs them here: each test writes the status that it needs."""

from functools import partial

import pytest
from playwright.sync_api import expect

from tests.support.dashboard import gateway_thread, user_kubeconfig
from tests.support.dashboard_pages import MARKUP, SECONDS, button, confirm, link, logged_in, visit
from tests.support.pods import pod_manifest
from tests.support.volume_moves import claim, mounting
from windlass.apis.resources import PERSISTENTVOLUMECLAIMS
from windlass.client import Client
from windlass.objects import new_controller_ref
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_backups.commands.restore import _new_claim
from windlass_backups.names import BACKUPS, MOVES, OTHER_WRITER, REPOSITORIES, RESTORES, SCHEDULED, TEMPORARY
from windlass_kinds.objects.docker_volumes import DockerVolumeRequest

pytestmark = [
    pytest.mark.chromium,
    pytest.mark.filterwarnings("ignore::windlass.testing.cluster.PluginEffectWarning"),
]

CLAIMS = PERSISTENTVOLUMECLAIMS
FORMER = {"labels": {"app": "db"}, "storageClassName": "fast", "accessModes": ["ReadWriteOnce"], "storage": "2Gi"}
GOOD = {"phase": "Succeeded", "pointInTime": "2020-01-01T00:00:00Z", "sizeBytes": 3 << 20, "claim": FORMER}
IN_DOCKER = GOOD | {"claim": FORMER | {"dockerVolume": DockerVolumeRequest("shop_data").to_annotation()}}
NO_NODES = {"nodes": 0, "scheduler": False, "controllers": ["serviceaccount", "clusterrole-aggregation"]}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), ClusterOptions(**NO_NODES)) as cluster:
        yield cluster


@pytest.fixture
def add_repository(cluster):
    def add(name):
        spec = {"url": f"/backups/{name}", "secretName": "backups"}
        cluster.apply(manifest(REPOSITORIES, "BackupRepository", {"name": name}, spec))

    yield add
    for found in cluster.list(REPOSITORIES.plural):
        cluster.delete(REPOSITORIES.plural, found["metadata"]["name"])


@pytest.fixture
def data(cluster, namespace):
    """The bound claim `data`."""
    (created,) = cluster.apply(claim("data", namespace=namespace))
    return set_status(cluster, CLAIMS, created, phase="Bound")


def manifest(resource, kind, metadata, spec):
    return {"apiVersion": resource.api_version, "kind": kind, "metadata": metadata, "spec": spec}


def set_status(cluster, resource, obj, **status):
    return cluster.run(partial(Client.update, resource=resource, obj=obj | {"status": status}, subresource="status"))


def add_backup(cluster, namespace, name, status=GOOD, claim_name="data", **metadata):
    metadata |= {"name": name, "namespace": namespace, "labels": {SCHEDULED: "main"}}
    (created,) = cluster.apply(manifest(BACKUPS, "VolumeBackup", metadata, {"claimName": claim_name}))
    return set_status(cluster, BACKUPS, created, **status)


def row(page, name):
    return page.locator(".list tr").filter(has=link(page, name))


def open_history(page, namespace):
    visit(page, f"x/volume-backups?claim={namespace}/data")


def assert_created_as_by_the_command(cluster, backup, name):
    expected = _new_claim(backup, name, "", "", lazy=False)
    found = cluster.get(CLAIMS.plural, name, expected["metadata"]["namespace"])
    assert found["metadata"].get("labels") == expected["metadata"].get("labels")
    assert found["metadata"]["annotations"] == expected["metadata"]["annotations"]
    assert {key: found["spec"][key] for key in expected["spec"]} == expected["spec"]


@pytest.mark.usefixtures("data")
def test_history_is_in_the_real_order_and_shows_failures_as_text(page, cluster, namespace):
    add_backup(cluster, namespace, "fast-clock", GOOD | {"sequence": 1, "pointInTime": "2021-01-01T00:00:00Z"})
    add_backup(cluster, namespace, "bad", {"phase": "Failed", "sequence": 4, "message": MARKUP})
    add_backup(cluster, namespace, "good", GOOD | {"sequence": 2})
    other = GOOD | {"sequence": 3, "sizeBytes": 0, "pointInTime": "2022-01-01T00:00:00Z"}
    add_backup(cluster, namespace, "theirs", other, annotations={OTHER_WRITER: "twin"})
    add_backup(cluster, namespace, "unrelated", claim_name="logs")
    cluster.apply(claim("scratch", namespace=namespace, labels={TEMPORARY: "true"}))
    visit(page, f"x/volume-backups?namespace={namespace}")
    expect(row(page, "data")).to_contain_text(MARKUP)
    expect(row(page, "data").locator("time")).to_have_attribute("datetime", GOOD["pointInTime"])
    expect(link(page, "History and restore")).to_have_count(2)
    link(row(page, "data"), "History and restore").click()
    expect(page.locator(".list td:first-child")).to_have_text(["bad", "theirs", "good", "fast-clock"])
    expect(row(page, "bad")).to_contain_text(MARKUP)
    expect(row(page, "bad").get_by_role("button")).to_have_count(0)
    button(row(page, "theirs"), "Restore").click()
    for warning in ("This backup is empty", "Another cluster, twin", "deleted and created again"):
        expect(page.get_by_role("dialog")).to_contain_text(warning)
    confirm(page, "Cancel")


@pytest.mark.usefixtures("data")
def test_backing_up_needs_a_repository_and_a_double_click_starts_one(page, cluster, namespace, add_repository):
    cluster.apply(claim("unbound", namespace=namespace))
    visit(page, f"x/volume-backups?namespace={namespace}")
    expect(page.get_by_text("windlass volumes repository add")).to_be_visible()
    expect(button(row(page, "data"), "Back up now")).to_be_disabled()
    add_repository("main")
    add_repository("offsite")
    expect(link(page, "offsite")).to_be_visible()
    expect(button(row(page, "unbound"), "Back up now")).to_have_attribute("title", "The claim has no volume yet")
    button(row(page, "data"), "Back up now").click()
    page.get_by_role("dialog").get_by_label("Repository").select_option("offsite")
    posts = []
    page.on("request", lambda request: request.url.endswith("/volumebackups") and posts.append(request))
    button(page.get_by_role("dialog"), "Back up now").evaluate("button => [button.click(), button.click()]")
    expect(row(page, "data")).to_contain_text("Pending")
    assert len(posts) == 1
    (backup,) = cluster.list(BACKUPS.plural, namespace)
    assert backup["spec"] == {"claimName": "data", "repository": "offsite"}
    progress = {"bytesDone": 1 << 20, "totalBytes": 4 << 20}
    set_status(cluster, BACKUPS, backup, phase="Running", node="node1", progress=progress)
    expect(row(page, "data")).to_contain_text("Running 1 MiB of 4 MiB, on node node1")


def test_restore_creates_a_claim_and_never_changes_one(page, cluster, namespace, data):
    backup = add_backup(cluster, namespace, "good", IN_DOCKER)
    open_history(page, namespace)
    button(page, "Restore").click()
    dialog, name = page.get_by_role("dialog"), page.get_by_label("Name of the new claim")
    expect(dialog).to_contain_text("Claim data and its workloads are not changed")
    expect(name).to_have_value("data-restored")
    for text, error in (("data", "Claim data exists, and was not changed"), ("No Name", "metadata.name")):
        name.fill(text)
        button(dialog, "Restore").click()
        expect(dialog.get_by_role("status")).to_contain_text(error)
    name.fill("copy")
    confirm(page, "Restore")
    assert_created_as_by_the_command(cluster, backup, "copy")
    assert cluster.get(CLAIMS.plural, "data", namespace) == data
    assert cluster.list(MOVES.plural, namespace) == []

    copy = cluster.get(CLAIMS.plural, "copy", namespace)
    for task, owner, status in (
        ("earlier", data, {"phase": "Running"}),
        ("own", copy, {"phase": "Failed", "message": MARKUP}),
    ):
        metadata = {"name": task, "namespace": namespace, "ownerReferences": [new_controller_ref(owner)]}
        (created,) = cluster.apply(
            manifest(RESTORES, "VolumeRestore", metadata, {"claimName": "copy", "backupName": "good"})
        )
        set_status(cluster, RESTORES, created, **status)
    expect(page.get_by_label("Restores")).to_contain_text(f"Failed {MARKUP} (The claim stays Pending.")
    set_status(cluster, CLAIMS, copy, phase="Bound")
    expect(page.get_by_label("Restores").locator(".badge")).to_have_text("Restored")


@pytest.mark.usefixtures("data")
def test_a_rollback_names_the_pods_and_needs_the_claims_name(page, cluster, namespace):
    backup = add_backup(cluster, namespace, "good")
    pods = {name: pod_manifest(name, namespace=namespace, volumes=mounting("data")) for name in ("bare", "db-0")}
    pods["db-0"]["metadata"]["ownerReferences"] = [new_controller_ref(backup)]
    cluster.apply(*pods.values(), pod_manifest("unrelated", namespace=namespace))
    open_history(page, namespace)
    button(page, "Roll back").click()
    dialog = page.get_by_role("dialog")
    expect(dialog).to_contain_text("these pods are stopped and replaced: bare, db-0.")
    expect(dialog).to_contain_text("no controller would replace them: bare.")
    page.get_by_label("To confirm").fill("dat")
    button(dialog, "Roll back").click()
    expect(dialog).to_contain_text("Nothing was changed")
    assert cluster.list(MOVES.plural, namespace) == []
    page.get_by_label("To confirm").fill("data")
    confirm(page, "Roll back")
    (move,) = cluster.list(MOVES.plural, namespace)
    assert move["spec"] == {"claimName": "data", "backupName": "good"}
    move = set_status(cluster, MOVES, move, phase="Failed", message=MARKUP)
    expect(page.get_by_label("Restores")).to_contain_text(f"Failed {MARKUP}")
    volume = {"claimName": "data", "claimUID": "1", "oldVolume": "pv-old", "backupName": "good"}
    set_status(cluster, MOVES, move, phase="Succeeded", volumes=[volume])
    expect(page.get_by_label("Restores")).to_contain_text("windlass volumes discard pv-old")


def test_deleted_claim_is_restored_under_its_name(page, cluster, namespace, add_repository):
    add_repository("main")
    backup = add_backup(cluster, namespace, "good", IN_DOCKER)
    visit(page, f"x/volume-backups?namespace={namespace}")
    link(page.get_by_role("row").filter(has_text="data (deleted)"), "History and restore").click()
    expect(page.get_by_text("This claim is deleted")).to_be_visible()
    for action in ("Back up now", "Roll back"):
        expect(button(page, action)).to_have_attribute("title", "The claim is deleted")
        expect(button(page, action)).to_be_disabled()
    button(page, "Restore").click()
    confirm(page, "Restore")
    assert_created_as_by_the_command(cluster, backup, "data")


@pytest.mark.usefixtures("data")
@pytest.mark.parametrize(("role", "allowed"), [("view", ()), ("edit", ("Back up now", "Restore"))])
def test_the_buttons_follow_the_users_role(browser, cluster, namespace, role, allowed):
    binding = {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding"}
    binding["metadata"] = {"name": role, "namespace": namespace}
    binding["roleRef"] = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role}
    cluster.apply(binding | {"subjects": [{"kind": "User", "name": role}]})
    cluster.wait_for("clusterroles", role, lambda it: "volumemoves" in str(it["rules"]), seconds=SECONDS)
    add_backup(cluster, namespace, "good")
    with (
        gateway_thread(user_kubeconfig(cluster, role), namespace=namespace) as gateway,
        logged_in(browser, gateway) as page,
    ):
        open_history(page, namespace)
        for action in {"Back up now", "Restore", "Roll back"}.difference(allowed):
            expect(button(page, action).and_(page.get_by_title("You may not create"))).to_be_disabled()
        for action in allowed:
            expect(button(page, action)).to_be_enabled()
        if allowed:  # a tenant cannot see that there is no repository
            button(page, "Back up now").click()
            button(page.get_by_role("dialog"), "Back up now").click()
            expect(page.get_by_role("dialog")).to_contain_text("may use no such BackupRepository")


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"blocked": ["windlass-backups"]}, "There is no such page."),
        ({"disabled": ["kinds/VolumeBackup"]}, "This cluster does not serve backups."),
    ],
)
def test_without_backups_nothing_can_be_started(browser, tmp_path, options, text):
    with (
        InProcessCluster(tmp_path, ClusterOptions(**NO_NODES, **options)) as cluster,
        gateway_thread(cluster.kubeconfig) as gateway,
        logged_in(browser, gateway) as page,
    ):
        set_status(cluster, CLAIMS, cluster.apply(claim("data"))[0], phase="Bound")
        visit(page, "x/volume-backups")
        expect(page.get_by_text(text)).to_be_visible()
        expect(page.get_by_role("button", name="Back up now", disabled=False)).to_have_count(0)
