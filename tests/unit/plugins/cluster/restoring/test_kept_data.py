"""A restore detaches no data and repeats no work, and a drill has no effect outside."""

import pytest

from tests.support.restores import has, item, planned, restore_of
from windlass.apis import resources as api
from windlass.plugin.interfaces.volume_secrets import SECRET_NAME, SECRET_NAMESPACE
from windlass_backups.moves.model import OLD_COPY
from windlass_backups.names import MOVES, REPOSITORIES
from windlass_cluster.rollouts.wire import ROLLOUTS
from windlass_images.references import PUSHED_IMAGES
from windlass_kinds.objects.volumes import GRANTED_TO, PROVISIONED_BY
from windlass_network.acme.history import LABEL as ACME_HISTORY
from windlass_network.ingress.challenges import ACME_ACCOUNT
from windlass_notify import restoring as notify
from windlass_notify.names import TARGETS

CLAIMS = api.PERSISTENTVOLUMECLAIMS
VOLUMES = api.PERSISTENTVOLUMES
POLICY = "persistentVolumeReclaimPolicy"


def bound(volume, path="shop/data", *, phase="Bound", annotations=None, **meta):
    """Return a claim and its volume."""
    claim = item(CLAIMS, path, meta={"uid": f"for-{volume}", **meta}, spec={"volumeName": volume})
    reference = {key: claim[1]["metadata"][key] for key in ("name", "namespace", "uid")}
    spec = {"claimRef": reference, "storageClassName": "nas", POLICY: "Delete" if phase == "Bound" else "Retain"}
    annotated = {"annotations": {PROVISIONED_BY: "test", **(annotations or {})}}
    return [claim, item(VOLUMES, volume, meta=annotated, spec=spec, status={"phase": phase})]


