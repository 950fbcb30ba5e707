"""The kind and the operator in a cluster whose pods are simulated."""

import base64
import json
import ssl

import pytest

from tests.support.postgres import BACKUP, NAMES, PRIMARY, database
from tests.support.waiting import wait_until
from windlass import ApiError
from windlass.testing.cluster import ClusterOptions, InProcessCluster
from windlass_postgres import controller, plugin

KEPT = ("persistentvolumeclaims", "secrets", "endpoints")


@pytest.fixture(scope="module")
def idle_cluster(tmp_path_factory):
    options = ClusterOptions(nodes=0, plugins=[plugin], controllers=[], scheduler=False)
    with InProcessCluster(tmp_path_factory.mktemp("cluster"), options) as cluster:
        cluster.apply(database())
        yield cluster


def names_of(cluster, resource):
    return sorted(obj["metadata"]["name"] for obj in cluster.list(resource, label_selector=NAMES.selector))


def variables_of(cluster):
    secret = cluster.wait_for("secrets", NAMES.scope, bool)
    return {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        ({"version": 18, "image": "postgres:18"}, "windlass postgres dump"),
        ({"size": "1Gi"}, "cannot shrink"),
        ({"instances": 0}, "spec.instances"),
        ({"storageClassName": "other"}, "immutable"),
        ({"parameters": {"synchronous_standby_names": ""}}, "the extension sets it"),
        ({"parameters": {"FSYNC": "off"}}, "in lower case"),
        ({"parameters": {"work_mem": "1MB\nfsync=off"}}, "one line"),
        ({"backup": BACKUP | {"url": "sftp:a@b:/c"}}, "absolute path"),
        ({"backup": BACKUP | {"url": "/mnt/../etc"}}, "absolute path"),
        ({"restore": {"source": "old"}}, "reads its archive"),
        ({"backup": BACKUP, "restore": {"source": "a --delta"}}, "name of a database"),
        ({"backup": BACKUP, "restore": {"source": "old", "time": "2027-01-09T10:00"}}, "must be a time"),
    ],
)
def test_a_harmful_change_is_rejected(idle_cluster, spec, message):
    with pytest.raises(ApiError, match=message):
        idle_cluster.apply(database(**spec))


@pytest.mark.windlass(plugins=[plugin], nodes=3)
def test_a_database_gets_three_machines_and_its_data_outlasts_it(windlass_cluster):
    cluster = windlass_cluster
    cluster.apply(database())
    pods = [cluster.wait_for("pods", NAMES.pod(ordinal), lambda pod: pod["spec"]["nodeName"]) for ordinal in range(3)]
    assert len({pod["spec"]["nodeName"] for pod in pods}) == 3
    variables = variables_of(cluster)
    password = variables["PGPASSWORD"]
    assert variables["DATABASE_URL"] == f"postgresql://app:{password}@{NAMES.host}:5432/app?sslmode=require"
    assert ssl.create_default_context(cadata=variables["DATABASE_CA"]).cert_store_stats()["x509_ca"] == 1
    claims = [claim["metadata"]["uid"] for claim in cluster.list("persistentvolumeclaims")]

    cluster.delete("postgreses", "shop")
    for resource in ("secrets", "statefulsets"):
        wait_until(lambda resource=resource: NAMES.scope not in names_of(cluster, resource))
    assert [len(names_of(cluster, resource)) for resource in KEPT] == [3, 1, 4]

    cluster.apply(database(instances=1))
    assert cluster.wait_for("statefulsets", NAMES.scope, bool)["spec"]["replicas"] == 3
    assert variables_of(cluster) == variables
    assert [claim["metadata"]["uid"] for claim in cluster.list("persistentvolumeclaims")] == claims


@pytest.mark.windlass(plugins=[plugin], nodes=0)
@pytest.mark.parametrize(
    ("kind", "name", "content"),
    [
        ("Secret", NAMES.server_secret, {}),
        ("Endpoints", NAMES.records[1], {}),
        (
            "PersistentVolumeClaim",
            NAMES.claim(1),
            {"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}},
        ),
    ],
)
def test_a_user_s_object_is_not_taken(windlass_cluster, kind, name, content):
    windlass_cluster.apply({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **content})
    windlass_cluster.apply(database())
    found = windlass_cluster.wait_for("postgreses", "shop", lambda it: it["status"]["conditions"])
    assert f"{kind} {name} already exists" in found["status"]["conditions"][0]["message"]
    assert not names_of(windlass_cluster, "statefulsets")


@pytest.mark.windlass(plugins=[plugin], nodes=1, virtual_clock=True)
def test_an_election_shows_at_once_and_a_renewed_lease_costs_no_sync(windlass_cluster, monkeypatch):
    cluster = windlass_cluster
    cluster.apply(database(instances=1, image="postgres"))
    cluster.advance(2 * controller.LAG_SECONDS + 1)

    def annotate(resource, name, **annotations):
        cluster.patch(resource, name, {"metadata": {"annotations": annotations}})
        cluster.advance(0.1)

    annotate("pods", NAMES.pod(0), status=json.dumps(PRIMARY))
    annotate("endpoints", NAMES.scope, leader=NAMES.pod(0))
    assert cluster.get("postgreses", "shop")["status"]["primary"] == NAMES.pod(0)

    syncs = []
    plan = controller.plan
    monkeypatch.setattr(controller, "plan", lambda *arguments: syncs.append(1) or plan(*arguments))
    annotate("endpoints", NAMES.scope, renewTime="later")
    annotate("pods", NAMES.pod(0), status=json.dumps(PRIMARY | {"xlog_location": 1 << 30}))
    assert not syncs
    cluster.advance(controller.LAG_SECONDS)
    assert len(syncs) == 1
