"""Replicated files in a restore and in a drill."""

from tests.support.garage_servers import members
from tests.support.restores import item, restore_of
from windlass.apis.resources import DAEMONSETS, PODS, SECRETS, SERVICES
from windlass_garage import restoring
from windlass_garage.names import BUCKETS, LABEL, NAME, STORES


def labelled(resource, name, **fields):
    return item(resource, name, meta={"labels": {LABEL: NAME}}, **fields)


def store(version):
    status = {"layoutVersion": version, "members": members(a="Complete")}
    parts = [labelled(one, f"kube-system/{NAME}", data=version) for one in (SECRETS, SERVICES, DAEMONSETS)]
    return [item(STORES, "cluster", spec={"directory": "/files"}, status=status), *parts]


def test_the_store_and_newer_buckets_do_not_go_back_in_time():
    restore = restore_of(store(1), [*store(2), item(BUCKETS, "shop/new")])
    restoring.keep(restore)
    assert restore.objects.encoded() == restore.present.encoded()


def test_a_deleted_bucket_that_returns_is_configured_again():
    restore = restore_of([item(BUCKETS, "shop/old", status={"applied": "x"})], store(1))
    restoring.keep(restore)
    assert restore.objects.get(BUCKETS, "old", "shop")["status"] == {}


def test_the_loss_of_all_machines_names_where_the_files_are():
    restore = restore_of(store(1), None)
    restoring.forget_machines(restore)
    assert "in /files on node-a" in restore.warnings[0]


def test_a_drill_runs_no_server_and_has_no_key():
    owner = {"apiVersion": BUCKETS.api_version, "controller": True}
    key = item(SECRETS, "shop/media-bucket", meta={"ownerReferences": [owner]})
    tenants = labelled(SECRETS, "shop/own")
    restore = restore_of([*store(1), labelled(PODS, "kube-system/a"), item(BUCKETS, "shop/media"), key, tenants], None)
    restoring.silence(restore)
    kinds = (STORES, BUCKETS, SECRETS, SERVICES, DAEMONSETS, PODS)
    assert [restore.name_of(obj) for kind in kinds for obj in restore.objects.of(kind)] == ["shop/own"]
