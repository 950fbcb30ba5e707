"""Databases in a restore of the cluster, and in a drill."""

import json

import pytest

from tests.support.postgres import BACKUP, NAMES, database
from tests.support.restores import item, restore_of
from windlass.apis.resources import ENDPOINTS, NAMESPACES, PERSISTENTVOLUMECLAIMS, STATEFULSETS
from windlass_postgres import restoring
from windlass_postgres.manifests import stateful_set_spec
from windlass_postgres.names import DATABASES

ARCHIVED = {"lastBackupTime": "2027-01-09T00:00:00Z"}


def ours(resource, name, annotations=None, **content):
    return item(resource, f"default/{name}", meta={"labels": NAMES.labels, "annotations": annotations or {}}, **content)


def objects(leader=2, archive=None, **spec):
    wanted = database(**spec)
    status = {"primary": NAMES.pod(leader), "archive": archive}
    return [
        item(NAMESPACES, "default"),
        item(DATABASES, "default/shop", spec=wanted["spec"], status=status),
        ours(ENDPOINTS, NAMES.scope, {"leader": NAMES.pod(leader)}),
        ours(STATEFULSETS, NAMES.scope, spec=stateful_set_spec(wanted, range(3), None)),
        *(ours(PERSISTENTVOLUMECLAIMS, NAMES.claim(ordinal)) for ordinal in range(3)),
        item(PERSISTENTVOLUMECLAIMS, "default/uploads"),
    ]


def claims_of(restore):
    return sorted(claim["metadata"]["name"] for claim in restore.objects.of(PERSISTENTVOLUMECLAIMS))


@pytest.mark.parametrize(("present", "expected"), [(objects(leader=0), {"leader": NAMES.pod(0)}), (None, {})])
def test_an_earlier_lease_never_comes_back(present, expected):
    restore = restore_of(objects(), present)
    restoring.keep(restore)
    assert [record["metadata"]["annotations"] for record in restore.objects.of(ENDPOINTS)] == [expected]


@pytest.mark.parametrize("options", [{}, {"backup": dict(BACKUP), "archive": ARCHIVED | {"error": "full"}}])
def test_without_a_working_archive_the_primary_s_volume_is_restored(options):
    restore = restore_of(objects(**options), None)
    restore.notes += [f"fill claim default/{NAMES.claim(ordinal)} from its backup" for ordinal in range(3)]
    restoring.forget_machines(restore)
    (stateful_set,) = restore.objects.of(STATEFULSETS)
    assert claims_of(restore) == [NAMES.claim(2), "uploads"]
    assert [note.split()[2] for note in restore.notes[:-1]] == [f"default/{NAMES.claim(2)}"]
    assert (stateful_set["spec"]["ordinals"], stateful_set["spec"]["replicas"]) == ({"start": 2}, 1)
    assert not restore.objects.of(ENDPOINTS)
    assert "set `spec.instances` to 3 again" in restore.warnings[0]


@pytest.mark.parametrize("is_drill", [True, False])
def test_a_copy_reads_the_archive_and_cannot_write_to_it(is_drill):
    restore = restore_of(objects(backup=dict(BACKUP), archive=ARCHIVED), None)
    restore.is_drill = is_drill
    restoring.forget_machines(restore)
    (restored,) = restore.objects.of(DATABASES)
    (stateful_set,) = restore.objects.of(STATEFULSETS)
    pod = stateful_set["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert claims_of(restore) == ["uploads"]
    assert (restored["spec"]["restore"], restored["spec"]["backup"]["readOnly"]) == ({"source": "shop"}, True)
    assert "archive-push" not in json.dumps(pod)
    assert "initContainers" not in pod
    assert [mount["readOnly"] for mount in container["volumeMounts"] if mount["name"] == "archive"] == [True]
    assert bool(restore.warnings) is not is_drill  # a drill's copy is not meant to grow or to archive


def test_rejected_settings_do_not_keep_a_restored_database_from_starting():
    restore = restore_of(objects(), None)
    (restored,) = restore.objects.of(DATABASES)
    restored["spec"]["parameters"] = {"timezone": "Berlinn"}
    restored["status"]["parameterError"] = "invalid value"
    restoring.forget_machines(restore)
    assert "parameters" not in restored["spec"]
    assert "starts without `spec.parameters`: invalid value" in restore.warnings[-1]