def pod(name, node, owner="set"):
    spec = {"nodeName": node, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    owners = [{"controller": True, "kind": "ReplicaSet", "uid": owner}] if owner else []
    return item(api.PODS, f"shop/{name}", meta={"ownerReferences": owners}, spec=spec)


OLD = bound("old", phase="Released", annotations={OLD_COPY: "one"})[1]


def test_a_moved_claim_keeps_its_volume_and_its_pods_follow_it():
    now = [*bound("new"), OLD, pod("second", "two")]
    restore = planned([*bound("old"), pod("first", "one"), pod("bare", "one", "")], [*now, pod("later", "two", "x")])
    assert has(restore, *now)
    nodes = {one["metadata"]["name"]: one["spec"].get("nodeName") for one in restore.objects.of(api.PODS)}
    assert nodes == {"second": "two", "bare": None}
    assert restore.notes == ["keep claims on their current volumes (see --allow-old-volumes): shop/data"]


def test_a_discarded_copy_does_not_come_back():
    assert planned(bound("old"), bound("new")).objects.get(VOLUMES, "old") is None


def test_on_request_claims_go_back_and_no_data_is_deleted():
    same = bound("same", "shop/same")
    now = [*bound("new"), OLD, *bound("other", "shop/newer"), *same]
    restore = planned([*bound("old"), *same], now, allows_old_volumes=True)
    assert restore.objects.of(CLAIMS) == [bound("old")[0][1], same[0][1]]
    assert has(restore, *same)
    assert {restore.objects.get(VOLUMES, name)["spec"][POLICY] for name in ("new", "other")} == {"Retain"}
    assert OLD_COPY not in restore.objects.get(VOLUMES, "old")["metadata"]["annotations"]
    assert restore.objects.get(VOLUMES, "old")["spec"][POLICY] == "Delete"
    assert all(OLD_COPY in restore.objects.get(VOLUMES, name)["metadata"]["annotations"] for name in ("new", "other"))
    assert restore.notes[0].endswith("shop/data from new, shop/newer from other")


def test_a_newer_remote_claim_keeps_what_it_needs_and_outlives_its_owner():
    claim, volume = bound("new", "lab/data", ownerReferences=[{"uid": "newer"}], annotations={GRANTED_TO: "two"})
    parameters = {SECRET_NAME: "nas", SECRET_NAMESPACE: "kube-system"}
    needed = [volume, item(api.NAMESPACES, "lab"), item(api.SECRETS, "kube-system/nas")]
    classes = [item(api.STORAGECLASSES, name, parameters=parameters) for name in ("nas", "unused")]
    restore = planned([], [claim, *needed, *classes, item(CLAIMS, "shop/empty", spec={})])
    assert has(restore, *needed)
    assert restore.objects.of(CLAIMS) == [bound("new", "lab/data")[0][1]]
    assert [one["metadata"]["name"] for one in restore.objects.of(api.STORAGECLASSES)] == ["nas"]
    assert restore.notes[0].endswith(": lab/data")


def test_a_claim_that_was_pending_keeps_the_volume_that_it_got():
    assert has(planned([item(CLAIMS, "shop/data", spec={})], bound("new")), *bound("new"))


def test_a_deletion_that_still_waits_is_undone():
    restore = planned(
        bound("old"), [*bound("old", deletionTimestamp="now"), *bound("x", "shop/x", deletionTimestamp="now")]
    )
    assert restore.objects.of(CLAIMS) == [bound("old")[0][1]]


def test_a_deleted_claim_gets_its_last_volume():
    restore = planned(bound("old"), [OLD, bound("new", phase="Released")[1]])
    assert restore.objects.get(CLAIMS, "data", "shop")["spec"]["volumeName"] == "new"
    assert restore.objects.get(VOLUMES, "new")["spec"]["claimRef"]["uid"] == "for-old"


@pytest.mark.parametrize(
    ("now", "warning"),
    [([], "was deleted"), ([OLD], "is outdated"), (bound("old", "shop/other"), "now belongs to shop/other")],
)
def test_a_claim_that_comes_back_without_its_data_is_named(now, warning):
    (printed,) = planned(bound("old"), now).warnings
    assert "shop/data" in printed
    assert warning in printed


def test_without_the_store_the_disk_shows_newer_volumes(tmp_path):
    records = tmp_path / "agent/one/claim-names"
    records.mkdir(parents=True)
    for name in ("old", "new"):
        (records / name).write_text("shop/data")
    restore = planned(bound("old"), None, data_dir=tmp_path)
    (warning,) = restore.warnings
    assert warning.startswith("claim shop/data got the volume new")
    assert restore.notes[0].endswith(": shop/data")


def test_a_move_continues_between_deleting_its_claim_and_creating_it():
    entry = {"claimName": "data", "oldVolume": "old", "newVolume": "new"}
    reserved = item(VOLUMES, "new", spec={"claimRef": {"namespace": "shop", "name": "data"}})
    now = [item(MOVES, "shop/move", status={"phase": "Switching", "volumes": [entry]}), OLD, reserved]
    restore = planned([*bound("old"), item(MOVES, "shop/finished-since"), pod("first", "one")], now)
    assert has(restore, *now)
    assert restore.objects.of(CLAIMS) == restore.objects.of(api.PODS) == []
    assert len(restore.objects.of(MOVES)) == 1


def test_snapshots_follow_their_data():
    def snapshot(name, policy="Delete"):
        spec = {"deletionPolicy": policy, "volumeSnapshotRef": {"namespace": "shop", "name": name}}
        return [item(api.VOLUMESNAPSHOTS, f"shop/{name}"), item(api.VOLUMESNAPSHOTCONTENTS, name, spec=spec)]

    restore = planned([*snapshot("deleted"), *snapshot("retained", "Retain")], snapshot("newer"))
    for resource in (api.VOLUMESNAPSHOTS, api.VOLUMESNAPSHOTCONTENTS):
        assert [one["metadata"]["name"] for one in restore.objects.of(resource)] == ["retained", "newer"]


def test_backups_continue_and_finished_work_is_not_repeated():
    then = [
        item(api.JOBS, "shop/bill"),
        item(api.CRONJOBS, "shop/mail"),
        item(ROLLOUTS, "cluster", spec={"phase": "Rolling"}),
    ]
    now = [
        item(api.JOBS, "shop/bill", status={"conditions": [{"type": "Complete", "status": "True"}]}),
        item(api.CRONJOBS, "shop/mail", status={"lastScheduleTime": "today"}),
        item(REPOSITORIES, "main", spec={"secretName": "main"}),
        item(api.SECRETS, "kube-system/main"),
        item(api.CONFIGMAPS, "kube-system/backup-writer"),
    ]
    restore = planned(then, now)
    assert has(restore, *now)
    assert restore.objects.get(ROLLOUTS, "cluster")["spec"]["phase"] == "RolledBack"


@pytest.mark.parametrize("is_drill", [True, False])
def test_only_a_drill_loses_its_ways_out(is_drill):
    template = {"spec": {"containers": [], "volumes": [{"name": "a", "nfs": {"server": "nas", "path": "/"}}]}}
    webhook = {"name": "billing", "clientConfig": {"url": "https://billing.test"}, "sideEffects": "NoneOnDryRun"}
    outward = [
        item(api.DEPLOYMENTS, "shop/web", kind="Deployment", spec={"template": template}),
        item(api.SECRETS, "kube-system/nas", type="windlass.dev/storage"),
        item(api.VALIDATINGWEBHOOKCONFIGURATIONS, "billing", webhooks=[webhook]),
    ]
    sections = {"windlass-audit": {"path": "/audit"}, "windlass-runtime-docker": {"endpoint": "tcp://old:2375"}}
    of_machines = [item(api.RESOURCESLICES, "gpus"), item(api.RESOURCECLAIMS, "shop/gpu", status={"allocation": {}})]
    restore = planned(outward + of_machines, None, node_name="new", is_drill=is_drill, configurations=[sections])
    assert {has(restore, one) for one in outward} == {not is_drill}
    assert (sections == {"windlass-runtime-docker": {}}) is is_drill
    assert not any(has(restore, one) for one in of_machines)


def test_no_message_is_repeated_or_sent_by_a_drill():
    def target(name, *outbox):
        return [
            item(TARGETS, name, status={"outbox": outbox}),
            item(api.SECRETS, f"kube-system/windlass-notify-{name}"),
        ]

    restore = restore_of([*target("ops", "sent since"), *target("removed")], target("ops"))
    notify.keep(restore)
    assert restore.objects.encoded() == restore.present.encoded()
    notify.silence(restore)
    assert restore.objects.of(TARGETS) == restore.objects.of(api.SECRETS) == []


def image(name, digit, tag=""):
    return item(PUSHED_IMAGES, f"shop/{name}", spec={"repository": "web", "tag": tag, "digest": "sha256:" + digit * 64})


def test_a_tag_goes_back_and_newer_images_stay():
    then = [image("tagged", "1", "latest"), image("first", "1")]
    restore = planned(then, [image("tagged", "2", "latest"), image("first", "1"), image("second", "2")])
    assert has(restore, *then, image("second", "2"))
    assert not restore.warnings


def test_a_tag_whose_image_was_deleted_is_reported():
    (warning,) = planned([image("tagged", "1", "latest"), image("first", "1")], []).warnings
    assert warning.endswith("shop/web:latest; push it again")


def test_the_acme_account_and_its_orders_do_not_go_back():
    def objects(value):
        return [
            item(api.SECRETS, ACME_ACCOUNT, data={"key": value}),
            item(api.CONFIGMAPS, "kube-system/orders", meta={"labels": {ACME_HISTORY: "true"}}, data={"key": value}),
            item(api.CONFIGMAPS, "kube-system/other", data={"key": value}),
        ]

    then = objects("b2xk")
    now = objects("bmV3")
    assert has(planned(then, now), now[0], now[1], then[2])


def test_a_namespace_that_was_terminating_does_not_delete_its_successor_s_claims():
    now = [item(api.NAMESPACES, "shop", meta={"uid": "new"}), *bound("new")]
    assert has(planned([item(api.NAMESPACES, "shop", meta={"deletionTimestamp": "then"})], now), *now)


@pytest.mark.parametrize(
    ("meta", "is_owned"), [({}, True), ({"deletionTimestamp": "then"}, False), ({"uid": "x"}, False)]
)
def test_an_owner_that_was_being_deleted_does_not_delete_the_current_claim(meta, is_owned):
    then = [item(api.CONFIGMAPS, "shop/owner", meta=meta), *bound("old", ownerReferences=[{"uid": "uid-owner"}])]
    (claim,) = planned(then, bound("new")).objects.of(CLAIMS)
    assert ("ownerReferences" in claim["metadata"]) is is_owned
